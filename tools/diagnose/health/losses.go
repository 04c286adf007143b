package health

import (
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// lossFindings reports the elections that lost committed records, and those that may have.
func lossFindings(s *cluster.Snapshot) []finding.Finding {
	if s.Losses == nil {
		return nil
	}
	known := finding.Finding{Rule: "data_loss"}
	possible := finding.Finding{Rule: "possible_data_loss"}
	agreed := finding.Finding{Rule: "replicas_compared"}
	for _, t := range s.Losses.Topics {
		for _, l := range t.Losses {
			f, name := &possible, plan.Partition{Topic: t.Topic, ID: l.Partition}.String()
			if l.Known() {
				f = &known
			} else if l.Agreed() {
				f = &agreed
			}
			f.Subjects, f.Partitions = append(f.Subjects, fmt.Sprintf("%s (%v)", name, l)), append(f.Partitions, name)
		}
		if t.More > 0 {
			possible.Add(fmt.Sprintf("%s (%s not listed)", t.Topic, phrase.Count(t.More, "election")), finding.Topic(t.Topic))
		}
	}
	if s.Losses.More > 0 {
		possible.Subjects = append(possible.Subjects, phrase.Count(s.Losses.More, "topic")+" not listed")
	}
	// Replicas that lose power together lose the same records, so their agreement proves nothing.
	return slices.Concat(summarizeLosses(known, "committed records were lost"), summarizeLosses(possible, "committed records may have been lost"),
		summarizeLosses(agreed, "the replicas agree after a restart, but if they all lost power, their last records may be lost"))
}

func summarizeLosses(f finding.Finding, what string) []finding.Finding {
	slices.Sort(f.Partitions)
	f.Partitions, f.Summary = slices.Compact(f.Partitions), what
	f.About = append(f.About, partitionSubjects(f.Partitions)...)
	if len(f.Partitions) > 0 {
		f.Summary += " in " + countAndNames(f.Partitions)
	}
	return findingIfAffected(f)
}

// lossRemedy adds to a finding of lossFindings the command that clears each topic's losses.
func (d doctor) lossRemedy(f *finding.Finding) {
	f.Inspect = []string{d.command("log clear-loss", "--all", "--dry-run")}
	aboutKnownLoss := f.Rule == "data_loss"
	needsClearing := func(l extension.Loss) bool {
		if l.Agreed() {
			return false // the entry expires by itself
		}
		return l.Known() == aboutKnownLoss // the other kind of loss has a finding of its own
	}
	onlyEmptied := d.s.Losses.More == 0
	for _, t := range d.s.Losses.Topics {
		hasListedLoss := slices.ContainsFunc(t.Losses, needsClearing)
		// Nothing is known of the elections that did not fit in the list, so they count as possible losses.
		hasUnlistedLoss := !aboutKnownLoss && t.More > 0
		if hasListedLoss || hasUnlistedLoss {
			f.Commands = append(f.Commands, d.command("log clear-loss", "--topic", t.Topic))
		}
		hasElection := slices.ContainsFunc(t.Losses, func(l extension.Loss) bool { return needsClearing(l) && l.Cause != extension.LossEmptied })
		onlyEmptied = onlyEmptied && !hasElection && !hasUnlistedLoss
	}
	if onlyEmptied {
		f.Advice = "no other broker has these records. Restore what you need from a backup or from the producers, " +
			"add replicas, and then clear the finding"
	}
}
