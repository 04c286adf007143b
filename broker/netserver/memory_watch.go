package netserver

import (
	"runtime"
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
}

func (w *memoryWatch) tick(now time.Time) {
	s := w.server
	s.queues.Review()
	readings := make([]memory.Reading, len(memory.ClientFacing))
	waiting := 0
	for i, kind := range memory.ClientFacing {
		readings[i] = s.ReadMemory(kind)
		waiting += readings[i].Waiting
	}
	// A connection that waits for memory is not read, so its receive buffer may fill.
	w.reportSockets(s.queues.Estimate(waiting, int(s.largeWrites.Load())))
	if waiting == 0 {
		return
	}
	share := w.cpu.share(now)
	for i, kind := range memory.ClientFacing {
		s.shortages.Observe(now, kind, readings[i], share)
	}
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
