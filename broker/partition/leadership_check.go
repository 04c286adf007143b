package partition

import "time"

// Follower fetches prove to a leader that it still leads, and show what the next leader would have.
// A clean election chooses from the ISR, so these checks use the maximal ISR, as the high watermark
// does.

// fetchedSince reports whether all other ISR members have fetched after since. A follower of
// another leader would not fetch here, so there was no other leader at that time. It is true for
// the only ISR member, since no other replica can be elected.
func (c *core) fetchedSince(since time.Time) bool {
	if c.role != roleLeader || c.hasUnassignedMember() {
		return false
	}
	for i := range c.remotes {
		if r := &c.remotes[i]; c.inMaximalISR(r.id) && !r.lastFetchAt().After(since) {
			return false
		}
	}
	return true
}

// replicatedUpTo reports whether all ISR members have the log up to offset upTo, so that no clean
// election loses those records. It ignores min.insync.replicas, but not the flush policy.
func (c *core) replicatedUpTo(upTo int64) bool {
	if c.role != roleLeader || c.hasUnassignedMember() || c.wantsFlush(upTo) {
		return false
	}
	for i := range c.remotes {
		if r := &c.remotes[i]; c.inMaximalISR(r.id) && r.end.Offset < upTo {
			return false
		}
	}
	return true
}

// LedAfter reports whether follower fetches prove that this replica was still the leader after
// moment. See core.fetchedSince.
func (p *Partition) LedAfter(moment time.Time) bool {
	return p.queryCore(func(c *core) bool { return c.fetchedSince(moment) })
}

// Held reports whether this replica leads and its records up to offset upTo would survive any clean
// election: see core.replicatedUpTo.
func (p *Partition) Held(upTo int64) bool {
	defer p.reviewLimit()
	return p.queryCore(func(c *core) bool {
		if !c.replicatedUpTo(upTo) {
			return false
		}
		c.expose(upTo)
		return !c.isBeyondLimit(upTo)
	})
}

func (p *Partition) queryCore(query func(*core) bool) bool {
	p.role.RLock()
	defer p.role.RUnlock()
	if p.role.dead != nil {
		return false
	}
	p.state.Lock()
	defer p.state.Unlock()
	return query(&p.state.core)
}
