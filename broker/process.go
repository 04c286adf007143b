package broker

import (
	"sync"
	"sync/atomic"
	"time"

	"barnabas/broker/internal/diskfill"
	"barnabas/broker/vfs"
	"barnabas/internal/engine/accounting"
	"barnabas/internal/extension"
)

// process holds the version, start time and disk usage that the broker reports to tools.
type process struct {
	version string
	started time.Time
	disks   []*sampledDisk
}

type sampledDisk struct {
	path     string
	sampling atomic.Bool

	mu    sync.Mutex
	trend diskfill.Trend
}

// SetVersion sets the release that the broker reports to tools. Call it before Serve.
func (b *Broker) SetVersion(version string) { b.process.version = version }

// newAccounting records the broker's start time, and returns the table of per-client statistics.
func (b *Broker) newAccounting() *accounting.Table {
	b.process.started = time.Now()
	for _, d := range b.logs.Dirs() {
		b.process.disks = append(b.process.disks, &sampledDisk{path: d.Path})
	}
	return accounting.New(b.process.started, accounting.DefaultBudget, func(topic string) bool { return b.cluster.Load().Topic(topic) != nil })
}

// runSampling samples the disks and maintains the table of clients until the broker stops.
func (b *Broker) runSampling() {
	tick := time.NewTicker(diskfill.Interval)
	defer tick.Stop()
	for {
		for _, d := range b.process.disks {
			// Each disk is sampled on its own goroutine, one sample at a time. So a stalled disk
			// blocks only one goroutine, and Stop does not wait for that goroutine.
			if d.sampling.CompareAndSwap(false, true) {
				go d.sample()
			}
		}
		b.dispatcher.TidyClients()
		select {
		case <-tick.C:
		case <-b.ctx.Done():
			return
		}
	}
}

func (d *sampledDisk) sample() {
	defer d.sampling.Store(false)
	if total, usable, err := vfs.OS.Space(d.path); err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.trend.Add(time.Now(), total, usable)
	}
}

// livenessWithProcess returns livenessView with this process's details added. It is the response to
// a tool's liveness query.
func (b *Broker) livenessWithProcess() *extension.Liveness {
	view, now := b.livenessView(), time.Now()
	view.Process = &extension.Process{Version: b.process.version, UptimeMs: now.Sub(b.process.started).Milliseconds()}
	for _, d := range b.process.disks {
		d.mu.Lock()
		if disk, known := d.trend.Disk(now, d.path); known {
			view.Process.Disks = append(view.Process.Disks, disk)
		}
		d.mu.Unlock()
	}
	return view
}
