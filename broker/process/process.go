// Package process keeps what a broker reports to tools about its process: its version, its uptime,
// and how full its disks are.
package process

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/broker/diskspace"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

// Sampler samples the free space of the log directories.
type Sampler struct {
	started time.Time
	space   *diskspace.Guard
	expired func() []commitlog.EarlyExpiry
	disks   []*sampledDisk
}

type sampledDisk struct {
	path     string
	guarded  *diskspace.Dir
	kept     func(dir string) int64
	sampling atomic.Bool

	mu    sync.Mutex
	trend diskspace.Trend
}

// NewSampler returns the Sampler of a broker that began to serve at started. kept returns what the
// logs of deleted topics and the recopies take of a directory's volume.
func NewSampler(started time.Time, space *diskspace.Guard, kept func(dir string) int64, expired func() []commitlog.EarlyExpiry) *Sampler {
	s := &Sampler{started: started, space: space, expired: expired}
	for _, dir := range space.Dirs() {
		s.disks = append(s.disks, &sampledDisk{path: dir.Path(), guarded: dir, kept: kept})
	}
	return s
}

// Run samples the disks until ctx ends. It calls eachRound after it has started a round of samples.
func (s *Sampler) Run(ctx context.Context, eachRound func()) {
	tick := time.NewTicker(diskspace.TrendInterval)
	defer tick.Stop()
	for {
		for _, d := range s.disks {
			// Each disk is sampled on its own goroutine, one sample at a time. So a stalled disk
			// blocks only one goroutine, and a shutdown does not wait for that goroutine.
			if d.sampling.CompareAndSwap(false, true) {
				go d.sample(s.space.Appended())
			}
		}
		eachRound()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (d *sampledDisk) sample(appended int64) {
	defer d.sampling.Store(false)
	if total, usable, err := vfs.OS.Space(d.path); err == nil && total > 0 {
		kept := d.kept(d.path)
		d.mu.Lock()
		d.trend.Add(time.Now(), diskspace.Usage{
			Total: total, Usable: usable, Headroom: usable - d.guarded.Margin(), Appended: appended, Kept: kept, Refilled: d.guarded.Refilled(),
		})
		d.mu.Unlock()
	}
	disk, _ := d.report(time.Now())
	d.guarded.SetFilling(disk.Filling == extension.FillCritical)
}

func (d *sampledDisk) report(now time.Time) (extension.Disk, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	disk, known := d.trend.Disk(now, d.path)
	if known && d.guarded.Refuses(diskspace.Records) { // it resumes only well above its limit
		disk.Headroom, disk.Filling = 0, ""
	}
	return disk, known
}

// Report describes the process. It omits disks without a recent sample.
func (s *Sampler) Report(version string) *extension.Process {
	now := time.Now()
	report := &extension.Process{Version: version, UptimeMs: now.Sub(s.started).Milliseconds(), TimeMs: now.UnixMilli()}
	report.EarlyExpiries = earlyExpiriesByDir(s.expired(), now)
	for _, d := range s.disks {
		if disk, known := d.report(now); known {
			report.Disks = append(report.Disks, disk)
		}
	}
	return report
}

// earlyExpiriesByDir sums up the early expiries of logs, which are sorted by directory.
func earlyExpiriesByDir(logs []commitlog.EarlyExpiry, now time.Time) (dirs []extension.EarlyExpiry) {
	for i, l := range logs {
		if i == 0 || l.Dir != logs[i-1].Dir {
			dirs = append(dirs, extension.EarlyExpiry{Path: l.Dir, Last: extension.Never})
		}
		dir := &dirs[len(dirs)-1]
		if dir.Count < extension.MaxEarlyExpiryPartitions {
			dir.Partitions = append(dir.Partitions, l.TP.String())
		}
		dir.Count++
		dir.Offsets += l.Offsets
		dir.Last = dir.Last.Newer(extension.Age(max(now.Sub(l.Last).Milliseconds(), 0)))
	}
	return dirs
}
