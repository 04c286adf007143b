package simulation

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// world is virtual time: a queue of events, ordered by time and then by when they were scheduled.
// It is the only source of ordering and randomness, so a seed replays exactly.
type world struct {
	now            time.Duration
	rand           *rand.Rand
	events         eventQueue
	scheduledCount uint64
	steps          int
	trace          *strings.Builder // nil unless the run is traced
	// digest is a hash of all trace lines, so that two runs can be compared without their traces.
	digest  uint64
	digests bool // compute the digest, which costs formatting every line
	// site is the letter of the cluster whose event runs, for the trace. It is 0 with one cluster.
	site byte
}

type event struct {
	at    time.Duration
	order uint64
	do    func()
	site  byte
}

func (h *event) before(o *event) bool {
	return h.at < o.at || h.at == o.at && h.order < o.order
}

// eventQueue is a binary heap. container/heap would allocate twice for each step.
type eventQueue []event

func (a *eventQueue) push(h event) {
	q := append(*a, h)
	i := len(q) - 1
	for ; i > 0 && h.before(&q[(i-1)/2]); i = (i - 1) / 2 {
		q[i] = q[(i-1)/2]
	}
	q[i], *a = h, q
}

func (a *eventQueue) pop() event {
	q := *a
	n := len(q) - 1
	first, last := q[0], q[n]
	i := 0
	for child := 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && q[child+1].before(&q[child]) {
			child++
		}
		if last.before(&q[child]) {
			break
		}
		q[i] = q[child]
	}
	q[i] = last
	q[n], *a = event{}, q[:n]
	return first
}

func newWorld(seed uint64) *world {
	return &world{rand: rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15))}
}

// schedule schedules do after a delay.
func (w *world) schedule(after time.Duration, do func()) {
	w.scheduledCount++
	w.events.push(event{w.now + after, w.scheduledCount, do, w.site})
}

// runUntil runs the events up to the time end, and calls the function look after each event.
func (w *world) runUntil(end time.Duration, look func() error) error {
	for len(w.events) > 0 && w.events[0].at <= end {
		next := w.events.pop()
		w.now, w.site = next.at, next.site
		w.steps++
		next.do()
		if err := look(); err != nil {
			return err
		}
	}
	w.now = end
	return nil
}

func (w *world) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rand.Int64N(int64(high-low)+1))
}

func (w *world) chance(p float64) bool { return w.rand.Float64() < p }

func pick[T any](w *world, from []T) T { return from[w.rand.IntN(len(from))] }

// tracef adds a line to the digest and the trace, if they are enabled.
func (w *world) tracef(format string, args ...any) {
	if w.trace == nil && !w.digests {
		return
	}
	line := fmt.Sprintf(format, args...)
	const prime = 1099511628211
	for _, b := range []byte(line) {
		w.digest = (w.digest ^ uint64(b)) * prime
	}
	w.digest = (w.digest ^ uint64(w.now)) * prime
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%s%s\n", w.linePrefix(), line)
	}
}

func (w *world) linePrefix() string {
	if w.site != 0 {
		return fmt.Sprintf("%9.3fs  %c ", w.now.Seconds(), w.site)
	}
	return fmt.Sprintf("%9.3fs  ", w.now.Seconds())
}
