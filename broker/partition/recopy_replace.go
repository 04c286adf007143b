package partition

// Complete copies replace their logs in rounds. A round has three steps, and writes each checkpoint of the
// log directory once. Only the renames lock a replica, and only that replica.

import (
	"slices"
	"sync"
	"time"

	"barnabas/broker/partition/recopyplan"
)

const (
	// replaceWorkers is how many copies of a log directory are synced or renamed at once. It leaves half of
	// the default num.io.threads to the syncs that producers wait for.
	replaceWorkers = 4
	// A round takes an eighth of the replicas, so that its first copies need not wait for all others. The
	// bytes of the checkpoints then still grow only as the number of replicas does.
	roundsForAll  = 8
	smallestRound = 64
)

// replaceUntil runs rounds until done is closed.
func (c *recopier) replaceUntil(done <-chan struct{}) {
	tick := time.NewTicker(recopyInterval)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return
		case <-tick.C:
		}
		c.prepareComplete()
		c.replacePrepared()
		c.resumeReplaced()
	}
}

func (c *recopier) inPhase(phase recopyplan.Phase) []*recopy {
	return slices.DeleteFunc(c.active(), func(r *recopy) bool {
		s, _ := r.current()
		return s.Phase != phase
	})
}

// nextRound returns the complete copies that go next, the urgent ones first.
func (c *recopier) nextRound() []*recopy {
	var urgent, others []*recopy
	for _, r := range c.inPhase(recopyplan.Complete) {
		if r.planningState().Urgent {
			urgent = append(urgent, r)
		} else {
			others = append(others, r)
		}
	}
	c.m.mu.RLock()
	limit := max(smallestRound, len(c.m.mu.partitions)/roundsForAll)
	c.m.mu.RUnlock()
	round := append(urgent, others...)
	return round[:min(limit, len(round))]
}

// prepareComplete makes complete copies durable, and then the cleaner's checkpoint true for them.
func (c *recopier) prepareComplete() (worked bool) {
	round := c.nextRound()
	if len(round) == 0 {
		return false
	}
	c.forEach(round, func(r *recopy) {
		_, next := r.current()
		if next == nil {
			return // the recopy has ended
		}
		if err := next.Sync(); err != nil {
			r.whileLocked(func() { r.fail(err) })
		}
	})
	if c.m.isClosed() || c.m.logs.PrepareReplacements(c.dir) != nil {
		return false // after an error the log directory is offline, which ends its recopies
	}
	for _, r := range round {
		r.update(func(s *recopyplan.Recopy) {
			if s.Phase == recopyplan.Complete && r.next != nil {
				s.Phase = recopyplan.Prepared
			}
		})
	}
	return true
}

func (c *recopier) replacePrepared() (worked bool) {
	round := c.inPhase(recopyplan.Prepared)
	c.forEach(round, func(r *recopy) { r.whileLocked(r.replace) })
	return len(round) > 0
}

// replace makes the copy the replica's log. The caller holds io for writing.
func (r *recopy) replace() {
	p := r.p
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	p.role.Lock() // readers would find the old log closed
	defer p.role.Unlock()
	_, next := r.current()
	replaced, err := next.Replace()
	if !replaced {
		r.fail(err)
		return
	}
	// An error after the renames has taken the log directory offline.
	p.role.log = next.Log()
	p.role.logEnd.Set(p.role.log.EndOffset())
	p.reportChange()
	r.update(func(s *recopyplan.Recopy) { s.Phase, r.next = recopyplan.Replaced, nil })
	r.logger().Infof("Replaced the log with its new copy, which ends at offset %d", p.role.log.EndOffset())
}

// resumeReplaced writes the checkpoints for the replaced logs, and then lets their replicas fetch.
func (c *recopier) resumeReplaced() (worked bool) {
	round := c.inPhase(recopyplan.Replaced)
	if len(round) == 0 || c.m.logs.CheckpointReplacements(c.dir) != nil {
		return false
	}
	for _, r := range round {
		r.p.recopy.CompareAndSwap(r, nil)
	}
	return true
}

// forEach calls do for the recopies of a round, until the Manager is closed.
func (c *recopier) forEach(round []*recopy, do func(*recopy)) {
	var workers sync.WaitGroup
	defer workers.Wait()
	busy := make(chan struct{}, replaceWorkers)
	for _, r := range round {
		switch {
		case c.m.isClosed():
			return
		case c.m.driven != nil:
			do(r)
		default:
			busy <- struct{}{}
			workers.Go(func() {
				do(r)
				<-busy
			})
		}
	}
}
