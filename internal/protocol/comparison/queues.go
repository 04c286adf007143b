package comparison

// This file decides what the copy of a share group lacks besides its start offsets.

import (
	"fmt"

	"barnabas/internal/protocol/sharestate"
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

// Denied lists the parts of a share group that were not copied because the source does not let its
// account read them, each with the command that allows it.
func (q Queue) Denied(source Source) Differences {
	var found Differences
	if q.ConfigsDenied {
		v := differs(Unknown, "the configs of share group %q, such as its dead-letter topic, are not copied: "+
			"the source's account lacks DescribeConfigs on the group", q.Group)
		fix := source.allow("describe-configs", "group:"+q.Group)
		found = append(found, v.withFix(fix).about(q.subject()))
	}
	if q.RedriveDenied {
		redriveGroup := q.Group + sharestate.RedriveSuffix
		v := differs(Unknown, "the redrive position of share group %q is not copied, so a redrive would repeat finished jobs: "+
			"the source's account lacks Describe on group %q", q.Group, redriveGroup)
		fix := source.allow("describe", "group:"+redriveGroup)
		found = append(found, v.withFix(fix).about(q.subject()))
	}
	return found
}

// subject returns a Difference that names the share group, for a verdict to complete.
func (q Queue) subject() Difference { return Difference{Kind: QueuePart, Group: q.Group} }

// missing lists all that the copy of a share group lacks: support for share groups, the parts that
// the source denies, and a usable dead-letter topic.
func (q Queue) missing(source Source) Differences {
	if q.Unserved {
		// Nothing else matters until the group can run.
		v := differs(Closes, "share group %q is not copied: "+
			"every broker here needs group.coordinator.rebalance.protocols=classic,consumer,share", q.Group)
		return Differences{v.about(q.subject())}
	}
	found := q.Denied(source)
	if v := q.judgeDeadLetterTopic(); v != agree {
		found = append(found, v.about(q.subject()))
	}
	return found
}

// judgeDeadLetterTopic decides whether the copy of a share group can write its dead letters.
func (q Queue) judgeDeadLetterTopic() verdict {
	topic := fmt.Sprintf("%s, the dead-letter topic of share group %q,", q.DeadLetterTopic, q.Group)
	switch q.DeadLetters {
	case LettersAbsent:
		// Rejected records would be archived without a dead letter.
		return differs(DropsLetters, "%s does not exist here; "+
			"add it to the mirror's topics with 'barnabas mirror update FILE', and let the account read it", topic)
	case LettersReadOnly:
		// The operator may be about to promote it.
		return differsMaybeOnPurpose(DropsLetters, "%s stays read-only until it is promoted or failed over too", topic)
	case LettersUnknown:
		// A failed lookup does not show that the topic is absent.
		return differsMaybeOnPurpose(Unknown, "%s could not be looked up here", topic)
	case LettersOwn:
		// New dead letters can be written; only the old ones stay at the source.
		return differsMaybeOnPurpose(Harmless, "%s is this cluster's own, so the source's letters are not copied", topic)
	}
	return agree
}
