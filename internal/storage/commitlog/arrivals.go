package commitlog

import (
	"fmt"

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
// An append notes an arrival only in memory. A flush makes the file durable before the recovery point
// passes the batch, and after a crash the segments' modification times stand in for the arrivals from
// the recovery point on. The file states a time somewhat ahead, and covers all appends until that time.

const (
	minArrivalLeadMs = 60_000
	maxArrivalLeadMs = 60 * 60_000
	maxArrivalsBytes = 64 << 20

	// modifiedSlackMs is how far a file's modification time may be behind the arrival of its last batch.
	// File systems round that time, and it comes from the broker's own clock.
	modifiedSlackMs = 60_000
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

// noteArrivalLocked notes the arrival of offsets that are about to be appended.
func (l *Log) noteArrivalLocked(s arrival.Span) {
	list := l.arrivals.Load()
	if list != nil && list.Add(s, l.active().Base) {
		return
	}
	oldMs := l.env.expiryMs() - l.env.expirationMs.Load()
	spans := arrival.Shorten(list.Before(s.From), oldMs, l.LocalStartOffset(), logView{l}.SegmentBase)
	l.arrivalList().Replace(append(spans, s), s.Ms+l.arrivalLeadMs())
}

// arrivalList returns the list, which it creates if the log has none.
func (l *Log) arrivalList() *arrival.List {
	l.arrivals.CompareAndSwap(nil, new(arrival.List))
	return l.arrivals.Load()
}

// saveArrivals makes the file durable, unless it covers all arrivals so far.
func (l *Log) saveArrivals() error {
	list := l.arrivals.Load()
	if !list.Unsaved() {
		return nil
	}
	list.Saving.Lock()
	defer list.Saving.Unlock()
	data, changes := list.Content()
	if err := logdir.ReplaceFile(l.env.fs, l.Dir(), fileformat.ArrivalsFile, data); err != nil {
		return err
	}
	list.Saved(changes)
	return nil
}

// saveArrivalsIfClockIsBehind is called before a segment is changed. If the broker's clock is behind the
// cluster's, the change gives the segment a modification time that cannot stand in for an arrival.
func (l *Log) saveArrivalsIfClockIsBehind(nowMs int64) error {
	if l.arrivals.Load() == nil || l.env.clock.Stamp(nowMs)-nowMs <= modifiedSlackMs {
		return nil
	}
	return l.saveArrivals()
}

// presumeRemoteArrivalsLocked keeps the producers of a remote snapshot for producer.id.expiration.ms,
// since the snapshot does not say whose batches were late. No local segment has offsets below next, so
// this prolongs no retention. The empty last span keeps the time from the offsets that follow.
func (l *Log) presumeRemoteArrivalsLocked(next int64) error {
	l.arrivalList().Replace([]arrival.Span{{To: next, Ms: l.env.stampMs()}, {From: next, To: next}}, 0)
	return l.saveArrivals()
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

// ArrivedMs returns the time to pass to AppendFetched with the batches, or 0 if none of them is late.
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

// countedArrivalOf is arrivalOf, or 0 if only timestamps count. They do by config, or for lack of
// disk space (early_expiry.go).
func (l *Log) countedArrivalOf(list []*segment.Segment, i int) int64 {
	if l.arrivals.Load() == nil || l.env.ignoresArrivals.Load() || l.env.expiresEarly(l.parent) {
		return 0
	}
	return l.arrivalOf(list, i)
}

// lowerArrivals corrects the times from a leader whose clock was ahead, which would stop retention on
// every replica. The caller holds flushMu.
func (l *Log) lowerArrivals() error {
	list := l.arrivals.Load()
	if list == nil || l.Err() != nil {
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
	list.EndLead()
	return l.fail(l.saveArrivals())
}

// hasFutureArrival reports whether lowerArrivals has work left.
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
		spans[len(spans)-1].To = never
		l.arrivalList().Replace(spans, 0)
		if err := l.saveArrivals(); !logdir.IsResourceShortage(err) {
			return err
		}
	} else if n := len(spans); n > 0 {
		spans[n-1].To = never
		l.arrivals.Store(arrival.Of(spans))
	}
	return nil
}

// closeLastArrival ends the last span at the log's end, so that fetches of later batches get no time.
// It keeps the offsets that a repair may bring back.
func (ld *loader) closeLastArrival() {
	if list := ld.l.arrivals.Load(); list != nil {
		list.Clip(max(ld.l.EndOffset(), ld.c.knownEndOffset()))
	}
}

// unflushedArrivals collects the batches of one segment whose arrival a crash may have lost: those from
// the recovery point on that would be late if they had arrived with the segment's last change.
type unflushedArrivals struct {
	recoveryPoint, modifiedMs int64
	span                      arrival.Span // empty if there are none
}

func (u *unflushedArrivals) add(e fileformat.Entry) {
	if e.Last < u.recoveryPoint || e.MaxTime == record.NoTimestamp || !arrival.IsLate(e.MaxTime, u.modifiedMs) {
		return
	}
	if u.span.To == 0 {
		u.span = arrival.Span{From: max(e.Base, u.recoveryPoint), Ms: u.modifiedMs + modifiedSlackMs}
	}
	u.span.To = e.Last + 1
}

// presumeLostArrivals adds what recovery has collected. The next flush saves it.
//
// This is the last step of a load, so that a replay of very many producers still removes those that
// have expired by their timestamps (producerstate.ManyProducers). Nearly all would seem late otherwise.
func (ld *loader) presumeLostArrivals() {
	for _, s := range ld.presumed {
		ld.l.arrivalList().Raise(s)
	}
}
