package comparison

// This file decides what the copy of a share group lacks besides its start offsets.

import (
	"fmt"

	"barnabas/internal/sharestate"
)

// Queue is what is known of a share group of the original, and of its copy.
type Queue struct {
	Group         string
	Unserved      bool // the copy's cluster has no share groups
	ConfigsDenied bool // the source does not let the account read the group's configs
	RedriveDenied bool // nor its redrive position

	DeadLetterTopic string
	DeadLetters     DeadLetters
}

// DeadLetters says where a dead-letter topic is in the copy's cluster.
type DeadLetters int

// The places of a dead-letter topic.
const (
	LettersCopied   DeadLetters = iota // and writable whenever the group's topics are; or none is needed
	LettersAbsent                      // it does not exist
	LettersReadOnly                    // it is a copy that is not promoted with the group's topics
	LettersUnknown                     // it could not be looked up
	LettersOwn                         // the cluster has its own topic of that name
)

// Denied lists the parts of a queue that the source does not let its account read.
func (q Queue) Denied(source Source) (found Differences) {
	add := func(fix *Fix, format string, args ...any) {
		found = append(found, Difference{Kind: QueuePart, Effect: Unknown, Group: q.Group, Fix: fix, Text: fmt.Sprintf(format, args...)})
	}
	if q.ConfigsDenied {
		add(source.allow("describe-configs", "group:"+q.Group),
			"the configs of share group %q, such as its dead-letter topic, are not copied: the source's account lacks DescribeConfigs on the group", q.Group)
	}
	if q.RedriveDenied {
		progress := q.Group + sharestate.RedriveSuffix
		add(source.allow("describe", "group:"+progress),
			"the redrive position of share group %q is not copied, so a redrive would repeat finished jobs: the source's account lacks Describe on group %q",
			q.Group, progress)
	}
	return found
}

func (q Queue) missing(source Source) Differences {
	d := Difference{Kind: QueuePart, Effect: DropsLetters, Group: q.Group}
	topic := fmt.Sprintf("%s, the dead-letter topic of share group %q,", q.DeadLetterTopic, q.Group)
	switch {
	case q.Unserved: // nothing else matters until it can run
		d.Effect = Closes
		d.Text = fmt.Sprintf("share group %q is not copied: every broker here needs group.coordinator.rebalance.protocols=classic,consumer,share", q.Group)
		return Differences{d}
	case q.DeadLetters == LettersAbsent:
		d.Text = topic + " does not exist here; add it to the mirror's topics with 'barnabas mirror update FILE', and let the account read it"
	case q.DeadLetters == LettersReadOnly: // it works once both are promoted
		d.MayBeIntended = true
		d.Text = topic + " stays read-only until it is promoted or failed over too"
	case q.DeadLetters == LettersUnknown:
		d.Effect = Unknown
		d.MayBeIntended = true
		d.Text = topic + " could not be looked up here"
	case q.DeadLetters == LettersOwn: // new letters have a place
		d.Effect = Harmless
		d.MayBeIntended = true
		d.Text = topic + " is this cluster's own, so the source's letters are not copied"
	default:
		return q.Denied(source)
	}
	return append(q.Denied(source), d)
}
