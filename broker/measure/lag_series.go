package measure

import (
	"strconv"

	"barnabas/broker/metrics"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/verdict"
)

// groupSeries are the series of one consumer group, in the sets that have their own priorities.
type groupSeries struct {
	label                       metrics.Label
	status, summary, partitions *seriesSet
}

// offerGroup offers the series of a consumer group.
func offerGroup(to *selection, g groupOffsets, ends map[topicref.TopicPartition]int64, v verdict.Verdict) {
	ofStatus, ofSummary, ofPartitions := prioritiesOf(g.facts.Idle(), v)
	all := groupSeries{label: metrics.Label{Name: "consumergroup", Value: g.name}, summary: &seriesSet{group: g.id}}
	all.status = all.summary
	if ofStatus != ofSummary {
		all.status = &seriesSet{group: g.id}
	}
	if to.takes(ofPartitions) {
		all.partitions = &seriesSet{group: g.id}
	} else if len(g.offsets) > 0 {
		to.omit(ofPartitions, g.id)
	}
	all.setVerdict(v)
	all.status.With(all.label).Set(&metrics.GroupMembers, float64(g.members))
	all.setLag(g, ends)

	if all.status != all.summary {
		to.offer(ofStatus, all.status)
	}
	to.offer(ofSummary, all.summary)
	if all.partitions != nil {
		to.offer(ofPartitions, all.partitions)
	}
}

func prioritiesOf(idle bool, v verdict.Verdict) (status, summary, partitions priority) {
	switch {
	// An abandoned group has this status until its offsets expire, and there may be thousands.
	case idle, v.Status == verdict.NoMembers:
		return idleSummary, idleSummary, idlePartitions
	case v.Bad && v.Status != verdict.Unknown:
		return alerting, activeSummary, alertingPartitions
	case v.Status == verdict.CaughtUp:
		return activeSummary, activeSummary, activePartitions
	}
	// This includes the groups without a verdict, for which the alert compares the partitions' offsets.
	return activeSummary, activeSummary, laggingPartitions
}

func (s groupSeries) ofPartition(set *seriesSet, topic string, partition int32, more ...metrics.Label) labelled {
	labels := []metrics.Label{s.label, {Name: "topic", Value: topic}, {Name: "partition", Value: strconv.Itoa(int(partition))}}
	return set.With(append(labels, more...)...)
}

func (s groupSeries) setVerdict(v verdict.Verdict) {
	status := metrics.Label{Name: "status", Value: string(v.Status)}
	s.status.With(s.label, status, metrics.Label{Name: "attention", Value: strconv.FormatBool(v.Bad)}).Set(&metrics.GroupStatus, 1)
	for i, k := range v.Partitions {
		set := s.partitions
		if i == 0 { // one is enough for the alert to fire
			set = s.status
		}
		if set != nil {
			s.ofPartition(set, k.Topic, k.ID, status).Set(&metrics.GroupPartitionStatus, 1)
		}
	}
}

// setLag reports a group's lag. If a partition's end offset is unknown, it omits that partition's lag
// and its topic's total.
func (s groupSeries) setLag(g groupOffsets, ends map[topicref.TopicPartition]int64) {
	type sums struct {
		offsets, lag int64
		incomplete   bool
	}
	topics := map[string]sums{}
	for _, o := range g.offsets {
		if o.Err != nil || o.Offset < 0 {
			continue
		}
		end, known := ends[o.TopicPartition]
		lag := max(0, end-o.Offset)
		sum := topics[o.Topic]
		topics[o.Topic] = sums{sum.offsets + o.Offset, sum.lag + lag, sum.incomplete || !known}
		if s.partitions == nil {
			continue
		}
		at := s.ofPartition(s.partitions, o.Topic, o.Partition)
		at.Set(&metrics.GroupOffset, float64(o.Offset))
		if known {
			at.Set(&metrics.GroupLag, float64(lag))
		}
	}
	for topic, sum := range topics {
		at := s.summary.With(s.label, metrics.Label{Name: "topic", Value: topic})
		at.Set(&metrics.GroupOffsetSum, float64(sum.offsets))
		if !sum.incomplete {
			at.Set(&metrics.GroupLagSum, float64(sum.lag))
		}
	}
}
