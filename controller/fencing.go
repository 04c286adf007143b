package controller

import (
	"errors"
	"math"
	"slices"
	"time"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/liveness"
)

// This file changes the leaders and ISRs of partitions that are stuck although their brokers are
// registered, for example because a disk has stalled or a link is broken. Package liveness decides.
// Such a broker still counts as alive, so this never takes a partition offline.

const (
	// fencingInterval is how often partitions are checked while a fault lasts or a broker recovers.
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

// fenceRecord is what this controller remembers of a broker that was fenced or lost a leadership to
// a fault.
type fenceRecord struct {
	fenced       bool
	probation    time.Duration
	healthySince time.Time // zero while the broker is fenced or not registered
	// displaced holds the partitions that the broker led, as their preferred leader, until the fault.
	displaced map[topicref.TopicPartition]bool
}

func (r *fenceRecord) onProbation(now time.Time) bool {
	return r != nil && (r.healthySince.IsZero() || now.Sub(r.healthySince) < r.probation)
}

// extendProbation is called when a fault of the broker begins.
func (r *fenceRecord) extendProbation(now time.Time, first time.Duration) {
	if !r.healthySince.IsZero() && now.Sub(r.healthySince) > fenceHistoryWindow {
		r.probation = 0
	}
	r.healthySince, r.probation = time.Time{}, min(max(2*r.probation, first), maxProbationFactor*first)
}

func (c *cluster) fenceRecord(id int32) *fenceRecord {
	if c.fenceRecords[id] == nil {
		c.fenceRecords[id] = &fenceRecord{displaced: map[topicref.TopicPartition]bool{}}
	}
	return c.fenceRecords[id]
}

func (c *Core) rereadLiveness() {
	if c.cfg.Fencing {
		c.enqueue(look{liveness.Dir})
	}
}

// livenessChanged reads the liveness reports at path. It runs on every broker, so that any broker
// can replace a fenced controller.
func (c *Core) livenessChanged(path string) error {
	before := c.brokerFencing()
	var err error
	if c.liveness, err = c.liveness.Refresh(path, c.zk.Read); err != nil {
		return err
	}
	if len(before.Fences)+len(c.brokerFencing().Fences) > 0 {
		if err := c.checkControllerZnode(); err != nil {
			return err
		}
	}
	return c.applyFences()
}

func (c *Core) brokerFencing() liveness.Fencing { return liveness.Judge(c.liveness) }

// deposeFencedController removes /controller if its owner is fenced, and tells whether it tried.
// The next election raises the controller epoch, after which the old controller can write nothing.
func (c *Core) deposeFencedController(o owner) (bool, error) {
	if v := c.brokerFencing(); !v.Fenced(o.broker) || v.Fenced(c.cfg.BrokerID) {
		return false, nil
	}
	// Reread the liveness reports: some may have been withdrawn before the owner was elected, and
	// their watches may not have fired yet.
	var err error
	if c.liveness, err = c.liveness.Refresh(liveness.Dir, c.zk.Read); err != nil {
		return false, err
	}
	f, fenced := c.brokerFencing().Of(o.broker)
	if !fenced {
		return false, nil
	}
	return true, c.deleteControllerZnode(o, "to replace broker "+lists.Join([]int32{o.broker})+" as the controller: "+f.Reason())
}

// applyFences changes leaders and ISRs according to the current liveness reports.
func (c *Core) applyFences() error {
	if c.cluster == nil {
		return nil
	}
	v := c.brokerFencing()
	if v.Fenced(c.cfg.BrokerID) {
		// Leave the partitions to the next controller, which will also give the leaderships back.
		v = liveness.Fencing{}
	}
	unfenced := slices.ContainsFunc(c.cluster.registered(), func(id int32) bool { return c.cluster.fences.Fenced(id) && !v.Fenced(id) })
	c.cluster.fences = v
	if unfenced { // it may have an eligible leader replica
		err := c.resumeElections(c.cluster.partitionsWhere(func(_ topicref.TopicPartition, _ *topic, p *partition) bool {
			return p.state == offlinePartition && p.shownLimit() != nil
		}), nil)
		if err != nil {
			return err
		}
	}
	if v.Healthy() {
		c.cluster.notAwaited = nil
	}
	if !c.recordFences() && v.Healthy() {
		return nil
	}
	c.emit(SetTimer{ID: TimerFencing, After: fencingInterval})
	if err := c.electForStuckPartitions(); err != nil {
		return err
	}
	return c.restoreUnfencedLeaders()
}

// recordFences updates fenceRecords, and reports whether any broker needs further checks.
func (c *Core) recordFences() (open bool) {
	records := c.cluster.fenceRecords
	for _, f := range c.cluster.fences.Fences {
		if r := c.cluster.fenceRecord(f.Broker); !r.fenced {
			r.fenced = true
			r.extendProbation(c.now, c.cfg.Probation)
			c.logf(LogWarn, "Fenced broker %d: %s", f.Broker, f.Reason())
			// The previous controller may have moved these for the same fault.
			c.cluster.each(func(tp topicref.TopicPartition, _ *topic, p *partition) {
				if p.leadership != nil && slices.Index(p.assignment.replicas, f.Broker) == 0 && !slices.Contains(p.leadership.isr, f.Broker) {
					r.displaced[tp] = true
				}
			})
		}
	}
	for _, id := range lists.SortedKeys(records) {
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

// electForStuckPartitions holds an election for each partition that another leader or a smaller ISR
// helps.
func (c *Core) electForStuckPartitions() error {
	v := c.cluster.fences
	if v.Healthy() {
		return nil
	}
	// This includes replicas outside the ISR, because mayJoinISR needs their min.insync.replicas.
	affected := c.cluster.partitionsWhere(func(_ topicref.TopicPartition, t *topic, p *partition) bool {
		return !t.beingDeleted && p.state == onlinePartition && p.leadership != nil && v.Stuck(p.leadership.leader, p.assignment.replicas)
	})
	if err := c.readMinISRs(affected); err != nil {
		return err
	}
	var changing []topicref.TopicPartition
	for _, tp := range affected {
		now := *c.cluster.partition(tp).leadership
		if !v.Stuck(now.leader, now.isr) {
			continue
		}
		next, changed := electAroundFault(c.candidate(tp, now), v, c.cfg.BrokerID, c.cluster.topics[tp.Topic].minISR)
		if !changed {
			continue
		}
		changing = append(changing, tp)
		if next.leader != now.leader && c.isLedByPreferredReplica(tp) {
			r := c.cluster.fenceRecord(now.leader)
			if r.probation == 0 || !r.onProbation(c.now) {
				r.extendProbation(c.now, c.cfg.Probation)
			}
			r.displaced[tp] = true
		}
	}
	outcomes, err := c.bringOnline(changing, forFenced)
	if err != nil {
		return err
	}
	return c.voidISRExpansions(affected, outcomes)
}

// voidISRExpansions starts a new leader epoch where a leader may wait for a replica that has been
// cut off, unless the partition has just got one.
func (c *Core) voidISRExpansions(stuck []topicref.TopicPartition, elections map[topicref.TopicPartition]error) error {
	before, now := c.cluster.notAwaited, map[topicref.TopicPartition][]int32{}
	var due []topicref.TopicPartition
	for _, tp := range stuck {
		p := c.cluster.partition(tp)
		ids := c.cluster.fences.MayWaitFor(p.leadership.leader, p.assignment.replicas, p.leadership.isr, c.cfg.BrokerID)
		if len(ids) == 0 {
			continue
		}
		now[tp] = ids
		if err, held := elections[tp]; (!held || err != nil) && len(lists.Without(ids, before[tp])) > 0 {
			due = append(due, tp)
		}
	}
	c.cluster.notAwaited = now
	if len(due) == 0 {
		return nil
	}
	outcomes, err := c.bringOnline(due, forUnansweredLeader)
	for _, tp := range due {
		if outcomes[tp] != nil {
			delete(now, tp) // the next check tries again
		}
	}
	return err
}

// readMinISRs reads min.insync.replicas of the partitions' topics. Where the config is unreadable,
// fencing removes no ISR member.
func (c *Core) readMinISRs(tps []topicref.TopicPartition) error {
	var names []string
	var ops []zkstate.Op
	for _, tp := range tps {
		if (len(names) == 0 || names[len(names)-1] != tp.Topic) && !c.now.Before(c.cluster.topics[tp.Topic].minISRCachedUntil) {
			names, ops = append(names, tp.Topic), append(ops, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, tp.Topic)))
		}
	}
	results, err := c.zk.Read(ops...)
	for i, r := range results {
		t := c.cluster.topics[names[i]]
		t.minISRCachedUntil = c.now.Add(minISRCacheTime)
		switch {
		case errors.Is(r.Err, zkstate.ErrNoNode):
			t.minISR = c.cfg.MinISR()
		case r.Err != nil:
			t.minISR = math.MaxInt
		default:
			t.minISR = decodeMinISR(r.Data, c.cfg.MinISR())
		}
	}
	return err
}

// electAroundFault returns the leader and the ISR with which a stuck partition works, or false if
// nothing changes.
func electAroundFault(c candidate, v liveness.Fencing, controller int32, minISR int) (leadership, bool) {
	leader, isr, changed := v.Decide(liveness.Partition{
		Leader: c.current.leader, ISR: c.current.isr, Electable: lists.Filter(c.replicas, c.eligible),
		Outside: lists.Without(c.online, c.current.isr), MinISR: min(minISR, len(c.replicas)),
	}, controller)
	return c.current.withLeader(leader, isr), changed
}

// mayJoinISR tells whether a replica may enter the ISR. One that would be removed again may only if
// the ISR is too small without it: a slow disk is better than none.
func (c *cluster) mayJoinISR(id int32, tp topicref.TopicPartition, now leadership) bool {
	return c.fences.Follows(id, now.leader) || len(now.isr) < c.topics[tp.Topic].minISR
}

// mayTakeOver tells whether a preferred election of a broker would not make the partition stuck.
func (c *Core) mayTakeOver(id int32, now leadership) bool {
	return c.cluster.fences.Healthy() || c.cluster.fences.MayTakeOver(id, now.leader, now.isr, c.cfg.BrokerID)
}

// restoreUnfencedLeaders returns the leaderships that brokers lost to a fault once they have been healthy
// for the probation time, regardless of auto.leader.rebalance.enable.
func (c *Core) restoreUnfencedLeaders() error {
	var due []topicref.TopicPartition
	records := map[topicref.TopicPartition]*fenceRecord{}
	for _, id := range lists.SortedKeys(c.cluster.fenceRecords) {
		r := c.cluster.fenceRecords[id]
		if r.onProbation(c.now) {
			continue
		}
		for _, tp := range sortedPartitions(r.displaced) {
			switch p := c.cluster.partition(tp); {
			case c.electionError(tp) != nil || c.isLedByPreferredReplica(tp) || slices.Index(p.assignment.replicas, id) != 0:
				delete(r.displaced, tp)
			case c.cluster.isHandingOver(tp):
			case p.state == onlinePartition && c.candidate(tp, *p.leadership).eligible(id) && c.mayTakeOver(id, *p.leadership) &&
				!c.yieldsToWholeReplica(id, tp, *p.leadership):
				due = append(due, tp)
				records[tp] = r
			}
		}
	}
	return c.electPreferredLeaders(due, nil, func(outcomes electionOutcomes) error {
		for _, tp := range due {
			if !errors.Is(outcomes[tp], errNoLeader) { // else the broker has become unfit during the handover
				delete(records[tp].displaced, tp)
			}
		}
		return nil
	})
}
