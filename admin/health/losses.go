package health

import (
	"fmt"
	"slices"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/finding"
	"barnabas/internal/extension"
)

// lossFindings reports the elections that lost committed records, and those that may have.
func lossFindings(s *cluster.Snapshot) []Finding {
	if s.Losses == nil {
		return nil
	}
	known := Finding{Rule: "data_loss"}
	possible := Finding{Rule: "possible_data_loss"}
	agreed := Finding{Rule: "replicas_compared"}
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
			possible.Add(fmt.Sprintf("%s (%s not listed)", t.Topic, countWithNoun(t.More, "election")), finding.Topic(t.Topic))
		}
	}
	if s.Losses.More > 0 {
		possible.Subjects = append(possible.Subjects, countWithNoun(s.Losses.More, "topic")+" not listed")
	}
	// Replicas that lose power together lose the same records, so their agreement proves nothing.
	return slices.Concat(summarizeLosses(known, "committed records were lost"), summarizeLosses(possible, "committed records may have been lost"),
		summarizeLosses(agreed, "the replicas agree after a restart, but if they all lost power, their last records may be lost"))
}

func summarizeLosses(f Finding, what string) []Finding {
	slices.Sort(f.Partitions)
	f.Partitions, f.Summary = slices.Compact(f.Partitions), what
	f.About = append(f.About, partitionSubjects(f.Partitions)...)
	if len(f.Partitions) > 0 {
		f.Summary += fmt.Sprintf(" in %s (%s)", partitionCountText(len(f.Partitions)), firstNamesAndRestCount(InternalLast(f.Partitions)))
	}
	return findingIfAffected(f)
}

// lossRemedy adds commands to a finding of lossFindings.
func (d doctor) lossRemedy(f *Finding) {
	f.Inspect = []string{d.command("log clear-loss", "--all", "--dry-run")}
	for _, t := range d.s.Losses.Topics {
		known := f.Rule == "data_loss"
		if !known && t.More > 0 || slices.ContainsFunc(t.Losses, func(l extension.Loss) bool { return l.Known() == known && !l.Agreed() }) {
			f.Commands = append(f.Commands, d.command("log clear-loss", "--topic", t.Topic))
		}
	}
}
