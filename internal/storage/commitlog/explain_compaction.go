package commitlog

import (
	"slices"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segment"
)

func (e explainer) compaction(l *Log) cleanup.Wait {
	switch {
	case l.Size() == 0:
		return cleanup.Wait{Reason: cleanup.Empty}
	case l.IsFrozen():
		return cleanup.Wait{Reason: cleanup.Drill}
	case l.damage.BlocksCleaning():
		return cleanup.Wait{Reason: cleanup.Damage}
	}
	list := l.segmentList()
	f, err := l.cleaning.compactionInputs(l.Config(), e.nowMs)
	if failure := l.CleanerError(); err != nil && failure != nil { // the cleaner has failed at the same read
		bytes := l.DirtyBytes()
		return cleanup.Wait{Reason: cleanup.CleanerFailed, Error: failure.Error(), Bytes: bytes, Overdue: bytes > 0}
	}
	if err == nil && !slices.Equal(list, l.segmentList()) {
		return cleanup.Wait{Reason: cleanup.Due} // a segment was rolled or cleaned just now
	}
	if err != nil {
		return unknownWait(err)
	}
	ages := l.segmentAges(list)
	w, from := e.cleanerObstacle(l), f.Dirty
	if w.Reason == "" {
		scope := f.Scope()
		w, from = e.endOfScope(l, list, ages, f, scope), max(scope.Bound, f.Dirty)
	}
	if w.Reason == cleanup.Due || w.Reason == cleanup.CleanerThrottled {
		w.Bytes = dirtyBytes(f, f.Scope().Bound)
	}
	if !slices.Contains(cleanup.Obstacles, w.Reason) {
		return w
	}

	f = withoutObstacles(f, ages)
	if scope := f.Scope(); scope.Ready {
		w.Bytes = dirtyBytes(f, scope.Bound)
	}
	if e.isHarmless(w) {
		return cleanup.Wait{Reason: cleanup.CompactionLag, Until: w.Until}
	}
	f.NowMs = e.patientlyAgo(e.retentionCheck)
	if w.Reason == cleanup.CleanerOff || w.Reason == cleanup.CleanerFailed || w.Reason == cleanup.FutureTimestamp {
		f.NowMs = e.checksAgo(min(e.backoff, e.retentionCheck))
	}
	f.Stable = list[slices.IndexFunc(ages, func(a segmentAge) bool { return a.eligible > f.NowMs })].Base
	scope := f.Scope()
	w.Overdue = w.Bytes > 0 && scope.Ready && scope.Bound > from
	return w
}

// cleanerObstacle returns why the cleaner does not work on the log at all, or the zero Wait.
func (e explainer) cleanerObstacle(l *Log) cleanup.Wait {
	if e.cleanerOff {
		return cleanup.Wait{Reason: cleanup.CleanerOff}
	}
	if err := l.CleanerError(); err != nil {
		return cleanup.Wait{Reason: cleanup.CleanerFailed, Error: err.Error()}
	}
	if err := l.cleaning.postponed.Load(); err != nil {
		return cleanup.Wait{Reason: cleanup.CleanerPostponed, Error: (*err).Error()}
	}
	return cleanup.Wait{}
}

// endOfScope says why the cleaner goes no further than it does.
func (e explainer) endOfScope(l *Log, list []*segment.Segment, ages []segmentAge, f compaction.Facts, scope compaction.Scope) cleanup.Wait {
	i := segment.Floor(list, scope.Bound)
	isClosed := i < len(f.Sealed)
	switch {
	case scope.Ready && e.cleanerThrottled:
		return cleanup.Wait{Reason: cleanup.CleanerThrottled}
	case scope.Ready:
		return cleanup.Wait{Reason: cleanup.Due}
	case isClosed && f.Stable < list[i+1].Base:
		return l.unstableWait()
	case isClosed && ages[i].wasFuture(f.Sealed[i].Newest, e.nowMs):
		return futureWait(list[i], f.Sealed[i].Newest, f.LagMs)
	case isClosed:
		return cleanup.Wait{Reason: cleanup.CompactionLag, Until: millis.After(f.Sealed[i].Newest, f.LagMs)}
	case scope.Ratio > 0:
		return cleanup.Wait{Reason: cleanup.DirtyRatio, Ratio: scope.Ratio}
	case list[i].Size.Load() > 0:
		return e.activeWait(l)
	}
	return cleanup.Wait{Reason: cleanup.Compacted}
}

// withoutObstacles returns the facts of the same log with all records stable, and none from the future.
func withoutObstacles(f compaction.Facts, ages []segmentAge) compaction.Facts {
	f.Stable, f.Sealed = f.Active, slices.Clone(f.Sealed)
	times := make([]int64, len(f.Sealed))
	for i, s := range f.Sealed {
		times[i] = s.Newest
	}
	for i, t := range withoutFutureTimes(times, ages, f.NowMs) {
		f.Sealed[i].Newest = t
	}
	return f
}

// dirtyBytes is the size of the segments below bound that are not compacted yet.
func dirtyBytes(f compaction.Facts, bound int64) (bytes int64) {
	for i, s := range f.Sealed {
		next := f.Active
		if i+1 < len(f.Sealed) {
			next = f.Sealed[i+1].Base
		}
		if next > f.Dirty && s.Base < bound {
			bytes += s.Size
		}
	}
	return bytes
}
