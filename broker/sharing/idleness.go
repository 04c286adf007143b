package sharing

import "barnabas/internal/base/topicref"

// idleness knows how long groups have not fetched the partitions that this broker leads, while their
// queues are not in memory. It may understate that time, and never overstates it.
type idleness map[topicref.TopicPartition]*lastFetches

// lastFetches has the times at which groups have last fetched one partition.
type lastFetches struct {
	byGroup  map[string]int64
	othersMs int64 // no other group has fetched from this leader since then
}

// forgetFetchAfterMs bounds the memory for short-lived groups. It is far above the time after which
// an idle queue counts as stuck.
const forgetFetchAfterMs = 3_600_000

// setRole starts tracking a partition at nowMs when this broker becomes its leader, and forgets it
// when the broker no longer leads: groups may then fetch from another broker.
func (i idleness) setRole(tp topicref.TopicPartition, leads bool, nowMs int64) {
	if !leads {
		delete(i, tp)
	} else if i[tp] == nil {
		i[tp] = &lastFetches{othersMs: nowMs}
	}
}

// unloaded records a group's last fetch of a partition when its queue leaves the memory. To bound the
// memory, it merges the entries that are older than forgetFetchAfterMs into othersMs. It ignores a
// partition that this broker does not lead.
func (i idleness) unloaded(tp topicref.TopicPartition, group string, fetchedMs int64) {
	last := i[tp]
	if last == nil {
		return
	}
	for other, atMs := range last.byGroup {
		if fetchedMs-atMs > forgetFetchAfterMs {
			last.othersMs = max(last.othersMs, atMs)
			delete(last.byGroup, other)
		}
	}
	if last.byGroup == nil {
		last.byGroup = map[string]int64{}
	}
	last.byGroup[group] = fetchedMs
}

// idleMs returns a lower bound of the time for which a group has not fetched a partition. It is 0 if
// this broker does not lead the partition.
func (i idleness) idleMs(tp topicref.TopicPartition, group string, nowMs int64) int64 {
	last := i[tp]
	if last == nil {
		return 0
	}
	return nowMs - max(last.othersMs, last.byGroup[group])
}
