package commitlog

import (
	"fmt"
	"slices"

	"barnabas/internal/storage/commitlog/internal/arrival"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// Retention, min.compaction.lag.ms and the expiry of producers count from a late batch's arrival at
// its leader (package arrival). Only the leader's append is an arrival: every copy gets the leader's
// time with the batches. A log without late batches has no list and no file, and behaves as in Kafka.
//
// The file is durable before the batches are written, or a crash would leave them to the next
// retention check. It states a time somewhat ahead, and then covers all appends until that time.

const (
	minArrivalLeadMs = 60_000
	maxArrivalLeadMs = 60 * 60_000
	maxArrivalsBytes = 64 << 20
)

// arrivalLeadMs returns how far ahead the file's time is. A restart delays an expiry by at most that.
func (l *Log) arrivalLeadMs() int64 {
	shortest := l.env.expirationMs.Load()
	if c := l.Config(); c.deletesByTime() {
		shortest = min(shortest, c.RetentionMs)
	}
	return min(max(shortest/100, minArrivalLeadMs), maxArrivalLeadMs)
}

// lateArrival returns atMs if one of the entries is late at that time, and otherwise 0. An entry
// without a timestamp expires by its file's time, which is ownMs.
func lateArrival(entries []segment.AppendEntry, atMs, ownMs int64) int64 {
	for i := range entries {
		timestamp := entries[i].MaxTime
		if timestamp == record.NoTimestamp {
			timestamp = ownMs
		}
		if arrival.IsLate(timestamp, atMs) {
			return atMs
		}
	}
	return 0
}

// noteArrivalLocked durably notes the arrival of offsets that are about to be appended.
func (l *Log) noteArrivalLocked(s arrival.Span) error {
	list := l.arrivals.Load()
	if list != nil && list.Add(s, l.active().Base) {
		return nil
	}
	oldMs := l.env.expiryMs() - l.env.expirationMs.Load()
	spans := arrival.Shorten(list.Before(s.From), oldMs, l.LocalStartOffset(), logView{l}.SegmentBase)
	return l.saveArrivalsLocked(append(spans, s), s.Ms+l.arrivalLeadMs())
}

func (l *Log) saveArrivalsLocked(spans []arrival.Span, untilMs int64) error {
	if err := logdir.ReplaceFile(l.env.fs, l.Dir(), fileformat.ArrivalsFile, arrival.Encode(spans, untilMs)); err != nil {
		return err
	}
	l.arrivals.CompareAndSwap(nil, new(arrival.List))
	l.arrivals.Load().Replace(spans, untilMs)
	return nil
}

// presumeRemoteArrivalsLocked keeps the producers of a remote snapshot for producer.id.expiration.ms,
// since the snapshot does not say whose batches were late. No local segment has offsets below next, so
// this prolongs no retention. The empty last span keeps the time from the offsets that follow.
func (l *Log) presumeRemoteArrivalsLocked(next int64) error {
	return l.saveArrivalsLocked([]arrival.Span{{To: next, Ms: l.env.stampMs()}, {From: next, To: next}}, 0)
}

// arrivalOf returns the latest arrival of a late batch in the i'th segment, or 0.
func (l *Log) arrivalOf(list []*segment.Segment, i int) int64 {
	return l.arrivalFrom(list, i, list[i].Base)
}

func (l *Log) arrivalFrom(list []*segment.Segment, i int, offset int64) int64 {
	end := l.EndOffset()
	if i+1 < len(list) {
		end = list[i+1].Base
	}
	return l.arrivals.Load().Latest(offset, end)
}

// ArrivedMs returns the time to pass to AppendCopy with the batches, or 0 if none of them is late.
func (r ReadResult) ArrivedMs() int64 {
	if r.log == nil || r.log.arrivals.Load() == nil {
		return 0
	}
	return r.log.arrivalFrom(r.list, segment.Floor(r.list, r.StartPos.SegmentBase), r.StartPos.Offset)
}

// CountFromArrival sets whether retention.ms and min.compaction.lag.ms count from a late batch's
// arrival, as they do at first, or from its timestamp.
func (m *Manager) CountFromArrival(on bool) {
	if m.env.ignoresArrivals.Swap(!on) == on {
		m.eachLog((*Log).queueForAllTasks)
	}
}

// countedArrivalOf is arrivalOf, or 0 if only timestamps count. They do on a disk that is about to be
// full, so that a replay of old events does not stop the disk's other topics.
func (l *Log) countedArrivalOf(list []*segment.Segment, i int) int64 {
	if l.arrivals.Load() == nil || l.env.ignoresArrivals.Load() || l.env.lacksSpace(l.parent) {
		return 0
	}
	return l.arrivalOf(list, i)
}

// warnOfEarlyExpiry logs if the offsets below an offset expire only because the disk lacks space.
func (l *Log) warnOfEarlyExpiry(below, nowMs int64) {
	arrivedMs, c := l.arrivals.Load().Latest(l.StartOffset(), below), l.Config()
	if arrivedMs > 0 && !l.env.ignoresArrivals.Load() && l.env.lacksSpace(l.parent) && c.deletesByTime() && !c.pastRetention(arrivedMs, nowMs) {
		l.warnf("Log directory %s is full or about to be, so retention.ms counts from the records' timestamps: "+
			"deleting the offsets below %d, although some of them arrived within retention.ms", l.parent.Path, below)
	}
}

// lowerArrivalsLocked corrects the times from a leader whose clock was ahead, which would stop
// retention on every replica.
func (l *Log) lowerArrivalsLocked() error {
	list := l.arrivals.Load()
	if list == nil {
		return nil
	}
	ownMs := l.env.nowMs()
	nowMs := l.env.clock.Stamp(ownMs)
	aheadMs := list.Latest(0, never) - nowMs
	if aheadMs <= 0 || !l.env.clock.Settled(ownMs) {
		return nil
	}
	list.Lower(nowMs)
	if aheadMs <= maxArrivalLeadMs || l.env.isFull(l.parent) {
		return nil
	}
	return l.fail(l.saveArrivalsLocked(list.Before(never), 0))
}

// hasFutureArrival reports whether lowerArrivalsLocked has work left.
func (l *Log) hasFutureArrival() bool {
	list := l.arrivals.Load()
	return list != nil && list.Latest(0, never) > l.env.stampMs()
}

// loadArrivals reads the file. Its last span stays open until closeLastArrival knows the log's end. If
// the file is damaged, each segment's last change stands in for its arrival, which cannot be later.
func (ld *loader) loadArrivals() error {
	l := ld.l
	path := l.files.PathOf(fileformat.ArrivalsFile)
	data, err := logdir.ReadFile(l.env.fs, path, maxArrivalsBytes)
	if err != nil && !fileformat.IsCorruption(err) && !logdir.IsUnreadable(err) {
		return err
	}
	var spans []arrival.Span
	if err == nil {
		spans, err = arrival.Decode(data)
	}
	if err != nil {
		l.damage.ReportRebuilt("the arrival times from the segments' modification times", fmt.Errorf("%s: %w", path, err))
		for _, s := range l.segmentList() {
			if n := len(spans); n > 0 {
				spans[n-1].To = s.Base
			}
			spans = append(spans, arrival.Span{From: s.Base, To: s.Base + 1, Ms: s.Modified})
		}
		if err := l.saveArrivalsLocked(slices.Clone(spans), 0); err != nil && !logdir.IsResourceShortage(err) {
			return err
		}
	}
	if n := len(spans); n > 0 {
		spans[n-1].To = never
		l.arrivals.Store(arrival.Of(spans))
	}
	return nil
}

// closeLastArrival ends the last span at the log's end, so that fetches of later batches get no time.
// It keeps the offsets that a repair may bring back.
func (ld *loader) closeLastArrival() {
	if list := ld.l.arrivals.Load(); list != nil {
		list.Replace(list.Before(max(ld.l.EndOffset(), ld.c.knownEndOffset())), 0)
	}
}
