package netserver

import (
	"runtime"
	"syscall"
	"time"

	"barnabas/internal/base/memory"
)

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

// watchShortages samples the kinds of memory that have waiters.
func (s *Server) watchShortages(now time.Time, cpu *cpuMeter) {
	waiting := map[memory.Kind]memory.Reading{}
	for _, kind := range memory.ClientFacing {
		if r := s.ReadMemory(kind); r.Waiting > 0 {
			waiting[kind] = r
		}
	}
	if len(waiting) == 0 {
		return
	}
	share := cpu.share(now)
	for kind, r := range waiting {
		s.shortages.Observe(now, kind, r, share)
	}
}
