package commitlog

import (
	"math"
	"slices"
	"time"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// retentionView is the input of countDeletable for one log at one moment.
type retentionView struct {
	l     *Log
	list  []*segment.Segment
	facts []segmentRetentionInfo
	c     Config
	start int64
}

func (l *Log) retentionView(nowMs int64) (v retentionView, err error) {
	if list, c := l.segmentList(), l.retentionConfig(); c.deletesByTime() {
		_, _ = list[0].LargestTimestamp() // so that appends do not wait for this read; an error recurs below
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	v = retentionView{l: l, list: l.segmentList(), start: l.StartOffset()}
	v.facts, v.c, err = retentionFactsLocked(l, v.list, nowMs)
	return v, err
}

// expired counts how many of the first n segments the configs alone delete at a time.
func (v retentionView) expired(n int, atMs int64) int {
	n, _ = countDeletable(v.facts[:n], &v.c, v.start, math.MaxInt64, atMs)
	return n
}

// expiredBytes leaves out the active segment.
func (v retentionView) expiredBytes(nowMs int64) (bytes int64) {
	for _, f := range v.facts[:min(v.expired(len(v.facts), nowMs), len(v.facts)-1)] {
		bytes += f.size
	}
	return bytes
}

func (e explainer) retention(l *Log) cleanup.Wait {
	switch {
	case l.Size() == 0:
		return cleanup.Wait{Reason: cleanup.Empty}
	case l.IsFrozen():
		return cleanup.Wait{Reason: cleanup.Drill}
	case expiresWithSource(l, l.Config()):
		return cleanup.Wait{Reason: cleanup.Mirror}
	}
	v, err := l.retentionView(e.nowMs)
	if err != nil {
		return unknownWait(err)
	}
	startsInFirst := len(v.list) > 1 && v.list[0].Base <= v.start && v.start < v.list[1].Base
	if c := l.Config(); c.Tiered && c.CopyDisabled && c.deletesByTime() && startsInFirst {
		// These segments get no remote copy, so they expire like those of an untiered log.
		untiered := v
		untiered.c = *c
		if w, found := e.futureSegments(untiered); found {
			return w
		}
	}
	switch {
	case v.expired(len(v.facts), e.nowMs) > 0:
		return e.expiredSegments(v)
	case !v.c.CleanupDelete || v.c.RetentionMs < 0 && v.c.RetentionBytes < 0:
		return cleanup.Wait{Reason: cleanup.Unlimited}
	case !v.c.deletesByTime():
		return e.unexpiredSegments(v)
	case len(v.list) > 1 && l.damage.List().Lacks(v.list[0].Base, v.list[1].Base):
		return cleanup.Wait{Reason: cleanup.Damage, Until: millis.After(v.facts[0].time, v.c.RetentionMs)} // see retentionTime
	case !v.c.Tiered: // see expiryTime
		if w, found := e.futureSegments(v); found {
			return w
		}
	}
	return e.unexpiredSegments(v)
}

// unexpiredSegments explains a log whose first segment is within retention.
func (e explainer) unexpiredSegments(v retentionView) cleanup.Wait {
	w := cleanup.Wait{Reason: cleanup.WithinRetention}
	if len(v.list) == 1 {
		w = e.activeWait(v.l)
	}
	if v.c.deletesByTime() {
		w.Until = millis.After(v.facts[0].time, v.c.RetentionMs)
	}
	return w
}

// expiredSegments explains a log whose first segment is past retention.
func (e explainer) expiredSegments(v retentionView) cleanup.Wait {
	l, next := v.l, v.facts[0].next
	uploaded := max(l.RemoteEnd(), v.start)
	w, interval := cleanup.Wait{Reason: cleanup.Due}, time.Duration(0)
	switch {
	case next > l.HighWatermark():
		w, interval = cleanup.Wait{Reason: cleanup.Uncommitted, Offset: l.HighWatermark()}, e.retentionCheck
	case !v.c.Tiered || next <= uploaded || len(v.list) == 1: // an expired active segment is rolled first
	case next > l.LastStableOffset():
		w, interval = l.unstableWait(), e.retentionCheck
	case v.c.CopyDisabled:
		w.Reason = cleanup.UploadsDisabled
	default:
		w, interval = cleanup.Wait{Reason: cleanup.Upload, Offset: max(uploaded, v.list[0].Base)}, max(e.retentionCheck, e.uploads)
	}
	w.Bytes = v.expiredBytes(e.nowMs)
	if interval > 0 {
		thenMs := e.patientlyAgo(interval)
		waited := slices.IndexFunc(l.segmentAges(v.list), func(a segmentAge) bool { return a.eligible > thenMs })
		w.Overdue = v.expired(waited, thenMs) > 0
	}
	return w
}

// futureSegments explains a log whose first segment is kept by a future timestamp, if it is.
func (e explainer) futureSegments(v retentionView) (w cleanup.Wait, found bool) {
	first, err := v.retentionTimes(1)
	if err != nil {
		return unknownWait(err), true
	}
	if !v.l.segmentAges(v.list[:1])[0].wasFuture(first[0], e.nowMs) || v.c.pastRetention(first[0], e.nowMs) {
		return w, false
	}
	times, err := v.retentionTimes(len(v.list))
	if err != nil {
		return unknownWait(err), true
	}
	if w = futureWait(v.list[0], times[0], v.c.RetentionMs); w.Reason != cleanup.FutureTimestamp {
		return w, true
	}
	ages := v.l.segmentAges(v.list)
	v.facts = slices.Clone(v.facts)
	for i, t := range withoutFutureTimes(times, ages, e.nowMs) {
		v.facts[i].time = t
	}
	w.Bytes = v.expiredBytes(e.nowMs)
	// No restart ends this obstacle, so the wait counts from the appends.
	thenMs, closed := e.checksAgo(e.retentionCheck), len(v.list)-1
	waited := 0
	for waited < closed && ages[waited].written <= thenMs {
		waited++
	}
	w.Overdue = v.expired(waited, thenMs) > 0
	return w, !e.isHarmless(w)
}

// retentionTimes returns the times of the first n segments. Retention loads none after the first that
// it keeps.
func (v retentionView) retentionTimes(n int) ([]int64, error) {
	for _, s := range v.list[:n] {
		if _, err := s.LargestTimestamp(); err != nil { // reads the index without the log's lock
			return nil, err
		}
	}
	v.l.mu.Lock()
	defer v.l.mu.Unlock()
	times := make([]int64, n)
	for i := range times {
		var err error
		if times[i], err = v.l.retentionTime(v.list, i); err != nil {
			return nil, err
		}
		times[i] = max(times[i], v.l.countedArrivalOf(v.list, i))
	}
	return times, nil
}
