package health

import (
	"fmt"
	"slices"

	"barnabas/admin/cluster"
	"barnabas/internal/base/topicref"
	"barnabas/internal/diagnose/finding"
	"barnabas/internal/diagnose/queues"
	"barnabas/internal/groupconfig"
)

func isShareGroup(list []cluster.GroupPartition) bool { return len(list) > 0 && list[0].Queue != nil }

// queueFindings has what only share groups have. groupStatuses reports an open transaction.
func (d doctor) queueFindings() (found []Finding) {
	for _, name := range d.groupNames() {
		if list := d.s.Groups[name]; isShareGroup(list) {
			found = slices.Concat(found, d.stuckQueue(name, list), d.unreadableQueue(name, list),
				d.deadLetterTopic(list[0].Queue.Group), d.unsentDeadLetters(name, list))
		}
	}
	return found
}

var stuckRemedies = map[queues.Cause]string{
	queues.StateMissing: "stop the group's members, and choose where delivery starts again with 'barnabas group reset'; --to-earliest skips nothing",
	queues.Failing:      "fix what the error names, such as an offline partition, too few replicas in the ISR or damaged records; the leader keeps retrying",
	queues.WindowFull: "check that member's log and threads, and restart it, which releases its records; " +
		"if a record may take that long, raise the group's share.partition.max.record.locks",
	queues.LocksExpire: "give the members share.acquire.mode=record_limit and a lower max.poll.records, " +
		"raise the group's share.record.lock.duration.ms, or renew the locks",
	queues.NotFetched: "the members heartbeat but do not poll: check their logs and threads, and restart them",
}

// stuckQueue returns one finding for each cause.
func (d doctor) stuckQueue(name string, list []cluster.GroupPartition) (found []Finding) {
	for _, p := range list {
		cause, why := p.Queue.Stuck()
		if cause == queues.NotStuck {
			continue
		}
		at := slices.IndexFunc(found, func(f Finding) bool { return f.Advice == stuckRemedies[cause] })
		if at < 0 {
			at = len(found)
			found = append(found, Finding{Rule: "queue_stuck", Advice: stuckRemedies[cause], Inspect: d.describeGroup(name),
				Summary: fmt.Sprintf("share group %s is stuck on %v: %s", name, p.Partition, why)})
		}
		found[at].Add(name+" "+p.Partition.String(), finding.Group(name), subjectOf(p.Partition))
	}
	return found
}

func (d doctor) unreadableQueue(name string, list []cluster.GroupPartition) []Finding {
	f := Finding{Rule: "lag_unknown", Inspect: d.describeGroup(name), Cause: []finding.Subject{finding.Topic(topicref.ShareState)},
		Advice: "check that the partitions of " + topicref.ShareState + " have leaders. If that topic cannot be created, the brokers' logs say why; " +
			"if it was deleted, stop the group's members and reset it"}
	for _, p := range list {
		if p.Unknown() == "state_unavailable" {
			f.Summary = fmt.Sprintf("the state of share group %s cannot be read: %v", name, p.Queue.Err)
			f.Add(name+" "+p.Partition.String(), finding.Group(name))
		}
	}
	return findingIfAffected(f)
}

func (d doctor) deadLetterTopic(g *queues.Group) []Finding {
	f := Finding{Rule: "dead_letter_topic_unusable",
		Summary: fmt.Sprintf("records of share group %s die without dead letters: topic %s %s", g.Name, g.DeadLetterTopic, g.Refusal)}
	f.Add(g.Name, finding.Group(g.Name))
	enable := []string{"--config", groupconfig.AcceptsDeadLetters + "=true"}
	switch g.Refusal {
	case queues.WrongPrefix:
		f.Advice = "set the group's " + groupconfig.DeadLetterTopic + " to a topic that begins with " + quote(g.Prefix)
	case queues.NoTopic:
		f.Advice = "correct the group's " + groupconfig.DeadLetterTopic
		if quote(g.DeadLetterTopic) == g.DeadLetterTopic {
			f.Advice += ", or create the topic with " + inAdvice(d.commandWithOperands("topic create", enable, g.DeadLetterTopic))
		}
	case queues.NotEnabled: // not in Commands, since it grants access
		f.Advice = "if share groups may write to it, run " + inAdvice(d.alterTopic(g.DeadLetterTopic, enable...))
	case queues.Compacted:
		f.Advice = "use a dead-letter topic with cleanup.policy=delete"
	default:
		return nil
	}
	return []Finding{f}
}

func (d doctor) unsentDeadLetters(name string, list []cluster.GroupPartition) []Finding {
	f, unsent := Finding{Rule: "dead_letters_refused", Inspect: d.describeGroup(name)}, 0
	for _, p := range list {
		if s := p.Queue.Status; s != nil && s.Unsent > 0 {
			unsent += int(s.Unsent)
			f.Add(name+" "+p.Partition.String(), finding.Group(name))
		}
	}
	f.Summary = fmt.Sprintf("the dead-letter topic of share group %s has refused %s", name, countWithNoun(unsent, "dead letter"))
	return findingIfAffected(f)
}
