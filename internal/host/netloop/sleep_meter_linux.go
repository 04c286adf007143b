package netloop

import (
	"time"

	"golang.org/x/sys/unix"
)

const (
	// sliceLasts is how long a loop is busy between two looks at its thread's usage. A look for each
	// pass would cost 4 % of the CPU time.
	sliceLasts = time.Millisecond
	// leastWait is the shortest time between two passes in which the thread may have slept.
	leastWait = 10 * time.Microsecond
)

// sleepMeter finds out whether a loop's thread has slept inside its passes, as it does on a slow disk.
// The duration of a pass does not show that, since a saturated machine also makes the thread wait for a
// core. The meter looks at slices of busy time. A slice may be part of a pass, or span many.
type sleepMeter struct {
	started time.Time
	at      time.Duration // since started, when the last step ended or the pass began
	slice   busySlice
}

type busySlice struct {
	before threadUsage
	busy   time.Duration
	waits  int64 // for events; the thread's sleeps there are no stalls
}

type threadUsage struct {
	cpu               time.Duration
	sleeps, preempted int64
}

func readThreadUsage() threadUsage {
	// Neither call can fail with these arguments.
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_THREAD, &usage)
	var cpu unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &cpu)
	return threadUsage{cpu: time.Duration(cpu.Nano()), sleeps: int64(usage.Nvcsw), preempted: int64(usage.Nivcsw)}
}

func newSleepMeter() *sleepMeter {
	return &sleepMeter{started: time.Now(), slice: busySlice{before: readThreadUsage()}}
}

// advance returns the time since its last call.
func (m *sleepMeter) advance() time.Duration {
	last := m.at
	m.at = time.Since(m.started)
	return m.at - last
}

func (m *sleepMeter) beginPass() {
	waited := m.advance()
	if waited >= leastWait {
		m.slice.waits++
	}
}

func (m *sleepMeter) endStep() { m.slice.busy += m.advance() }

func (m *sleepMeter) sliceIsFull() bool { return m.slice.busy >= sliceLasts }

// endSlice returns how long the slice has lasted, and for how long it is known to have slept.
func (m *sleepMeter) endSlice() (busy, slept time.Duration) {
	ended, usage := m.slice, readThreadUsage()
	m.slice = busySlice{before: usage}
	return ended.busy, ended.slept(usage)
}

// slept returns 0 if the thread was also preempted, since the two waits cannot be told apart.
// That includes a goroutine that has moved to another thread, whose counts are unrelated. A sleep that
// is short beside the slice's work does not count either: busy loops wait for each other's locks.
func (s busySlice) slept(after threadUsage) time.Duration {
	worked := after.cpu - s.before.cpu
	idle := s.busy - worked
	if after.sleeps-s.before.sleeps <= s.waits || after.preempted != s.before.preempted || idle < 2*worked || worked < 0 {
		return 0
	}
	return idle
}
