package controller

import "time"

// This file limits how long an election waits for replicas that are offline; comparison.go says which
// elections may stop waiting. The wait begins anew with each controller, and whenever too few
// replicas were online in between.

// startOrStopWait is called for each deferred election.
func (c *Core) startOrStopWait(state *logCheck, v electionResult) {
	switch {
	case len(v.pending) > 0: // decided when the reports are in
	case !v.mayStopWaiting || c.cfg.ElectionWait <= 0:
		state.waitEnds = time.Time{}
	case state.waitEnds.IsZero():
		state.waitEnds = c.now.Add(c.cfg.ElectionWait)
		if !c.cluster.waitTimerRunning { // else it fires earlier, since all waits are equally long
			c.setWaitTimer(state.waitEnds)
		}
	}
}

func (c *Core) setWaitTimer(at time.Time) {
	c.cluster.waitTimerRunning = true
	c.emit(SetTimer{ID: timerElectionWait, After: at.Sub(c.now)})
}

func (v *logCheck) hasWaited(now time.Time) bool {
	return !v.waitEnds.IsZero() && !now.Before(v.waitEnds)
}

// endWaits holds the elections that have waited long enough, and sets the timer for the next.
func (c *Core) endWaits() error {
	c.cluster.waitTimerRunning = false
	var next time.Time
	due := c.cluster.partitionsWhere(func(_ TopicPartition, _ *topic, p *partition) bool {
		v := p.logCheck
		if v != nil && v.waitEnds.After(c.now) && (next.IsZero() || v.waitEnds.Before(next)) {
			next = v.waitEnds
		}
		return v != nil && v.hasWaited(c.now)
	})
	if !next.IsZero() {
		c.setWaitTimer(next)
	}
	return c.resumeElections(due, nil)
}
