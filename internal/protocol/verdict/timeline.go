package verdict

import (
	"math"
	"slices"
)

const (
	second = 1000
	minute = 60 * second

	maxSteps     = 16
	rateWindowMs = 3 * minute
	burstMs      = 20 * second
	minWindowMs  = 10 * second
	// A recent rate spans at least recentMs of commits, and is unknown for a group that commits less
	// often than every maxRecentGapMs.
	recentMs       = 6 * second
	maxRecentGapMs = 15 * second
)

// SampleMs is how often a broker feeds its Arrivals.
const SampleMs = 5 * second

// step says that a counter rose to value between two times. They differ once steps were merged.
type step struct{ fromMs, atMs, value int64 }

// timeline is the history of a rising counter in bounded memory: the older, the coarser.
type timeline []step

// add notes a value. A lower one starts the history anew.
func (t *timeline) add(nowMs, value int64) {
	if n := len(*t); n > 0 {
		switch last := &(*t)[n-1]; {
		case value < last.value || nowMs < last.atMs:
			*t = (*t)[:0]
		case value == last.value:
			return
		case nowMs-last.atMs < second:
			last.value = value
			return
		case n == maxSteps:
			t.merge(nowMs)
		}
	}
	*t = append(*t, step{nowMs, nowMs, value})
}

// merge joins the two steps that span the least time for their age. Unequal rates weigh more, so
// that a burst stays a step of its own. The first step is kept.
func (t *timeline) merge(nowMs int64) {
	steps, best, lowest := *t, 1, math.Inf(1)
	for i := 1; i < len(steps)-1; i++ {
		before, a, b := steps[i-1], steps[i], steps[i+1]
		age, span := float64(nowMs-b.atMs+second), float64(b.atMs-a.fromMs)
		rateA, rateB := float64(a.value-before.value)/float64(a.atMs-before.atMs), float64(b.value-a.value)/float64(b.atMs-a.atMs)
		unequal := math.Abs(rateA-rateB) / (rateA + rateB)
		if cost := span * (1 + 50*unequal*unequal) / (age * math.Sqrt(age)); cost < lowest {
			best, lowest = i, cost
		}
	}
	steps[best+1].fromMs = steps[best].fromMs
	*t = slices.Delete(steps, best, best+1)
}

// age is how long ago the counter passed a value. Unless exact, that was before the history began.
func (t timeline) age(nowMs, value int64) (ms int64, exact bool) {
	i := slices.IndexFunc(t, func(s step) bool { return s.value > value })
	switch i {
	case -1:
		return 0, len(t) > 0
	case 0:
		return max(nowMs-t[0].atMs, 0), false
	}
	s, before := t[i], t[i-1].value
	share := float64(value-before) / float64(s.value-before)
	return max(nowMs-s.fromMs-int64(share*float64(s.atMs-s.fromMs)), 0), true
}

// rate is the rise per second up to a present value, or -1 if the history is too short.
func (t timeline) rate(nowMs, value, windowMs int64) float64 {
	if len(t) == 0 || nowMs-t[0].atMs < minWindowMs {
		return -1
	}
	fromMs, base := max(nowMs-windowMs, t[0].atMs), float64(t[0].value)
	for _, s := range t[1:] {
		if s.atMs <= fromMs {
			base = float64(s.value)
			continue
		}
		if beganMs := s.fromMs - SampleMs; beganMs < fromMs {
			base += (float64(s.value) - base) * float64(fromMs-beganMs) / float64(s.atMs-beganMs)
		}
		break
	}
	return max(float64(value)-base, 0) * second / float64(nowMs-fromMs)
}

// stepRate is the rise per second between two steps, so that it does not depend on where between
// two commits it is read. It is -1 if the history is too short.
func (t timeline) stepRate() float64 {
	if len(t) < 2 {
		return -1
	}
	last := t[len(t)-1]
	i := slices.IndexFunc(t, func(s step) bool { return last.atMs-s.atMs <= rateWindowMs })
	first := t[min(i, len(t)-2)]
	if i > 0 && last.atMs-first.atMs < rateWindowMs/2 {
		first = t[i-1]
	}
	if last.atMs-first.atMs < minWindowMs {
		return -1
	}
	return float64(last.value-first.value) * second / float64(last.atMs-first.atMs)
}

// recentStepRate is stepRate for the last few steps, which are at most gapMs apart. If the next step is
// overdue, the time since counts too. It is nil if the history is too short.
func (t timeline) recentStepRate(nowMs, gapMs int64) *float64 {
	if len(t) == 0 {
		return nil
	}
	last := t[len(t)-1]
	endMs := max(last.atMs, nowMs-gapMs)
	for _, s := range slices.Backward(t) {
		if endMs-s.atMs >= recentMs {
			return new(float64(last.value-s.value) * second / float64(endMs-s.atMs))
		}
	}
	return nil
}

// Arrivals remembers when a partition's records became readable. Record timestamps cannot tell:
// producers choose them. The zero value is ready.
type Arrivals struct {
	end    timeline
	stable timeline // nil until the last stable offset has differed from the high watermark
}

// Observe notes the high watermark and the last stable offset.
func (a *Arrivals) Observe(nowMs, end, stable int64) {
	if a.stable == nil && stable != end {
		a.stable = append(timeline{}, a.end...)
	}
	if a.end.add(nowMs, end); a.stable != nil {
		a.stable.add(nowMs, stable)
	}
}

// Backlog is what lies between a committed offset and the high watermark.
type Backlog struct {
	End    int64 `json:"end"`
	Stable int64 `json:"stable"` // the last stable offset

	// First is the offset of the first record to consume. It is Stable if an open transaction comes
	// before any, and End if there is none. Unless Scanned, it may be a marker or an aborted
	// record.
	First   int64 `json:"first"`
	Scanned bool  `json:"scanned,omitempty"`

	WaitedMs int64   `json:"waited_ms,omitempty"` // since First became readable, or was written if it is not
	Exact    bool    `json:"exact,omitempty"`     // otherwise WaitedMs is a lower bound
	Rate     float64 `json:"rate"`                // offsets written per second; -1: unknown

	// RecentRate is Rate for the last seconds. It is nil if unknown, or if no record has waited for long.
	RecentRate *float64 `json:"recent_rate,omitempty"`
}

// Date sets the times and the rate of a backlog that has its offsets.
func (a *Arrivals) Date(nowMs int64, b *Backlog) {
	readable := a.end
	if a.stable != nil && b.First < b.Stable {
		readable = a.stable
	}
	b.WaitedMs, b.Exact = readable.age(nowMs, b.First)
	// The burst that a group is working through is not what it has to keep up with.
	windowMs := int64(rateWindowMs)
	if afterMs := b.WaitedMs - burstMs; afterMs >= minWindowMs {
		windowMs = min(windowMs, afterMs)
	}
	b.Rate = a.end.rate(nowMs, b.End, windowMs)
	if b.WaitedMs >= leastTrailingMs {
		if rate := a.end.rate(nowMs, b.End, minWindowMs); rate >= 0 {
			b.RecentRate = new(rate)
		}
	}
}
