package measure

import (
	"context"
	"time"

	"barnabas/broker/metrics"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
)

func (c *Collector) measureDamage(s *metrics.Scrape) {
	status := c.src.Scrubber.Status(extension.LogDirsQuery{})
	s.Set(&metrics.DamageFound, float64(status.Found))
	s.Set(&metrics.DamageRepaired, float64(status.Repaired))
	s.Set(&metrics.FilesRebuilt, float64(status.Rebuilt))
	s.Set(&metrics.DamagedRanges, float64(status.Unrepaired))
	noCopy := 0
	// Count from the logs themselves, because the scrubber's status lists only the first few
	// damaged ranges.
	for _, l := range c.src.Logs.Damaged() {
		for _, d := range l.Damage() {
			if d.NoCopy {
				noCopy++
			}
		}
	}
	s.Set(&metrics.DamagedRangesNoCopy, float64(noCopy))
	s.Set(&metrics.ScrubBytesRead, float64(c.src.Scrubber.BytesRead()))
	if status.Enabled {
		s.Set(&metrics.ScrubPeriod, float64(status.PeriodMs)/1000)
	}
	if ms, _ := status.LastScrub(""); ms > 0 {
		s.Set(&metrics.ScrubLastComplete, float64(ms)/1000)
	}
}

func (c *Collector) measureDirectories(s *metrics.Scrape) {
	uncleanable, uncleanableBytes := map[string]int{}, map[string]int64{}
	for _, l := range c.src.Logs.All() {
		if l.CleanerError() != nil {
			uncleanable[l.ParentDir()]++
			uncleanableBytes[l.ParentDir()] += l.DirtyBytes()
		}
	}
	offline := 0
	for _, d := range c.src.Logs.Dirs() {
		at := s.With(metrics.Label{Name: "logDirectory", Value: d.Path})
		at.Set(&metrics.DirectoryOffline, boolValue(d.Err != nil))
		at.Set(&metrics.QuarantineBytes, float64(d.Quarantine.Bytes))
		at.Set(&metrics.DirectoryFull, boolValue(d.Full || c.src.DirFull(d.Path)))
		at.Set(&metrics.UncleanablePartition, float64(uncleanable[d.Path]))
		at.Set(&metrics.UncleanableBytes, float64(uncleanableBytes[d.Path]))
		if d.Err != nil {
			offline++
		}
	}
	s.Set(&metrics.OfflineDirectories, float64(offline))
	cleaner := c.src.Logs.CleanerStats()
	s.Set(&metrics.Cleanings, float64(cleaner.Cleanings))
	s.Set(&metrics.CleanerBytesRead, float64(cleaner.BytesRead))
	s.Set(&metrics.CleanerBytesWritten, float64(cleaner.BytesWritten))
	if health, ran := c.src.Logs.CleanerHealth(); ran {
		s.Set(&metrics.CleanerSinceLastRun, float64(health.SinceLastRun.Milliseconds()))
		s.Set(&metrics.CleanerMaxDirty, float64(health.MaxDirtyPercent))
		s.Set(&metrics.CleanerCleanTime, health.LastCleanTime.Seconds())
	}
}

// measureOverdueLogs does not make the scrape wait for a disk that hangs.
func (c *Collector) measureOverdueLogs(ctx context.Context, s *metrics.Scrape) {
	bytes := c.overdue.get(ctx, func(context.Context) (map[cleanup.Reason]int64, error) {
		sums := map[cleanup.Reason]int64{}
		for _, w := range c.src.Cleanup(extension.Scope{}, extension.CleanupQuery{OnlyOverdue: true}) {
			sums[w.Reason] += w.Bytes
		}
		return sums, nil
	})
	if bytes == nil {
		return
	}
	for _, reason := range cleanup.Obstacles {
		s.With(metrics.Label{Name: "reason", Value: string(reason)}).Set(&overdueBytes, float64((*bytes)[reason]))
	}
}

func measureFreeSpace(s *metrics.Scrape, disks []extension.Disk) {
	for _, d := range disks {
		dir := metrics.Label{Name: "logDirectory", Value: d.Path}
		at := s.With(dir)
		at.Set(&metrics.DirectoryTotalBytes, float64(d.Total))
		at.Set(&metrics.DirectoryUsableBytes, float64(d.Usable))
		at.Set(&metrics.DirectoryHeadroom, float64(d.Headroom))
		if in, filling := d.FullIn(); filling {
			at.Set(&metrics.DirectoryFullIn, float64(in/time.Second))
		}
		if d.WindowMs == 0 {
			continue
		}
		for _, level := range []extension.FillLevel{extension.FillWarning, extension.FillCritical} {
			s.With(dir, metrics.Label{Name: "level", Value: string(level)}).Set(&metrics.DirectoryFilling, boolValue(d.Filling == level))
		}
	}
}
