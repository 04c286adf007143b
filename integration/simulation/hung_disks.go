package simulation

import (
	"iter"
	"runtime"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/base/topicref"
)

// Disk calls that hang. A Fetch whose read hangs runs the product's code as a coroutine, which is
// suspended inside the read while roles change and logs are truncated or deleted. A hung write
// would hold the log's lock, which the invariants need. So only its effect on controller requests
// is simulated: role changes end late (broker/partition/delayed.go).

// hungDisk is the state of one broker process.
type hungDisk struct {
	trap    bool          // the next Fetch that reads a segment hangs
	suspend func() error  // set while such a Fetch runs; it returns the result of the read
	abandon func()        // set while a read hangs
	writes  time.Duration // role changes hang until then
}

const maxHang = 4 * time.Second

// drawHang returns the length of a hang. With two clusters the end of the faults is not known yet.
func (s *Sim) drawHang() time.Duration {
	long := s.w.between(10*time.Millisecond, maxHang)
	if s.site == nil {
		return min(long, faultPhase-s.w.now)
	}
	return long
}

// addHangs adds the kinds of fault in this file to some runs.
func (s *Sim) addHangs() {
	for _, kind := range []faultKind{hangRead, hangRoleChanges} {
		if s.only.hangs && s.drawsEverything() && s.w.chance(0.6) {
			s.faults.kinds = append(s.faults.kinds, kind)
		}
	}
}

// hangRead makes a read hang: the next follower's, or that of a new consumer of old records.
func (s *Sim) hangRead(n *node) restriction {
	b := n.broker
	if !n.up || n.paused || b.failed || b.closed || b.epoch == 0 || len(b.everyPartition()) == 0 || b.hung.abandon != nil {
		return noTarget
	}
	b.hung.trap = true
	p := pick(s.w, b.everyPartition())
	if status := p.Status(); status.IsLeader && len(status.ISR) > 1 && s.w.chance(0.5) {
		return permitted
	}
	tp := p.TP()
	in := s.incarnation(tp)
	if a, exists := s.exists(in); exists && b.logOf(tp, a.ID) != nil {
		c := &consumer{s, map[incarnation]int64{in: b.logOf(tp, a.ID).LocalStartOffset()}}
		b.mayHang(func() { c.fetch(n, in) })
	}
	if b.hung.abandon == nil {
		return noTarget // the trap stays set
	}
	return permitted
}

type abandonedRead struct{}

// mayHang handles a Fetch request. If its read hangs, mayHang returns and the request goes on later.
// Some of those reads then fail, as after a disk's own timeout.
func (b *broker) mayHang(fetch func()) {
	h, s := &b.hung, b.n.s
	if !h.trap || s.faultsOver {
		fetch()
		return
	}
	var result error
	resume, abandon := iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if fault := recover(); fault != nil && fault != (abandonedRead{}) {
				panic(fault)
			}
		}()
		h.suspend = func() error {
			if !yield(struct{}{}) {
				panic(abandonedRead{})
			}
			return result
		}
		fetch()
	})
	_, hangs := resume()
	h.suspend = nil
	if !hangs {
		return
	}
	s.Done.HungReads++
	s.w.tracef("node %d: a read hangs", b.n.id)
	h.trap, h.abandon = false, abandon
	long := s.drawHang()
	s.tookEffectWhile(hangRead, func() bool { return h.abandon != nil })
	b.n.later(long, func() {
		if s.w.chance(0.3) {
			result = syscall.EIO
		}
		s.w.tracef("node %d: the hung read returns %v", b.n.id, result)
		h.abandon = nil
		resume()
		b.afterStep()
	})
}

// end discards the hung Fetch of a process that has died.
func (h *hungDisk) end() {
	if h.abandon != nil {
		h.abandon()
	}
	*h = hungDisk{}
}

// read lets a read hang, and returns its error.
func (h *hungDisk) read() error {
	suspend := h.suspend
	if suspend == nil || !readsWithoutLock() {
		return nil
	}
	h.suspend = nil
	return suspend()
}

// readsWithoutLock tells by the stack whether a read is for the Fetch request itself, and not for
// another request that it has woken or for an index that is loaded under its segment's lock. The
// only thread must not be suspended with a lock.
func readsWithoutLock() bool {
	buf := make([]byte, 16<<10)
	stack := string(buf[:runtime.Stack(buf, false)])
	return strings.Contains(stack, "readSegment(") && !strings.Contains(stack, "Locked(") && !strings.Contains(stack, "/purgatory.")
}

// hangRoleChanges delays the role changes of one partition number of every topic, or of all
// partitions.
func (s *Sim) hangRoleChanges(n *node) restriction {
	b := n.broker
	if !n.up || n.paused || b.failed || b.closed || b.logs == nil || s.w.now < b.hung.writes {
		return noTarget
	}
	only := s.w.rand.Int32N(3) - 1
	long := s.drawHang()
	s.w.tracef("node %d: role changes of partition number %d hang for %v", n.id, only, long)
	b.hung.writes = s.w.now + long
	s.tookEffectWhile(hangRoleChanges, func() bool { return s.w.now < b.hung.writes })
	b.replicas.HangRoleChanges(func(tp topicref.TopicPartition) bool {
		hangs := only < 0 || tp.Partition == only
		if hangs {
			s.Done.HungRoleChanges++
		}
		return hangs
	})
	n.later(long, func() {
		b.replicas.HangRoleChanges(func(topicref.TopicPartition) bool { return false })
		b.afterStep()
	})
	return permitted
}
