package netserver

import (
	"runtime/metrics"
	"syscall"
	"time"

	"barnabas/internal/host/limits"
	"barnabas/internal/host/memory"
)

// memoryWatch looks at a server's memory once a second.
type memoryWatch struct {
	server  *Server
	cpu     cpuMeter
	sockets int64 // the bytes that memlimit knows of

	hasMeasured bool
	spare       int64  // see requestMemory.spare
	collections uint64 // how many there had been when spare was measured
}

func (w *memoryWatch) tick(now time.Time) {
	s := w.server
	s.queues.Review()
	if s.cfg.QueuedMayGrow {
		w.measureSpare()
		s.memory.borrow(w.spare, s.stoppedBytes(now))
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
	share := w.cpu.share(now, limits.UsableCPUs())
	for i, kind := range memory.ClientFacing {
		s.shortages.Observe(now, kind, readings[i], share)
	}
}

// measureSpare acts once after each garbage collection, since only that measures the live heap.
func (w *memoryWatch) measureSpare() {
	samples := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	collections, live, softLimit := samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()
	if w.hasMeasured && collections == w.collections {
		return
	}
	w.hasMeasured = true
	w.collections = collections
	w.spare = w.server.memory.spare(int64(softLimit), int64(live))
}

// stoppedAfter is longer than a working sender pauses within a request.
const stoppedAfter = 500 * time.Millisecond

// stoppedBytes returns the shared memory that senders hold which have stopped within a request.
func (s *Server) stoppedBytes(now time.Time) (bytes int64) {
	if s.memory.shared.used.Load() < s.memory.ownShared()/2 {
		return 0 // they are in no request's way, which saves looking at each connection
	}
	for _, c := range s.openConns() {
		if c.in.stalledFor(stoppedAfter, now) {
			bytes += c.in.sharedBytes.Load()
		}
	}
	return bytes
}

func (w *memoryWatch) reportSockets(bytes int64) {
	limits.AddSocketBytes(bytes - w.sockets)
	w.sockets = bytes
}

// cpuMeter measures the share of its CPUs, or of its CPU quota, that the process uses.
type cpuMeter struct {
	at   time.Time
	used time.Duration
}

// share covers the time since the last call. It is 1 where that is unknown, which reports no shortage.
func (m *cpuMeter) share(now time.Time, cpus float64) float64 {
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
	return float64(m.used-last.used) / float64(elapsed) / cpus
}
