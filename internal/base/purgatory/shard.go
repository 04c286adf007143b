package purgatory

import (
	"container/heap"
	"sync"
	"time"
)

// shard holds the deadlines of some waiting requests, and runs the goroutine that expires them.
type shard struct {
	mu     sync.Mutex
	heap   deadlines
	closed bool
	// nextWake is when the expiry goroutine wakes next. If it is zero, the goroutine has no
	// deadline to wait for.
	nextWake time.Time
	timer    *time.Timer // wakes the goroutine; it is reset under mu

	stopped chan struct{}
}

func newShard() *shard {
	s := &shard{timer: time.NewTimer(time.Hour), stopped: make(chan struct{})}
	go s.expire()
	return s
}

// cancel removes w's deadline, if it has one.
func (s *shard) cancel(w *Wait) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.heapAt >= 0 {
		heap.Remove(&s.heap, w.heapAt)
	}
}

// schedule adds w's deadline to the heap. It returns false if the purgatory is closed.
func (s *shard) schedule(w *Wait) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	heap.Push(&s.heap, w)
	if s.nextWake.IsZero() || w.deadline.Before(s.nextWake) {
		s.wakeAtLocked(w.deadline)
	}
	return true
}

func (s *shard) wakeAtLocked(at time.Time) {
	s.nextWake = at
	s.timer.Reset(time.Until(at))
}

// close stops the goroutine, and returns the requests that have not expired, earliest first.
func (s *shard) close() (waiting []*Wait) {
	s.mu.Lock()
	s.closed = true
	for len(s.heap) > 0 {
		waiting = append(waiting, heap.Pop(&s.heap).(*Wait))
	}
	s.timer.Reset(0)
	s.mu.Unlock()
	<-s.stopped
	return waiting
}

// expire runs on the shard's goroutine. It sleeps until the earliest deadline, and completes
// the requests that have expired.
func (s *shard) expire() {
	defer close(s.stopped)
	var due []*Wait
	for closed := false; !closed; {
		<-s.timer.C
		due, closed = s.popExpired(due[:0], time.Now())
		for i, w := range due {
			if !w.extend() {
				w.expire()
			}
			due[i] = nil
		}
	}
}

// maxExpiredPerPass bounds how many expired requests are taken out in one go.
const maxExpiredPerPass = 1024

// popExpired removes the requests that have expired at now, and sets the timer to the next
// deadline.
func (s *shard) popExpired(due []*Wait, now time.Time) (_ []*Wait, closed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.heap) > 0 && len(due) < maxExpiredPerPass && !s.heap[0].deadline.After(now) {
		due = append(due, heap.Pop(&s.heap).(*Wait))
	}
	if len(s.heap) == 0 {
		s.nextWake = time.Time{}
	} else {
		s.wakeAtLocked(s.heap[0].deadline)
	}
	return due, s.closed
}

// deadlines is a heap of waits by deadline.
type deadlines []*Wait

func (d deadlines) Len() int           { return len(d) }
func (d deadlines) Less(i, j int) bool { return d[i].deadline.Before(d[j].deadline) }
func (d deadlines) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].heapAt, d[j].heapAt = i, j
}
func (d *deadlines) Push(x any) {
	w := x.(*Wait)
	w.heapAt = len(*d)
	*d = append(*d, w)
}
func (d *deadlines) Pop() any {
	old := *d
	w := old[len(old)-1]
	old[len(old)-1] = nil
	*d = old[:len(old)-1]
	w.heapAt = -1
	return w
}
