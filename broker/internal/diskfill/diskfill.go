// Package diskfill estimates how fast a disk fills, from samples of its free space. It does no I/O.
package diskfill

import (
	"slices"
	"time"

	"barnabas/internal/extension"
)

// Interval is the time between samples that a Trend expects.
const Interval = 10 * time.Second

// Growth is estimated over a long and a short window. Retention frees space in steps, by default
// every 5 minutes, so the short window may see only the growth between two steps. Its estimate is
// therefore used only when it predicts a full disk within the long window.
const (
	longWindow  = time.Hour
	shortWindow = 10 * time.Minute
	minWindow   = 3 * Interval
	// maxAge is the age at which the last sample is too old to report. A stalled disk yields no new
	// samples.
	maxAge = 6 * Interval
)

// Trend holds the recent free-space samples of one disk. The zero value is an empty Trend.
type Trend struct {
	total   int64
	samples []sample
}

type sample struct {
	at     time.Time
	usable int64
}

// Add records a sample. If the disk was resized, it discards the earlier samples.
func (t *Trend) Add(now time.Time, total, usable int64) {
	// Ignore size changes of up to 2 %: ZFS and Btrfs report a size that varies a little.
	if change := total - t.total; max(change, -change) > t.total/50 {
		t.samples = nil
	}
	t.total = total
	t.samples = append(slices.DeleteFunc(t.samples, func(s sample) bool { return now.Sub(s.at) > longWindow }), sample{now, usable})
}

// Disk returns the disk's last sample and its growth rate, or false if there is no recent sample.
func (t *Trend) Disk(now time.Time, path string) (extension.Disk, bool) {
	if len(t.samples) == 0 || now.Sub(t.samples[len(t.samples)-1].at) > maxAge {
		return extension.Disk{}, false
	}
	last := t.samples[len(t.samples)-1]
	d := extension.Disk{Path: path, Total: t.total, Usable: last.usable}
	if last.at.Sub(t.samples[0].at) < minWindow {
		return d, true
	}
	window := t.samples
	short := window[slices.IndexFunc(window, func(s sample) bool { return last.at.Sub(s.at) <= shortWindow }):]
	if rate := usedBytesPerSecond(short); rate > usedBytesPerSecond(window) && rate*longWindow.Seconds() > float64(last.usable) {
		window = short
	}
	d.Growth, d.WindowMs = usedBytesPerSecond(window), last.at.Sub(window[0].at).Milliseconds()
	return d, true
}

// usedBytesPerSecond is the least-squares slope of the used space, in bytes per second.
func usedBytesPerSecond(samples []sample) float64 {
	var sx, sy, sxx, sxy float64
	for _, s := range samples {
		x, y := s.at.Sub(samples[0].at).Seconds(), float64(samples[0].usable-s.usable)
		sx, sy, sxx, sxy = sx+x, sy+y, sxx+x*x, sxy+x*y
	}
	n := float64(len(samples))
	if spread := n*sxx - sx*sx; spread > 0 {
		return (n*sxy - sx*sy) / spread
	}
	return 0
}
