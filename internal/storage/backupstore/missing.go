package backupstore

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/sharestate"
)

// Missing lists what the point's queues would lack after a restore. These are no Faults, since they
// last until an operator acts, and must not keep the records from being restored.
func (p *Point) Missing() (found comparison.Differences) {
	for _, g := range p.Groups {
		if g.Share == nil || strings.HasSuffix(g.Group, sharestate.RedriveSuffix) {
			continue
		}
		q := g.Queue()
		found = append(found, q.Denied(comparison.Source{Bootstrap: p.Bootstrap, Account: p.Account})...)
		hasFault := slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Topic == q.DeadLetterTopic })
		if q.DeadLetterTopic != "" && p.Topic(q.DeadLetterTopic) == nil && !hasFault {
			found = append(found, lackingLetters(q, p.selection()))
		}
	}
	return found
}

func (p *Point) selection() mirrorstate.Selection {
	if len(p.Selected.Include) > 0 {
		return p.Selected
	}
	return p.Options.Scope.Topics
}

func lackingLetters(q comparison.Queue, topics mirrorstate.Selection) comparison.Difference {
	selects := func(s mirrorstate.Selection) bool {
		filter, err := (&mirrorstate.Definition{Topics: s}).Filter()
		return err == nil && filter.Matches(q.DeadLetterTopic)
	}
	d := comparison.Difference{Kind: comparison.QueuePart, Effect: comparison.DropsLetters, Group: q.Group, MayBeIntended: true,
		Text: fmt.Sprintf("%s, the dead-letter topic of share group %q, is not in the backup: ", q.DeadLetterTopic, q.Group)}
	switch {
	case selects(mirrorstate.Selection{Include: topics.Exclude}):
		d.Text += "--exclude-topic leaves it out"
	case len(topics.Include) == 0 || selects(topics): // the first letter may create it
		d.Text += "it does not exist yet, or the account may not describe it"
	default:
		d.MayBeIntended = false
		d.Text += "add --topic " + q.DeadLetterTopic + " to the selection of 'barnabas backup run'"
	}
	return d
}
