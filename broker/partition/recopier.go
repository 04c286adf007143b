package partition

// The recopier of a log directory does the file work of its recopies. This file is the shell of package
// recopyplan, and recopy_replace.go lets complete copies take over.

import (
	"slices"
	"sync"
	"time"

	"barnabas/broker/partition/recopyplan"
	"barnabas/internal/base/wait"
)

const (
	// recopyInterval is the time between two plans, and between two rounds of replacements. The copies
	// that become complete meanwhile share their checkpoints.
	recopyInterval = 125 * time.Millisecond
	// copyCheckInterval is how often the directories of the copies are looked for.
	copyCheckInterval = time.Second
)

// recopier has the recopies of one log directory. It has two goroutines while there are any: one plans, and
// one replaces logs. So a long sync does not keep copies from giving way on a disk that fills.
type recopier struct {
	m      *Manager
	dir    string
	wakeup chan struct{}

	freed, checked time.Time // used only by plan

	mu       sync.Mutex
	recopies []*recopy // in the order of their creation; some may have ended
	running  bool
}

// recopiers has the recopier of each log directory that has had a recopy.
type recopiers struct {
	mu      sync.Mutex
	byDir   map[string]*recopier
	running sync.WaitGroup
}

func (m *Manager) recopierOf(dir string) *recopier {
	all := &m.recopiers
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byDir == nil {
		all.byDir = map[string]*recopier{}
	}
	if all.byDir[dir] == nil {
		all.byDir[dir] = &recopier{m: m, dir: dir, wakeup: make(chan struct{}, 1)}
	}
	return all.byDir[dir]
}

func (c *recopier) add(r *recopy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recopies = append(c.recopies, r)
	if !c.running && c.m.driven == nil {
		c.running = true
		c.m.recopiers.running.Go(c.run)
	}
}

func (c *recopier) wake() { wait.Signal(c.wakeup) }

// active returns the recopies that have not ended.
func (c *recopier) active() []*recopy {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recopies = slices.DeleteFunc(c.recopies, (*recopy).hasEnded)
	return slices.Clone(c.recopies)
}

func (r *recopy) hasEnded() bool { return r.p.recopy.Load() != r }

// run plans until no recopy is left, or the Manager is closed.
func (c *recopier) run() {
	for {
		done := make(chan struct{})
		var replacing sync.WaitGroup
		replacing.Go(func() { c.replaceUntil(done) })
		c.planWhileNeeded()
		close(done)
		replacing.Wait()
		if c.m.isClosed() {
			for _, r := range c.active() {
				r.whileLocked(r.p.endRecopy)
			}
			return
		}
		if c.retire() {
			return
		}
	}
}

// retire reports whether the goroutine may end. The next recopy then starts another.
func (c *recopier) retire() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = len(c.recopies) > 0
	return !c.running
}

// planWhileNeeded goes on until the leftovers are gone too, since the disk may come to need their space.
func (c *recopier) planWhileNeeded() {
	tick := time.NewTicker(recopyInterval)
	defer tick.Stop()
	for len(c.active()) > 0 || c.m.logs.RecopyLeftovers(c.dir) > 0 {
		select {
		case <-c.m.stop:
			return
		case <-tick.C:
		case <-c.wakeup:
		}
		c.plan()
	}
}

func (m *Manager) isClosed() bool {
	select {
	case <-m.stop:
		return true
	default:
		return false
	}
}

// whileLocked calls do with io held for writing, unless the recopy has ended.
func (r *recopy) whileLocked(do func()) {
	r.p.io.Lock()
	defer r.p.io.Unlock()
	if !r.hasEnded() {
		do()
	}
}

// plan decides about the disk space, and carries that out. It reports whether anything has changed.
func (c *recopier) plan() (changed bool) {
	now, recopies := c.m.cfg.Now(), c.active()
	if len(recopies) == 0 && c.m.logs.RecopyLeftovers(c.dir) == 0 {
		return false
	}
	if now.Sub(c.checked).Abs() >= copyCheckInterval {
		c.checked = now
		restartRemoved(recopies)
	}
	states := make([]recopyplan.Recopy, len(recopies))
	for i, r := range recopies {
		states[i] = r.planningState()
	}
	disk := c.measure()
	plan := recopyplan.Decide(now, disk, states)
	if plan.RemoveLeftovers {
		c.m.logs.RemoveRecopyLeftovers(c.dir)
		c.freed, changed = now, true
		disk = c.measure()
		plan = recopyplan.Decide(now, disk, states)
	}
	for _, step := range plan.Steps {
		r := recopies[step.Index]
		r.whileLocked(func() {
			if s, _ := r.current(); s.Phase == states[step.Index].Phase { // the fetcher may have completed the copy
				r.perform(step.Action, now, disk)
			}
		})
	}
	if len(plan.Steps) > 0 {
		c.wake() // a deleted copy is to be removed at once
	}
	return changed || len(plan.Steps) > 0
}

// measure counts the leftovers first. In the other order, one that is removed meanwhile would count neither
// as a leftover nor as free space.
func (c *recopier) measure() recopyplan.Disk {
	disk := recopyplan.Disk{Leftovers: c.m.logs.RecopyLeftovers(c.dir), Freed: c.freed}
	disk.Spare = c.m.cfg.Space.Spare(c.dir)
	disk.Full = c.m.cfg.Space.Full(c.dir)
	return disk
}

// restartRemoved restarts the recopies whose directory has gone.
func restartRemoved(recopies []*recopy) {
	for _, r := range recopies {
		s, next := r.current()
		if s.Phase != recopyplan.Copying {
			continue
		}
		if err := next.Check(); err != nil {
			r.whileLocked(func() {
				if s, same := r.current(); same == next && s.Phase == recopyplan.Copying {
					r.fail(err)
				}
			})
		}
	}
}

// planningState returns the recopy's state with its urgency. The controller tells a follower of later ISR
// changes only through the metadata.
func (r *recopy) planningState() recopyplan.Recopy {
	r.mu.Lock()
	s, isr, factor := r.state, r.isr, r.factor
	r.mu.Unlock()
	cfg := &r.p.m.cfg
	if cfg.ISRInMetadata != nil {
		if known := cfg.ISRInMetadata(r.p.tp); len(known) > 0 {
			isr = known
		}
	}
	s.Urgent = len(isr) < min(int(r.old.Config().MinInsync), factor) || slices.Contains(isr, cfg.BrokerID)
	return s
}

// perform carries out a step of a plan. The caller holds io for writing.
func (r *recopy) perform(action recopyplan.Action, now time.Time, disk recopyplan.Disk) {
	switch action {
	case recopyplan.Begin:
		r.createCopy(now)
	case recopyplan.Resume:
		r.update(func(s *recopyplan.Recopy) { s.Refused = 0 })
	case recopyplan.Block, recopyplan.Unblock:
		r.update(func(s *recopyplan.Recopy) { s.Blocked = action == recopyplan.Block })
	case recopyplan.Yield:
		r.logger().Info("Deleting the unfinished new copy of the log until other copies are complete: the disk has no space for all")
		r.discard((*recopyplan.Recopy).Yield)
	case recopyplan.Abandon:
		r.discard(func(s *recopyplan.Recopy) { s.Abandon(now, disk.Spare) })
		r.logger().Warnf("Deleting the unfinished new copy of the log, so the replica stays outside the ISR: %s", r.describe().Detail)
	case recopyplan.GiveUp:
		r.giveUpOldLog(now)
	}
}

func (r *recopy) createCopy(now time.Time) {
	next, err := r.p.m.logs.BeginRecopy(r.old, r.start)
	if err != nil {
		r.fail(err)
		return
	}
	oldBytes := r.old.Size()
	r.update(func(s *recopyplan.Recopy) {
		s.Begin(now)
		s.OldBytes, r.next, r.failure = oldBytes, next, nil
	})
}

// giveUpOldLog deletes the copy and empties the log, so that the replica fetches as a new one does.
func (r *recopy) giveUpOldLog(now time.Time) {
	if s, _ := r.current(); s.Leader != recopyplan.Intact {
		return // a new leader epoch has begun since the plan
	}
	r.logger().Warn("Deleting the old log before its new copy is complete: the disk has no space for both")
	p := r.p
	p.role.truncating.Lock()
	err := r.old.TruncateFullyAndStartAt(r.start, None)
	p.role.truncating.Unlock()
	if err != nil {
		r.fail(err)
		return
	}
	p.role.logEnd.Set(r.old.EndOffset())
	p.reportChange()
	r.discard(func(s *recopyplan.Recopy) { s.GiveUp(now) })
	p.m.logs.RemoveRecopyLeftovers(r.old.ParentDir())
}
