package netserver

import (
	"runtime"
	"runtime/metrics"
	"syscall"
	"time"

	"barnabas/internal/base/memlimit"
	"barnabas/internal/base/memory"
)

// memoryWatch looks at a server's memory once a second.
type memoryWatch struct {
	server  *Server
	cpu     cpuMeter
	sockets int64 // the bytes that memlimit knows of

	hasLent     bool
	collections uint64 // how many there had been at the last lending
}

func (w *memoryWatch) tick(now time.Time) {
	s := w.server
	s.queues.Review()
	if s.cfg.QueuedMayGrow {
		w.lendToRequests()
	}
	readings := make([]memory.Reading, len(memory.ClientFacing))
	waiting := 0
	for i, kind := range memory.ClientFacing {
		readings[i] = s.ReadMemory(kind)
		waiting += readings[i].Waiting
	}
	w.reportSockets(s.queues.Estimate(int(s.largeWrites.Load())))
	if waiting == 0 {
		return
	}
	share := w.cpu.share(now)
	for i, kind := range memory.ClientFacing {
		s.shortages.Observe(now, kind, readings[i], share)
	}
}

// lendToRequests acts once after each garbage collection, since only that measures the live heap.
func (w *memoryWatch) lendToRequests() {
	samples := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	collections, live, softLimit := samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()
	if w.hasLent && collections == w.collections {
		return
	}
	w.hasLent = true
	w.collections = collections
	w.server.memory.borrow(int64(softLimit), int64(live))
}

func (w *memoryWatch) reportSockets(bytes int64) {
	memlimit.AddSocketBytes(bytes - w.sockets)
	w.sockets = bytes
}

// cpuMeter measures the share of its cores that the process uses.
type cpuMeter struct {
	at   time.Time
	used time.Duration
}

// share covers the time since the last call. It is 1 where that is unknown, which reports no shortage.
func (m *cpuMeter) share(now time.Time) float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return 1
	}
	last := *m
	*m = cpuMeter{at: now, used: time.Duration(usage.Utime.Nano() + usage.Stime.Nano())}
	elapsed := now.Sub(last.at)
	if elapsed > 5*memoryCheckInterval {
		return 1
	}
	cores := min(runtime.GOMAXPROCS(0), runtime.NumCPU())
	return float64(m.used-last.used) / float64(elapsed) / float64(cores)
}
