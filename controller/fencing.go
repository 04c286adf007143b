package controller

import (
	"errors"
	"slices"
	"time"

	"barnabas/internal/engine/liveness"
	"barnabas/zkstate"
)

// This file fences brokers that are registered but cannot do their work, for example because a disk
// has stalled: it moves leaderships off them and removes them from ISRs. Package liveness
// identifies such brokers. A fenced broker still counts as alive, so fencing never takes a
// partition offline.

const (
	// fencingInterval is how often partitions are checked while a broker is fenced or recovering.
	// New partitions and ISR changes can call for another election.
	fencingInterval = 500 * time.Millisecond
	// minISRCacheTime is how long a topic's min.insync.replicas is cached, to limit the ZooKeeper
	// reads while a broker stays fenced.
	minISRCacheTime = 10 * time.Second
	// A fenced broker gets its leaderships back after it has been healthy for a probation time,
	// which starts at CoreConfig.Probation. That time doubles whenever the broker is fenced again
	// within fenceHistoryWindow, up to maxProbationFactor times its initial value.
	defaultProbation   = 10 * time.Second
	maxProbationFactor = 30
	fenceHistoryWindow = 15 * time.Minute
)

// fenceRecord is what this controller remembers of a broker that it has fenced.
type fenceRecord struct {
	fenced       bool
	probation    time.Duration
	healthySince time.Time // zero while the broker is fenced or not registered
	// displaced holds the partitions that the broker led, as their preferred leader, until it was
	// fenced.
	displaced map[TopicPartition]bool
}

func (r *fenceRecord) onProbation(now time.Time) bool {
	return r != nil && (r.healthySince.IsZero() || now.Sub(r.healthySince) < r.probation)
}

func (c *Core) rereadLiveness() {
	if c.cfg.Fencing {
		c.enqueue(look{liveness.Dir})
	}
}

// livenessChanged reads the liveness reports at path. It runs on every broker, so that any broker
// can replace a fenced controller.
func (c *Core) livenessChanged(path string) error {
	before := c.brokerFencing(c.status.ControllerID)
	var err error
	if c.liveness, err = c.liveness.Refresh(path, c.read); err != nil {
		return err
	}
	if len(before.Fences)+len(c.brokerFencing(c.status.ControllerID).Fences) > 0 {
		if err := c.checkControllerZnode(); err != nil {
			return err
		}
	}
	return c.applyFences()
}

func (c *Core) brokerFencing(controller int32) liveness.Fencing {
	return liveness.Judge(c.liveness, controller)
}

// deposeFencedController removes /controller if its owner is fenced, and tells whether it tried.
// The next election raises the controller epoch, after which the old controller can write nothing.
func (c *Core) deposeFencedController(o owner) (bool, error) {
	if !c.brokerFencing(o.broker).Fenced(o.broker) || c.brokerFencing(o.broker).Fenced(c.cfg.BrokerID) {
		return false, nil
	}
	// Reread the liveness reports: some may have been withdrawn before the owner was elected, and
	// their watches may not have fired yet.
	var err error
	if c.liveness, err = c.liveness.Refresh(liveness.Dir, c.read); err != nil {
		return false, err
	}
	f, fenced := c.brokerFencing(o.broker).Of(o.broker)
	if !fenced {
		return false, nil
	}
	return true, c.deleteControllerZnode(o, "to replace broker "+joinIDs([]int32{o.broker})+" as the controller: "+f.Reason())
}

// applyFences changes leaders and ISRs according to the current liveness reports.
func (c *Core) applyFences() error {
	if c.cluster == nil {
		return nil
	}
	v := c.brokerFencing(c.cfg.BrokerID)
	if v.Fenced(c.cfg.BrokerID) {
		// This controller is fenced itself, and may be the broker that is cut off from the others.
		// Fence no broker, and leave that to the next controller.
		v = liveness.Fencing{}
	}
	c.cluster.fences = v
	if !c.recordFences() {
		return nil
	}
	c.emit(SetTimer{ID: TimerFencing, After: fencingInterval})
	if err := c.electAwayFromFenced(); err != nil {
		return err
	}
	return c.restoreUnfencedLeaders()
}

// recordFences updates fenceRecords, and reports whether any broker needs further checks.
func (c *Core) recordFences() (open bool) {
	records := c.cluster.fenceRecords
	for _, f := range c.cluster.fences.Fences {
		r := records[f.Broker]
		if r == nil {
			r = &fenceRecord{displaced: map[TopicPartition]bool{}}
			records[f.Broker] = r
		}
		if r.fenced {
			continue
		}
		if !r.healthySince.IsZero() && c.now.Sub(r.healthySince) > fenceHistoryWindow {
			r.probation = 0
		}
		r.fenced, r.probation = true, min(max(2*r.probation, c.cfg.Probation), maxProbationFactor*c.cfg.Probation)
		c.logf(LogWarn, "Fenced broker %d: %s", f.Broker, f.Reason())
	}
	for _, id := range sortedKeys(records) {
		r := records[id]
		_, reporting := c.liveness[id]
		if r.fenced && !c.cluster.fences.Fenced(id) {
			r.fenced = false
			if reporting {
				c.logf(LogInfo, "Unfenced broker %d; its leaderships return when it is in sync and has been well for %s", id, r.probation)
			}
		}
		switch {
		case r.fenced || !c.cluster.alive(id) && (len(r.displaced) > 0 || r.onProbation(c.now)):
			r.healthySince = time.Time{}
		case r.healthySince.IsZero():
			r.healthySince = c.now
		}
		// Do not keep the timer running for a broker that is down. The checks resume when it
		// publishes its next liveness report.
		open = open || (reporting || c.cluster.alive(id)) && (r.onProbation(c.now) || len(r.displaced) > 0)
	}
	return open
}

// electAwayFromFenced holds an election for each partition where a fenced broker leads or blocks
// acks=all.
func (c *Core) electAwayFromFenced() error {
	v := c.cluster.fences
	if len(v.Fences) == 0 {
		return nil
	}
	changes := func(tp TopicPartition) bool {
		p := c.cluster.partition(tp)
		_, changed := electAroundFenced(c.candidate(tp, *p.leadership), v, c.cfg.BrokerID, c.cluster.topics[tp.Topic].minISR)
		return changed
	}
	affected := c.cluster.partitionsWhere(func(_ TopicPartition, t *topic, p *partition) bool {
		return !t.beingDeleted && p.state == onlinePartition && p.leadership != nil && slices.ContainsFunc(p.leadership.isr, v.Fenced)
	})
	if err := c.readMinISRs(affected); err != nil {
		return err
	}
	affected = slices.DeleteFunc(affected, func(tp TopicPartition) bool { return !changes(tp) })
	for _, tp := range affected {
		leader := c.cluster.partition(tp).leadership.leader
		if v.Fenced(leader) && c.isLedByPreferredReplica(tp) {
			c.cluster.fenceRecords[leader].displaced[tp] = true
		}
	}
	_, err := c.bringOnline(affected, forFenced)
	return err
}

// readMinISRs reads min.insync.replicas of the partitions' topics. Where the config is unreadable,
// fencing removes no ISR member.
func (c *Core) readMinISRs(tps []TopicPartition) error {
	var names []string
	var ops []zkstate.Op
	for _, tp := range tps {
		if (len(names) == 0 || names[len(names)-1] != tp.Topic) && !c.now.Before(c.cluster.topics[tp.Topic].minISRCachedUntil) {
			names, ops = append(names, tp.Topic), append(ops, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, tp.Topic)))
		}
	}
	results, err := c.read(ops...)
	for i, r := range results {
		t := c.cluster.topics[names[i]]
		t.minISRCachedUntil = c.now.Add(minISRCacheTime)
		t.minISR = c.cfg.MinISR()
		if !errors.Is(r.Err, zkstate.ErrNoNode) {
			t.minISR = decodeMinISR(r.Data, t.minISR)
		}
	}
	return err
}

// electAroundFenced moves the leadership off a fenced broker, and removes the ISR members that
// would block acks=all, as far as minISR allows. It returns false if nothing changes.
func electAroundFenced(c candidate, v liveness.Fencing, controller int32, minISR int) (leadership, bool) {
	old := c.current.leader
	leader, found := firstWhere(slices.Concat([]int32{old}, c.replicas), func(id int32) bool { return c.eligible(id) && !v.Fenced(id) })
	if !found || !c.eligible(old) {
		return leadership{}, false
	}
	isr, blocked := c.current.isr, false
	for _, id := range c.current.isr {
		// Keep a member only if it can reach the leader and the controller can reach it. A member
		// that does not learn the new leader epoch from the controller cannot fetch any more.
		if !v.CannotFollow(id, leader) && !v.Uninformed(id, controller) {
			continue
		}
		if len(isr) > minISR {
			isr = without(isr, []int32{id})
		} else {
			blocked = true
		}
	}
	// Give up if nothing would change. Also keep an old leader that only has a broken network link,
	// if the new leader would be blocked by an ISR member that cannot follow it: the old leader may
	// still be able to commit records.
	if leader == old && len(isr) == len(c.current.isr) || leader != old && blocked && !v.Down(old) {
		return leadership{}, false
	}
	return c.current.withLeader(leader, isr), true
}

// unfencedFirst orders replicas so that a fenced broker is elected only if no other can be.
func (c *cluster) unfencedFirst(ids []int32) []int32 {
	if len(c.fences.Fences) == 0 {
		return ids
	}
	fenced := filterIDs(ids, c.fences.Fenced)
	return append(without(ids, fenced), fenced...)
}

// restoreUnfencedLeaders returns leaderships to formerly fenced brokers once they have been healthy
// for the probation time, regardless of auto.leader.rebalance.enable.
func (c *Core) restoreUnfencedLeaders() error {
	var due []TopicPartition
	for _, id := range sortedKeys(c.cluster.fenceRecords) {
		r := c.cluster.fenceRecords[id]
		if r.onProbation(c.now) {
			continue
		}
		for _, tp := range sortedPartitions(r.displaced) {
			switch p := c.cluster.partition(tp); {
			case c.electionError(tp) != nil || c.isLedByPreferredReplica(tp) || slices.Index(p.assignment.replicas, id) != 0:
				delete(r.displaced, tp)
			case p.state == onlinePartition && c.candidate(tp, *p.leadership).eligible(id):
				delete(r.displaced, tp)
				due = append(due, tp)
			}
		}
	}
	_, err := c.bringOnline(due, forPreferred)
	return err
}
