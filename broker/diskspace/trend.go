package diskspace

import (
	"sort"
	"time"

	"barnabas/internal/protocol/extension"
)

// This file estimates how fast a disk fills, from samples of its free space. It does no I/O.

// TrendInterval is the time between samples that a Trend expects.
const TrendInterval = 10 * time.Second

// Growth is estimated over a long and a short window. Retention frees space in steps, by default
// every 5 minutes, so the short window may see only the growth between two steps. Its estimate is
// therefore used only when it predicts a full disk within the long window.
const (
	longWindow  = time.Hour
	shortWindow = 10 * time.Minute
	minWindow   = 3 * TrendInterval
	// maxAge is the age at which the last sample is too old to report. A stalled disk yields no new
	// samples.
	maxAge = 6 * TrendInterval
)

// history is how long samples are kept, so that a peak of hours ago is recognized.
const history = 6 * time.Hour

// Trend holds the recent free-space samples of one disk. The zero value is an empty Trend.
type Trend struct {
	samples []usageSample
	disk    extension.Disk // as of the last sample
}

// Usage is a measurement of a log directory's volume, in bytes.
type Usage struct {
	Total, Usable int64
	Headroom      int64 // the free space above the limit at which produce requests are refused
	Appended      int64 // what the broker has appended to all its logs since its start
	Kept          int64 // what the logs of deleted topics and the recopies take, which give way before the disk is full
	Refilled      int64 // see Dir.Refilled
}

type usageSample struct {
	at time.Time
	Usage
}

// Add records a sample. If the disk was resized, it discards the earlier samples.
func (t *Trend) Add(now time.Time, space Usage) {
	// Ignore size changes of up to 2 %: ZFS and Btrfs report a size that varies a little.
	if change := space.Total - t.disk.Total; max(change, -change) > t.disk.Total/50 {
		t.samples = nil
	}
	t.samples = within(append(t.samples, usageSample{now, space}), history)
	t.disk = extension.Disk{Total: space.Total, Usable: space.Usable, Headroom: max(space.Headroom+space.Kept, 0)}
	if f := t.sustained(); f.level != "" {
		t.disk.Filling, t.disk.Growth, t.disk.WindowMs = f.level, f.growth, f.window.Milliseconds()
		return
	}
	window, short := within(t.samples, longWindow), within(t.samples, shortWindow)
	if now.Sub(window[0].at) < minWindow {
		return
	}
	if rate := usedBytesPerSecond(short); rate > usedBytesPerSecond(window) && rate*longWindow.Seconds() > float64(space.Headroom) {
		window = short
	}
	t.disk.Growth, t.disk.WindowMs = usedBytesPerSecond(window), now.Sub(window[0].at).Milliseconds()
}

// within returns the samples that are at most age older than the last one.
func within(samples []usageSample, age time.Duration) []usageSample {
	last := samples[len(samples)-1].at
	return samples[sort.Search(len(samples), func(i int) bool { return last.Sub(samples[i].at) <= age }):]
}

// Disk returns the disk's last sample and its growth rate, or false if there is no recent sample.
func (t *Trend) Disk(now time.Time, path string) (extension.Disk, bool) {
	if len(t.samples) == 0 || now.Sub(t.samples[len(t.samples)-1].at) > maxAge {
		return extension.Disk{}, false
	}
	d := t.disk
	d.Path = path
	return d, true
}

// keptGrowth returns how much of what was appended between two samples may belong to deleted topics.
func keptGrowth(from, to usageSample) int64 {
	return max(min(to.Kept-from.Kept, to.Appended-from.Appended), 0)
}

// usedBytesPerSecond is the least-squares slope of the used space, in bytes per second.
func usedBytesPerSecond(samples []usageSample) float64 {
	var sx, sy, sxx, sxy float64
	for _, s := range samples {
		x, y := s.at.Sub(samples[0].at).Seconds(), float64(samples[0].Headroom-s.Headroom-keptGrowth(samples[0], s))
		sx, sy, sxx, sxy = sx+x, sy+y, sxx+x*x, sxy+x*y
	}
	n := float64(len(samples))
	if spread := n*sxx - sx*sx; spread > 0 {
		return (n*sxy - sx*sy) / spread
	}
	return 0
}
