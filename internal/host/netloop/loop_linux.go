package netloop

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	passSockets = 128
	// crowdedPass is the number of sockets from which their owners yield.
	crowdedPass = 8
	// yieldInterval is how often a loop passes through Go's scheduler. The runtime preempts a goroutine
	// that has not done so for 10 ms, and its monitor thread then polls at a high rate.
	yieldInterval = 7 * time.Millisecond
	// fewLoops is the number of loops up to which each calls anyRunnable after every pass. That takes a
	// lock of the scheduler, and more loops are too busy to wait for long.
	fewLoops = 4
)

// loop waits for ready sockets, and runs their owners in a pass. It outlives the goroutines that run it.
type loop struct {
	group *Group
	index int

	requests, busy atomic.Int64 // since the watcher last looked; busy is in ns

	// Only the goroutine that runs the loop uses these.
	crowded, currentYielded bool

	mu struct {
		sync.Mutex
		runner  uint64 // numbers the goroutines that run the loop; only the last one may go on
		pass    uint64
		ready   []readySocket
		next    int     // in ready
		current *Socket // whose owner runs
	}
}

type readySocket struct {
	socket *Socket
	why    reason
}

type reason int8

const (
	hasData    reason = iota
	hungUp            // or it has an error, or urgent data
	hasYielded        // see Socket.Yield
)

// run runs the loop until it is taken over, or retires.
func (l *loop) run(runner uint64) {
	var events [passSockets]unix.EpollEvent
	sleeps := newSleepMeter()
	var yielded time.Duration // by the clock of sleeps
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for {
		if !l.servePass(runner, sleeps) {
			return
		}
		if l.group.retires(l) {
			l.group.running.Done()
			return
		}
		if sleeps.at-yielded > yieldInterval || l.group.wanted.Load() <= fewLoops && anyRunnable(runnable) {
			runtime.Gosched()
			yielded = sleeps.at
		}
		n, _ := unix.EpollWait(l.group.epoll, events[:], -1) // only a signal makes it fail
		l.beginPass(events[:max(n, 0)])
	}
}

// anyRunnable reports whether a goroutine waits for a core. One that a pass has woken, such as a
// coordinator, is queued behind the loop, and another thread can take a millisecond to steal it.
func anyRunnable(sample []metrics.Sample) bool {
	metrics.Read(sample)
	return sample[0].Value.Uint64() > 0
}

func (l *loop) beginPass(events []unix.EpollEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.mu.ready)
	l.mu.ready, l.mu.next = l.group.appendReady(l.mu.ready[:0], events), 0
	l.mu.pass++
	l.crowded = len(l.mu.ready) >= crowdedPass
}

// servePass serves the rest of the pass. It returns false if the loop was taken over.
func (l *loop) servePass(runner uint64, sleeps *sleepMeter) bool {
	sleeps.beginPass()
	for {
		s, runs := l.nextSocket(runner)
		if s == nil {
			return runs
		}
		s.resume()
		sleeps.endStep()
		// After a takeover, the owner was free to wait.
		if sleeps.sliceIsFull() && l.isRunBy(runner) {
			l.report(sleeps.endSlice())
		}
	}
}

func (l *loop) isRunBy(runner uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.runner == runner
}

// report passes a slice of busy time on. If its sleep pauses the loops, the rest of the pass goes to goroutines.
func (l *loop) report(busy, slept time.Duration) {
	l.busy.Add(int64(busy))
	if slept > 0 {
		l.group.decide(func(p *policy) { p.blocked(time.Now(), slept) })
	}
}

// nextSocket returns the next socket whose owner the loop must run.
func (l *loop) nextSocket(runner uint64) (_ *Socket, runs bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.runner != runner {
		return nil, false
	}
	if l.currentYielded {
		l.mu.ready = append(l.mu.ready, readySocket{l.mu.current, hasYielded})
	}
	l.mu.current, l.currentYielded = nil, false
	for l.mu.next < len(l.mu.ready) {
		r := l.mu.ready[l.mu.next]
		l.mu.next++
		if r.socket.claim(l, r.why) {
			l.mu.current = r.socket
			return r.socket, true
		}
	}
	return nil, true
}

// takeOverFrom gives the loop to a new goroutine, if the present one still runs the owner of s, which has left.
func (l *loop) takeOverFrom(s *Socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.current == s && s.runsAlone() {
		l.mu.current, l.currentYielded = nil, false
		l.mu.runner++
		go l.run(l.mu.runner)
	}
}

// position is how far a loop has come.
type position struct {
	pass uint64
	step int
}

// progress returns the loop's position, and the socket whose owner runs, if any.
func (l *loop) progress() (_ position, current *Socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return position{l.mu.pass, l.mu.next}, l.mu.current
}
