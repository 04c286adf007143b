package commitlog

import "sync"

// flusher flushes the rolled segments of one log directory, one log at a time, so that no append
// waits for an fsync. When it has none to flush, it lists the segments that another broker wrote.
type flusher struct {
	mu       sync.Mutex
	wake     sync.Cond
	waiting  map[*Log]struct{}
	order    []*Log
	unlisted []*Log
	stopped  bool
}

func (f *flusher) init() {
	f.wake.L = &f.mu
	f.waiting = map[*Log]struct{}{}
}

func (f *flusher) add(l *Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.waiting[l]; ok || f.stopped {
		return
	}
	f.waiting[l] = struct{}{}
	f.order = append(f.order, l)
	f.wake.Signal()
}

func (f *flusher) addUnlisted(l *Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unlisted = append(f.unlisted, l)
	f.wake.Signal()
}

// next dequeues a log, and blocks for one if wait is set. It returns nil if the queues are empty or
// the flusher is stopped.
func (f *flusher) next(wait bool) (_ *Log, unlisted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for wait && len(f.order)+len(f.unlisted) == 0 && !f.stopped {
		f.wake.Wait()
	}
	if f.stopped || len(f.order)+len(f.unlisted) == 0 {
		return nil, false
	}
	if len(f.order) == 0 {
		l := f.unlisted[0]
		f.unlisted = f.unlisted[1:]
		return l, true
	}
	l := f.order[0]
	f.order = f.order[1:]
	delete(f.waiting, l)
	return l, false
}

func (f *flusher) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopped = true
	f.wake.Broadcast()
}

// run is the body of the flusher's goroutine. It returns when the flusher is stopped.
func (f *flusher) run() { f.work(true) }

// work flushes the queued logs. It ignores errors: they have already taken the directory offline.
func (f *flusher) work(wait bool) {
	for l, unlisted := f.next(wait); l != nil; l, unlisted = f.next(wait) {
		_ = l.flushSealed()
		l.parent.rolledSegmentFlushed.Store(true)
		if !unlisted {
			_ = l.listSegments()
		} else if more, _ := l.surveySegments(surveyStep(l.Segments())); more {
			f.addUnlisted(l)
		}
	}
}

// surveyStep returns how many unlisted segments are read before the next flush. Each step walks the
// whole log, so the number of steps is limited.
func surveyStep(segments int) int {
	const leastSegments, mostSteps = 16, 64
	return max(leastSegments, segments/mostSteps)
}

func (m *Manager) flushSoon(l *Log) {
	for _, d := range m.dirs {
		if d.instance.Load() == l.parent {
			d.flusher.add(l)
		}
	}
}
