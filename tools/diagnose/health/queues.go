package health

import (
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/diagnose/finding"
)

func isShareGroup(list []cluster.GroupPartition) bool { return len(list) > 0 && list[0].Queue != nil }

// queueFindings has what only share groups have. groupStatuses reports an open transaction.
func (d doctor) queueFindings() (found []finding.Finding) {
	for _, name := range d.groupNames() {
		if list := d.s.Groups[name]; isShareGroup(list) {
			found = slices.Concat(found, d.stuckQueue(name, list), d.unreadableQueue(name, list),
				d.deadLetterTopic(list[0].Queue.Group), d.lostRecords(name, list))
		}
	}
	return found
}

var stuckRemedies = map[sharestate.Stall]string{
	sharestate.StateMissing: "stop the group's members, and choose where delivery starts again with 'barnabas group reset'; --to-earliest skips nothing",
	sharestate.Failing:      "fix what the error names, such as an offline partition, too few replicas in the ISR or damaged records; the leader keeps retrying",
	sharestate.WindowFull: "check that member's log and threads, and restart it, which releases its records; " +
		"if a record may take that long, raise the group's share.partition.max.record.locks",
	sharestate.LocksExpire: "give the members share.acquire.mode=record_limit and a lower max.poll.records, " +
		"raise the group's share.record.lock.duration.ms, or renew the locks",
	sharestate.NotFetched: "the members heartbeat but do not poll: check their logs and threads, and restart them",
}

// stuckQueue returns one finding for each cause.
func (d doctor) stuckQueue(name string, list []cluster.GroupPartition) (found []finding.Finding) {
	var causes []sharestate.Stall // of found
	for _, p := range list {
		cause, why := p.Queue.Stall(p.Partition)
		if cause == sharestate.NotStuck {
			continue
		}
		at := slices.Index(causes, cause)
		if at < 0 {
			at = len(found)
			causes = append(causes, cause)
			found = append(found, finding.Finding{Rule: "queue_stuck", Advice: stuckRemedies[cause], Inspect: d.describeGroup(name),
				Summary: fmt.Sprintf("share group %s is stuck on %v: %s", name, p.Partition, why)})
		}
		found[at].Add(name+" "+p.Partition.String(), finding.Group(name), subjectOf(p.Partition))
	}
	return found
}

func (d doctor) unreadableQueue(name string, list []cluster.GroupPartition) []finding.Finding {
	f := finding.Finding{Rule: "lag_unknown", Inspect: d.describeGroup(name), Cause: []finding.Subject{finding.Topic(topicref.ShareState)},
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

func (d doctor) deadLetterTopic(g *queues.Group) []finding.Finding {
	f := finding.Finding{Rule: "dead_letter_topic_unusable",
		Summary: fmt.Sprintf("share group %s drops failed records without dead letters: topic %s %s", g.Name, g.DeadLetterTopic, g.Refusal)}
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
	return []finding.Finding{f}
}

// queueLosses are the kinds of loss. A summary has the group and the number of its nouns.
var queueLosses = []struct {
	rule, summary, noun string
	of                  func(queues.Losses) queues.Loss
}{
	{"queue_records_expired", "retention or DeleteRecords has removed %[2]s that share group %[1]s had not finished", "record",
		func(l queues.Losses) queues.Loss { return l.Expired }},
	{"dead_without_letter", "share group %s has dropped %s after a rejection or at the delivery limit, while it had no dead-letter topic", "record",
		func(l queues.Losses) queues.Loss { return l.Dropped }},
	{"dead_letters_refused", "the dead-letter topic of share group %s has refused %s", "dead letter",
		func(l queues.Losses) queues.Loss { return l.Refused }},
}

// lostRecords returns one finding for each kind of loss. An old loss is only a note.
func (d doctor) lostRecords(name string, list []cluster.GroupPartition) (found []finding.Finding) {
	for _, kind := range queueLosses {
		f := finding.Finding{Rule: kind.rule, Inspect: d.describeGroup(name)}
		var total queues.Loss
		for _, p := range list {
			loss := kind.of(p.Queue.Losses())
			if loss.Records > 0 {
				total = total.Plus(loss)
				f.Add(name+" "+p.Partition.String(), finding.Group(name))
			}
		}
		f.Summary = fmt.Sprintf(kind.summary, name, phrase.Count(int(total.Records), kind.noun))
		if !total.Recent() {
			f.Severity = finding.Note
		}
		found = append(found, findingIfAffected(f)...)
	}
	return found
}
