package commitlog

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Periodic tasks visit only the logs that changed since their last visit, or whose timer is due.
//
//   - Log.queueForAllTasks must be called after every change of something that a task reads. A task
//     dequeues a log before it reads it, so it either sees a change or finds the log queued again.
//   - A visit returns the time at which the task could have work in that log even without a change.
//     Returning too early a time is harmless.

type task uint8

const (
	highWatermarkTask task = iota
	recoveryPointTask
	startOffsetTask
	epochTask
	indexWriteTask
	flushTask
	resumeTask
	producerTask
	retentionTask
	cleanerTask
	taskCount
)

const allTasks = 1<<taskCount - 1

// Special results of a task's visit to a log: never sets no timer, and dueAtNextRun has the log
// visited again the next time that the task runs.
const (
	never              = millis.Never
	dueAtNextRun int64 = math.MinInt64
)

// taskQueues holds, for each periodic task, the logs of one log directory that the task has to
// visit. Its lock is last in the lock order.
type taskQueues struct {
	anyClosed atomic.Bool // a log was closed since dropClosed last ran

	mu    sync.Mutex
	tasks [taskCount]struct {
		changed  []*Log
		timers   map[*Log]int64 // when to visit each log even if it does not change, in ms
		earliest int64          // no timer is due before this time
	}
}

// queueForAllTasks queues the log for all periodic tasks.
func (l *Log) queueForAllTasks() {
	if l.queuedTasks.Load() != uint32(allTasks) {
		l.parent.taskQueues.add(l)
	}
}

func (c *taskQueues) add(l *Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	listed := l.queuedTasks.Swap(uint32(allTasks))
	for t := range taskCount {
		if listed&(1<<t) == 0 {
			c.tasks[t].changed = append(c.tasks[t].changed, l)
		}
	}
}

// startTasks is called when the manager registers a log. Until then the log counts as already
// queued, so that no task visits it.
func (l *Log) startTasks() {
	l.quarantine.Register()
	l.queuedTasks.Store(0)
	l.queueForAllTasks()
}

// dequeue removes and returns the logs that task t has to visit: those that changed, and those
// whose timer is due.
func (c *taskQueues) dequeue(t task, nowMs int64) []*Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &c.tasks[t]
	logs := w.changed
	w.changed = nil
	for _, l := range logs {
		l.queuedTasks.And(^uint32(1 << t))
		delete(w.timers, l)
	}
	if w.earliest <= nowMs {
		w.earliest = never
		for l, due := range w.timers {
			if due <= nowMs {
				logs = append(logs, l)
				delete(w.timers, l)
			} else {
				w.earliest = min(w.earliest, due)
			}
		}
	}
	if len(w.timers) == 0 {
		w.timers = nil // frees the memory: a Go map never shrinks
	}
	return logs
}

// dropClosed removes closed logs from all task queues, so that they can be garbage collected. Some
// tasks never run and never drain their queue, such as the cleaner's when it is disabled.
func (c *taskQueues) dropClosed() {
	if !c.anyClosed.Swap(false) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for t := range c.tasks {
		w := &c.tasks[t]
		// The removed logs keep their bit in queuedTasks, so they are not queued again.
		w.changed = slices.DeleteFunc(w.changed, func(l *Log) bool { return l.closed.Load() })
		maps.DeleteFunc(w.timers, func(l *Log, _ int64) bool { return l.closed.Load() })
	}
}

func compareLogs(a, b *Log) int { return a.tp.Compare(b.tp) }

func (c *taskQueues) setTimer(t task, l *Log, dueMs int64) {
	if dueMs == never {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &c.tasks[t]
	if w.timers == nil {
		w.timers = map[*Log]int64{}
	}
	w.timers[l], w.earliest = dueMs, min(w.earliest, dueMs)
}

// runTask visits the logs that may have work for a task.
func (s dirSet) runTask(t task, nowMs int64, visit func(*Log) (dueMs int64)) {
	for _, d := range s.dirs {
		instance := d.instance.Load()
		logs := instance.taskQueues.dequeue(t, nowMs)
		slices.SortFunc(logs, compareLogs) // a fixed order keeps simulations deterministic
		for _, l := range logs {
			if l.Err() == nil {
				instance.taskQueues.setTimer(t, l, visit(l))
			}
		}
	}
}

// setSegments replaces the list. The spare capacity of a part of an earlier list is dropped, since
// readers of that list still use it.
func (l *Log) setSegments(list []*segment.Segment) { l.storeSegments(slices.Clip(list)) }

// addSegmentLocked appends to the list without copying it. Readers use only the length that they loaded.
func (l *Log) addSegmentLocked(s *segment.Segment) { l.storeSegments(append(*l.segments.Load(), s)) }

func (l *Log) storeSegments(list []*segment.Segment) {
	l.segments.Store(&list)
	l.files.Aborted.Forget()
	l.queueForAllTasks()
}
