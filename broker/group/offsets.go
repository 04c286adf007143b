package group

import (
	"slices"

	"barnabas/broker/senders"
	"barnabas/internal/base/leanmap"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/verdict"
)

// offset is a committed offset, with the fields of its record in the log.
type offset struct {
	offset      int64
	leaderEpoch int32 // -1: not known
	metadata    string
	commitMs    int64
	expireMs    int64 // expiry time requested by OffsetCommit v2 to v4; NoTime: retention applies
	at          int64 // log offset of its record; the later record wins

	origin *senders.Origin // the sender of the commit; not stored in the log
}

// offsets holds the committed and pending offsets of one group.
//
// Invariants:
//
//   - committed holds only records below the high watermark, and for each partition the latest one
//     in the log, whatever order the appends are acknowledged in
//   - inFlight holds each partition's commits whose appends have not completed, oldest first; the
//     offset of such a partition does not expire
//   - open holds the commits of transactions that have not ended (KIP-447), oldest first. A commit
//     that is in the log is kept until a later one is in the log too, since the later append may
//     fail
//   - pendingTxnCount counts, for each partition, the producers that have a commit for it in open
type offsets struct {
	committed         leanmap.Small[topicref.TopicPartition, offset]
	metadataBytes     int64 // of the offsets in committed
	inFlight          map[topicref.TopicPartition][]*offset
	pendingTxnOffsets map[int64]map[topicref.TopicPartition][]*offset
	pendingTxnCount   map[topicref.TopicPartition]int

	activity *verdict.Activity // nil until something is recorded
}

// NoOffset is returned for a partition that has no committed offset.
const NoOffset = int64(-1)

// notInLog is the log offset of a transactional commit whose append is in flight.
const notInLog = int64(-1)

func (o *offsets) hasOffsets() bool {
	return o.committed.Len() > 0 || len(o.inFlight) > 0 || len(o.pendingTxnOffsets) > 0
}

func (o *offsets) begin(tp topicref.TopicPartition, v *offset) {
	if o.inFlight == nil {
		o.inFlight = map[topicref.TopicPartition][]*offset{}
	}
	o.inFlight[tp] = append(o.inFlight[tp], v)
}

// end records the outcome of a commit that was passed to begin. It does nothing if the commit's
// topic was deleted meanwhile.
func (o *offsets) end(tp topicref.TopicPartition, v *offset, ok bool) {
	if o.removeInFlight(tp, v, ok) && ok {
		o.put(tp, v)
	}
}

// removeInFlight reports whether the commit was still in flight.
func (o *offsets) removeInFlight(tp topicref.TopicPartition, v *offset, ok bool) bool {
	list := o.inFlight[tp]
	i := slices.Index(list, v)
	if i < 0 {
		return false
	}
	from := i
	if ok {
		from = 0 // the earlier commits are superseded
	}
	o.inFlight[tp] = slices.Delete(list, from, i+1)
	if len(o.inFlight[tp]) == 0 {
		delete(o.inFlight, tp)
	}
	return true
}

func (o *offsets) put(tp topicref.TopicPartition, v *offset) {
	known, found := o.committed.Get(tp)
	if found && known.at > v.at {
		return
	}
	if found {
		// If the previous offset was loaded from the log, it has no recorded activity yet.
		o.recorded().Found(keyOf(tp), known.commitMs, known.offset, true)
	}
	o.recorded().Committed(keyOf(tp), v.commitMs, v.offset)
	o.setCommitted(tp, *v)
}

func (o *offsets) setCommitted(tp topicref.TopicPartition, v offset) {
	o.metadataBytes += int64(len(v.metadata) - len(o.committed.At(tp).metadata))
	o.committed.Set(tp, v)
}

func (o *offsets) deleteCommitted(tp topicref.TopicPartition) {
	o.metadataBytes -= int64(len(o.committed.At(tp).metadata))
	o.committed.Delete(tp)
}

func (o *offsets) beginTxnOffset(producer int64, tp topicref.TopicPartition, v *offset) {
	if o.pendingTxnOffsets == nil {
		o.pendingTxnOffsets, o.pendingTxnCount = map[int64]map[topicref.TopicPartition][]*offset{}, map[topicref.TopicPartition]int{}
	}
	if o.pendingTxnOffsets[producer] == nil {
		o.pendingTxnOffsets[producer] = map[topicref.TopicPartition][]*offset{}
	}
	list := o.pendingTxnOffsets[producer][tp]
	if list == nil {
		o.pendingTxnCount[tp]++
	}
	for len(list) > 1 && list[1].at != notInLog {
		list = list[1:]
	}
	o.pendingTxnOffsets[producer][tp] = append(list, v)
}

// failTxnOffset removes a transactional commit whose append failed.
func (o *offsets) failTxnOffset(producer int64, tp topicref.TopicPartition, v *offset) {
	pending := o.pendingTxnOffsets[producer]
	if left := slices.DeleteFunc(pending[tp], func(other *offset) bool { return other == v }); len(left) > 0 {
		pending[tp] = left
	} else {
		o.dropTxnOffset(producer, tp)
	}
}

func (o *offsets) dropTxnOffset(producer int64, tp topicref.TopicPartition) {
	pending := o.pendingTxnOffsets[producer]
	if pending[tp] == nil {
		return
	}
	delete(pending, tp)
	if len(pending) == 0 {
		delete(o.pendingTxnOffsets, producer)
	}
	o.pendingTxnCount[tp]--
	if o.pendingTxnCount[tp] == 0 {
		delete(o.pendingTxnCount, tp)
	}
}

// endTxnOffsets applies or discards the offset commits of a producer's transaction. They are
// ordered against other commits by the log positions of their own records, not by that of the
// marker.
func (o *offsets) endTxnOffsets(producer int64, commit bool) {
	//purecore:anyorder each partition for itself
	for tp, list := range o.pendingTxnOffsets[producer] {
		for _, v := range list {
			if commit && v.at != notInLog {
				o.put(tp, v)
			}
		}
		o.dropTxnOffset(producer, tp)
	}
}

// unstable reports whether a partition has a pending commit: one whose append is in flight, or one
// of an open transaction.
func (o *offsets) unstable(tp topicref.TopicPartition) bool {
	return o.inFlight[tp] != nil || o.pendingTxnCount[tp] > 0
}

// drop removes all offset state of a partition. It reports whether the log may have an offset for
// the partition. In that case the caller must write a tombstone, or the offset would reappear at
// the next load.
func (o *offsets) drop(tp topicref.TopicPartition) bool {
	_, found := o.committed.Get(tp)
	found = found || o.unstable(tp)
	if o.pendingTxnCount[tp] > 0 {
		//purecore:anyorder producers are handled independently
		for producer := range o.pendingTxnOffsets {
			o.dropTxnOffset(producer, tp)
		}
	}
	delete(o.inFlight, tp)
	o.deleteCommitted(tp)
	if o.activity != nil {
		o.activity.Forget(keyOf(tp))
	}
	return found
}

// all returns the partitions with a committed or an unstable offset, sorted.
func (o *offsets) all() []topicref.TopicPartition {
	list := o.sorted(matchAllOffsets)
	//purecore:anyorder they are sorted
	for tp := range o.inFlight {
		list = append(list, tp)
	}
	//purecore:anyorder they are sorted
	for tp := range o.pendingTxnCount {
		list = append(list, tp)
	}
	sortPartitions(list)
	return slices.Compact(list)
}

// partitionsWithOffsets returns those keys of places for which the group has a committed or pending
// offset, sorted by their values in places.
func (o *offsets) partitionsWithOffsets(places map[topicref.TopicPartition]int) []topicref.TopicPartition {
	var list []topicref.TopicPartition
	for tp := range o.committed.Unordered() {
		if _, found := places[tp]; found {
			list = append(list, tp)
		}
	}
	list = appendKeysAlsoIn(list, o.inFlight, places)
	list = appendKeysAlsoIn(list, o.pendingTxnCount, places)
	slices.SortFunc(list, func(a, b topicref.TopicPartition) int { return places[a] - places[b] })
	return slices.Compact(list)
}

func appendKeysAlsoIn[V any](list []topicref.TopicPartition, from map[topicref.TopicPartition]V, places map[topicref.TopicPartition]int) []topicref.TopicPartition {
	//purecore:anyorder the caller sorts them
	for tp := range from {
		if _, found := places[tp]; found {
			list = append(list, tp)
		}
	}
	return list
}

// sorted returns the partitions whose committed offset passes the filter, in sorted order.
func (o *offsets) sorted(which func(topicref.TopicPartition, offset) bool) []topicref.TopicPartition {
	var list []topicref.TopicPartition
	for tp, v := range o.committed.Unordered() {
		if which(tp, v) {
			list = append(list, tp)
		}
	}
	sortPartitions(list)
	return list
}

func matchAllOffsets(topicref.TopicPartition, offset) bool { return true }
