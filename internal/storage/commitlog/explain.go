package commitlog

import (
	"cmp"
	"slices"
	"time"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// A log explains its oldest data with the functions that decide on it: countDeletable and
// compaction.Facts.Scope. They run once with the log as it is, and once without the obstacle. The
// difference is what waits. It is overdue if it would have been removed several checks ago, which
// the segments' own times show. So nothing is tracked between requests, or lost in a restart.

const (
	// overdueChecks is through how many checks a segment waits before it is overdue.
	overdueChecks = 3
	// leastPatience covers replication and short transactions, however often the checks run.
	leastPatience = 5 * time.Second
	// usualSkewMs is by how much an ordinary producer's clock may be ahead of the broker's.
	usualSkewMs = 120_000
	// writtenAheadMs is by how much a segment's time must exceed its last append to be examined after that
	// time has passed. Examining it reads the time indexes of the whole log.
	writtenAheadMs = 5000
	// usualFileDeleteDelayMs is the default of file.delete.delay.ms.
	usualFileDeleteDelayMs = 60_000
)

// CleanupQuery selects what ExplainCleanup returns.
type CleanupQuery struct {
	Selects     func(topic string, partition int32) bool // nil: all logs
	OnlyOverdue bool
	// UploadInterval is remote.log.manager.task.interval.ms.
	UploadInterval time.Duration
}

// explainer has what is the same for all logs of a request.
type explainer struct {
	nowMs                            int64
	cleanerOff, cleanerThrottled     bool
	retentionCheck, backoff, uploads time.Duration
}

// ExplainCleanup says why the oldest data of the online logs is still there, once for each of a log's
// policies, and once more if its deleted segments stay on disk for long. It may read indexes, and waits
// for an append that hangs.
func (m *Manager) ExplainCleanup(q CleanupQuery) (waits []cleanup.Wait) {
	cleaner := m.cleanerConfig()
	e := explainer{
		nowMs: m.env.nowMs(), cleanerOff: cleaner.Threads == 0, cleanerThrottled: compaction.Limits(cleaner.MaxBytesPerSecond),
		retentionCheck: m.cfg.RetentionCheck, backoff: cleaner.Backoff, uploads: q.UploadInterval,
	}
	clockInDoubt := m.env.clock.Expiry(e.nowMs) < e.nowMs
	add := func(l *Log, policy cleanup.Policy, w cleanup.Wait) {
		if clockInDoubt && policy == cleanup.Delete && w.Reason == cleanup.Due {
			w.Reason = cleanup.Clock
		}
		w.Topic, w.Partition, w.Policy = l.tp.Topic, l.tp.Partition, policy
		w.Local, w.OnlyCompacted = l.Config().Tiered, policy == cleanup.Compact && !l.Config().CleanupDelete
		if w.Overdue || !q.OnlyOverdue {
			waits = append(waits, w)
		}
	}
	var delayed map[*Log]int64
	if !q.OnlyOverdue {
		delayed = m.filesKeptAfter(e.nowMs + usualFileDeleteDelayMs)
	}
	for _, l := range m.All() {
		lacksClosedSegment := l.Segments() == 1
		if q.OnlyOverdue && lacksClosedSegment || q.Selects != nil && !q.Selects(l.tp.Topic, l.tp.Partition) || l.Err() != nil {
			continue
		}
		c := l.Config()
		if c.CleanupDelete || !c.CleanupCompact {
			add(l, cleanup.Delete, e.retention(l))
		}
		if c.CleanupCompact {
			add(l, cleanup.Compact, e.compaction(l))
		}
		if untilMs, isDelayed := delayed[l]; isDelayed {
			add(l, cleanup.Delete, cleanup.Wait{Reason: cleanup.FileDeleteDelay, Until: untilMs})
		}
	}
	slices.SortStableFunc(waits, func(a, b cleanup.Wait) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return waits
}

// filesKeptAfter returns the logs with deleted segments whose files stay on disk after the given time,
// and when the last of those files is removed.
func (m *Manager) filesKeptAfter(timeMs int64) map[*Log]int64 {
	until := map[*Log]int64{}
	for _, dir := range m.dirs {
		dir.deletions.mu.Lock()
		for _, d := range dir.deletions.waiting {
			if d.log != nil && d.dueMs > timeMs {
				until[d.log] = max(until[d.log], d.dueMs)
			}
		}
		dir.deletions.mu.Unlock()
	}
	return until
}

// checksAgo returns the time at which a wait must have begun to be overdue.
func (e explainer) checksAgo(interval time.Duration) int64 {
	return e.nowMs - overdueChecks*interval.Milliseconds()
}

// patientlyAgo is checksAgo for an obstacle that usually ends by itself.
func (e explainer) patientlyAgo(interval time.Duration) int64 {
	return min(e.checksAgo(interval), e.nowMs-leastPatience.Milliseconds())
}

func unknownWait(err error) cleanup.Wait {
	return cleanup.Wait{Reason: cleanup.Unknown, Error: err.Error()}
}

// segmentAge has the times of a segment by the broker's clock, in ms.
type segmentAge struct {
	written int64 // the last append, here or at the leader
	// eligible is since when this process could have removed the segment under the present configs.
	// For the active segment it is never.
	eligible int64
}

func (l *Log) segmentAges(list []*segment.Segment) []segmentAge {
	l.mu.Lock()
	defer l.mu.Unlock()
	ages := make([]segmentAge, len(list))
	for i, s := range list {
		ages[i] = segmentAge{written: max(s.Modified, l.arrivalOf(list, i)), eligible: never}
		if i+1 < len(list) {
			ages[i].eligible = max(s.Modified, list[i+1].Created, l.configuredMs.Load())
		}
	}
	return ages
}

// wasFuture reports whether a segment's time is in the future, or was when the segment was written. A
// timestamp that is five days ahead still delays a retention of a week after those five days.
func (a segmentAge) wasFuture(timeMs, nowMs int64) bool {
	return timeMs > min(nowMs, a.written+writtenAheadMs)
}

// withoutFutureTimes replaces each time in the future with the latest that is plausible: a segment is
// no newer than its last append, or than the segment after it. A time that has passed meanwhile is
// replaced only as far as both contradict it, since the file's time may be from a wrong clock.
func withoutFutureTimes(times []int64, ages []segmentAge, nowMs int64) []int64 {
	times, next := slices.Clone(times), never
	for i := range slices.Backward(times) {
		switch {
		case times[i] > nowMs:
			times[i] = min(ages[i].written, next)
		case ages[i].wasFuture(times[i], nowMs):
			times[i] = min(times[i], max(ages[i].written, next))
		}
		next = times[i]
	}
	return times
}

// isHarmless reports whether w names a future timestamp that keeps no segment, and is at most a usual
// skew ahead. A busy log has those all the time, also from appends during the request.
func (e explainer) isHarmless(w cleanup.Wait) bool {
	return w.Reason == cleanup.FutureTimestamp && w.Bytes == 0 && w.Timestamp <= e.nowMs+usualSkewMs
}

// activeWait has the timestamp from which segment.ms counts, if that is in the future.
func (e explainer) activeWait(l *Log) cleanup.Wait {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, err := l.active().FirstTime()
	if err != nil {
		return unknownWait(err)
	}
	w := cleanup.Wait{Reason: cleanup.ActiveSegment}
	if first > e.nowMs+usualSkewMs {
		w.Timestamp = first
	}
	return w
}

// futureWait names the batch with a segment's largest timestamp. timeMs is that timestamp, or the
// file's time if the records have none, and the segment is kept for keptMs after it.
func futureWait(s *segment.Segment, timeMs, keptMs int64) cleanup.Wait {
	newest, err := s.LargestTimestamp()
	if err != nil {
		return unknownWait(err)
	}
	return cleanup.Wait{Reason: cleanup.FutureTimestamp, Offset: newest.Offset, Timestamp: timeMs, Until: millis.After(timeMs, keptMs)}
}

// unstableWait says why the last stable offset is not higher.
func (l *Log) unstableWait() cleanup.Wait {
	high := l.HighWatermark()
	if stable := l.LastStableOffset(); stable < high {
		return cleanup.Wait{Reason: cleanup.OpenTransaction, Offset: stable}
	}
	return cleanup.Wait{Reason: cleanup.Uncommitted, Offset: high}
}
