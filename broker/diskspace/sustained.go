package diskspace

import (
	"math"
	"time"

	"barnabas/internal/protocol/extension"
)

// A trend alone is no reason for an alert: a burst, or the growth between two runs of retention,
// has one too. A disk is reported as filling only if it reached a new peak in each third of a
// window, and the slowest third would fill it within that window's horizon.

// window is a period over which growth must last.
type window struct {
	third int // the samples in a third of it
	// The horizons for growth that comes from the broker's appends, and from anything else. Other
	// programs' writes, such as a backup, usually end soon, so a short window trusts them less.
	own, other time.Duration
}

var windows = []window{
	{1, 15 * time.Minute, 2 * time.Minute},   // 30 s
	{4, 15 * time.Minute, 5 * time.Minute},   // 2 minutes
	{12, 15 * time.Minute, 15 * time.Minute}, // 6 minutes
	{30, 2 * time.Hour, 2 * time.Hour},       // 15 minutes
	{120, 8 * time.Hour, 8 * time.Hour},      // 1 hour
}

// A filling disk is critical within imminent, or within soon if it is over three quarters full. A
// new broker that copies its replicas grows as fast as a flood, but stops before that.
const (
	imminent = 5 * time.Minute
	soon     = 2 * time.Hour
)

// filling is growth that has lasted for a window.
type filling struct {
	level  extension.FillLevel
	growth float64 // bytes per second
	window time.Duration
}

// sustained returns the most urgent growth that has lasted, or the zero value.
func (t *Trend) sustained() (worst filling) {
	for _, w := range windows {
		start := len(t.samples) - 1 - 3*w.third
		if start < 0 {
			break
		}
		f := t.growthOver(w, start)
		if f.level == extension.FillCritical && worst.level != f.level || f.level != "" && (worst.level == "" || worst.level == f.level && f.growth > worst.growth) {
			worst = f
		}
	}
	return worst
}

// growthOver judges the window that begins with the sample at index start.
func (t *Trend) growthOver(w window, start int) filling {
	samples := t.samples[start:]
	first, last := samples[0], samples[len(samples)-1]
	lowest, slowest := [4]int64{first.Headroom}, math.Inf(1)
	for i := range 3 {
		third := samples[i*w.third : (i+1)*w.third+1]
		lowest[i+1] = lowest[i]
		for _, s := range third {
			lowest[i+1] = min(lowest[i+1], s.Headroom)
		}
		slowest = min(slowest, float64(lowest[i]-lowest[i+1])/third[w.third].at.Sub(third[0].at).Seconds())
	}
	left, grown := lowest[3], first.Headroom-lowest[3]
	// Half the growth, at the rate of the later thirds: a burst in the first would hide a deletion.
	freed := last.Headroom-left >= min(grown/2, (lowest[1]-left)*3/4) || left <= 0 && last.Headroom > 0
	if !(slowest > 0) || freed || t.repeatsEarlierPeak(start, left, grown) {
		return filling{}
	}
	// Growth by kept logs and recopies ends by itself. Other brokers on the volume keep logs too, so a part
	// of the growth is enough. A real flood displaces the kept logs, and is reported then.
	if keptGrowth(first, last) > grown/8 || last.Refilled-first.Refilled > grown/2 {
		return filling{}
	}
	horizon := w.other
	if last.Appended-first.Appended >= grown/4 { // several brokers may share a volume
		horizon = w.own
	}
	// The first third may include a rise to the usual peak, so the estimate leaves it out.
	f := filling{growth: float64(lowest[1]-left) / last.at.Sub(samples[w.third].at).Seconds(), window: last.at.Sub(first.at)}
	left += last.Kept
	switch seconds := float64(left) / slowest; {
	case seconds > horizon.Seconds():
	case seconds < imminent.Seconds() || seconds < soon.Seconds() && left < last.Total/4:
		f.level = extension.FillCritical
	default:
		f.level = extension.FillWarning
	}
	return f
}

// repeatsEarlierPeak reports whether the disk was about as full before the sample at index start,
// and then freed an amount like the one that it has now grown by, as retention does. A peak with
// under 5 % left does not count: that disk was full, or was freed by an operator.
func (t *Trend) repeatsEarlierPeak(start int, left, grown int64) bool {
	after := t.samples[start].Headroom // the most headroom between sample i and the window
	for i := start - 1; i >= 0; i-- {
		s := t.samples[i]
		if s.Headroom < s.Total/20 {
			return false
		}
		isPeak := s.Headroom < t.samples[i+1].Headroom && (i == 0 || s.Headroom <= t.samples[i-1].Headroom)
		if isPeak && after-s.Headroom >= grown/2 && left > s.Headroom/4*3 {
			return true
		}
		after = max(after, s.Headroom)
	}
	return false
}
