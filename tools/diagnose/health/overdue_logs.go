package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/cleanup"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/oldestdata"
	"barnabas/tools/plan"
)

// overduePartition joins the replicas of a partition that wait for the same reason.
type overduePartition struct {
	cleanup.Wait // of the replica in which most bytes wait
	brokers      []int32
	clockInDoubt bool
}

func (p overduePartition) name() plan.Partition {
	return plan.Partition{Topic: p.Topic, ID: p.Partition}
}

// overduePartitions returns the largest first.
func (d doctor) overduePartitions() (list []overduePartition) {
	type key struct {
		plan.Partition
		cleanup.Policy
		cleanup.Reason
	}
	at := map[key]int{}
	for _, id := range slices.Sorted(maps.Keys(d.s.Overdue)) {
		for _, w := range d.s.Overdue[id] {
			k := key{plan.Partition{Topic: w.Topic, ID: w.Partition}, w.Policy, w.Reason}
			if _, seen := at[k]; !seen {
				at[k], list = len(list), append(list, overduePartition{Wait: w})
			}
			p := &list[at[k]]
			if w.Bytes > p.Bytes {
				p.Wait = w
			}
			p.brokers = append(p.brokers, id)
			p.clockInDoubt = p.clockInDoubt || d.doubtedClocks[id].InDoubt
		}
	}
	slices.SortStableFunc(list, func(a, b overduePartition) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return list
}

// overdueLogs returns one finding for each remedy.
func (d doctor) overdueLogs() (found []finding.Finding) {
	type remedy struct {
		cleanup.Policy
		cleanup.Reason
		topic   string // if the remedy is about one topic
		doubted bool
	}
	var order []remedy
	byRemedy := map[remedy][]overduePartition{}
	for _, p := range d.overduePartitions() {
		r := remedy{Policy: p.Policy, Reason: p.Reason}
		if p.Reason == cleanup.FutureTimestamp {
			r.topic, r.doubted = p.Topic, p.clockInDoubt
		}
		if byRemedy[r] == nil {
			order = append(order, r)
		}
		byRemedy[r] = append(byRemedy[r], p)
	}
	for _, r := range order {
		found = append(found, d.overdueFinding(byRemedy[r]))
	}
	return found
}

func (d doctor) overdueFinding(list []overduePartition) finding.Finding {
	largest := list[0]
	f := finding.Finding{Rule: "log_not_shrinking", Inspect: []string{d.commandWithOperands("topic describe", nil, largest.Topic)}}
	var brokers []int32
	for _, p := range list {
		text := fmt.Sprintf("%v (%s on %s)", p.name(), cluster.ByteCount(p.Bytes), phrase.Brokers(p.brokers))
		f.Add(text, subjectOf(p.name()))
		brokers = append(brokers, p.brokers...)
	}
	verb := "deleted"
	if largest.Policy == cleanup.Compact {
		verb = "compacted"
	}
	f.Summary = fmt.Sprintf("%s of %v should have been %s, but %s", cluster.ByteCount(largest.Bytes), largest.name(), verb, oldestdata.Text(largest.Wait))
	if len(list) > 1 {
		f.Summary += "; also " + phrase.Count(len(list)-1, "other partition")
	}
	slices.Sort(brokers)
	f.Advice = overdueAdvice(largest, phrase.Brokers(slices.Compact(brokers)))
	return f
}

// overdueAdvice is empty for a reason of a later release.
func overdueAdvice(p overduePartition, brokers string) string {
	switch p.Reason {
	case cleanup.FutureTimestamp:
		return futureTimestampAdvice(p, brokers)
	case cleanup.OpenTransaction:
		return "make the producer commit or abort; kafka-transactions describe-producers names it. " +
			"If no coordinator will end the transaction, the finding hanging_transactions has the command that aborts it"
	case cleanup.Uncommitted:
		return "bring the partition's replicas back into the ISR, so that the high watermark advances"
	case cleanup.Upload:
		return "make the remote store and " + cluster.RemoteMetadataTopic + " available; the findings about tiered storage say what fails. " +
			"If uploads only lag, raise remote.log.manager.copy.max.bytes.per.second"
	case cleanup.CleanerOff:
		return "remove log.cleaner.enable=false from the config file of " + brokers + ", and restart each"
	case cleanup.CleanerFailed:
		return "remove the cause that the error names, and then restart " + brokers + ": a broker tries again only after its start"
	case cleanup.CleanerPostponed:
		return "free disk space or raise the limit of open files on " + brokers + "; the log cleaner tries again by itself"
	}
	return ""
}

func futureTimestampAdvice(p overduePartition, brokers string) string {
	const preventIt = ". Correct the producer's timestamps; message.timestamp.after.max.ms makes the topic refuse such records"
	switch {
	case p.clockInDoubt:
		return "first check the clock of " + brokers + ": one differs from other clocks, so the timestamp may be right"
	case p.Policy == cleanup.Compact:
		return "set the topic's min.compaction.lag.ms to 0 until the log has been compacted, which also compacts its recent closed segments" + preventIt
	}
	return "set the topic's retention.bytes, which deletes the oldest segments whatever their timestamps are" + preventIt
}
