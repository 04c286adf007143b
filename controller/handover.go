package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/writehold"
)

// A planned election replaces leaders that still run, and that acknowledge acks=1 writes alone. So a
// handover comes first: the leaders hold new acks=1 writes, and the controller asks them again and again
// whether the successors have the earlier ones. The election runs when all have, or after
// writehold.MaxWait.
//
// A handover changes no state, and other events go on meanwhile. Each review chooses the successors anew,
// and the election makes all of its checks when it runs. It is thus the same as an election that was
// requested later. A leader responds at once, so the requests of a failover never queue behind a wait.
//
// Only brokers that have said that they can hold writes are asked. Kafka and Barnabas 1.6 lose their
// leaderships without a handover.

const (
	// Handovers are reviewed every minReviewInterval. Large ones take reviewIntervalPerPartition for each
	// partition, so that the event loop stays mostly free.
	minReviewInterval          = 5 * time.Millisecond
	reviewIntervalPerPartition = 10 * time.Microsecond
)

// holdSupport says whether a broker can hold writes. Its first response to LeaderAndIsr tells.
type holdSupport int8

const (
	holdsUnknown holdSupport = iota
	holdsSupported
	holdsUnsupported
)

// plannedElection is an election that can wait for a handover.
type plannedElection struct {
	// partitions returns those whose leader the election may replace, if it ran now.
	partitions func() []topicref.TopicPartition
	// successor returns the leader that the election would choose for a partition in state l.
	successor func(tp topicref.TopicPartition, l leadership) (id int32, elected bool)
	run       func() error
	// request is the request to which run responds, if any.
	request *uint64
	// reassigns is set for a batch of reassignments. No other batch runs before it.
	reassigns bool
}

// leaderChange is what an election would do to one partition.
type leaderChange struct{ leader, leaderEpoch, successor int32 }

type leaderChanges = map[topicref.TopicPartition]leaderChange

// handover is a planned election that waits.
type handover struct {
	plannedElection
	deadline time.Time
	changes  leaderChanges // as of the last review
	ready    leaderChanges // those for which the leader has reported that the successor lacks nothing
	// holders has the leader that was asked to hold each partition's writes.
	holders map[topicref.TopicPartition]int32
	asking  map[int32]holdRequest // by leader: the request without a response
}

type holdRequest struct {
	sent    *kmsg.LeaderAndISRRequest
	changes leaderChanges
}

// handOver runs a planned election: at once if no leader can hold writes for it, otherwise in a later event.
func (c *Core) handOver(e plannedElection) error {
	changes, err := c.leaderChangesOf(e)
	if err != nil {
		return err
	}
	if len(changes) == 0 {
		return e.run()
	}
	return c.beginHandover(e, changes)
}

func (c *Core) beginHandover(e plannedElection, changes leaderChanges) error {
	// Without ZooKeeper the election cannot follow, so no write is held for it.
	if err := c.zk.Sync(); err != nil {
		return err
	}
	h := &handover{plannedElection: e, deadline: c.now.Add(writehold.MaxWait), changes: changes, ready: leaderChanges{},
		holders: map[topicref.TopicPartition]int32{}, asking: map[int32]holdRequest{}}
	c.cluster.handovers = append(c.cluster.handovers, h)
	c.askLeaders(h)
	c.scheduleHandoverReview()
	return nil
}

// leaderChangesOf returns the changes of an election for which the leaders may be able to hold writes.
func (c *Core) leaderChangesOf(e plannedElection) (leaderChanges, error) {
	if !c.cfg.Handovers || c.cfg.IBP.requestVersion(leaderAndISRVersions) < writehold.MinVersion {
		return nil, nil
	}
	states, err := c.currentStates(slices.DeleteFunc(slices.Clone(e.partitions()), func(tp topicref.TopicPartition) bool { return !c.mayHoldWrites(tp) }))
	if err != nil {
		return nil, err
	}
	c.reviewed = states
	changes := leaderChanges{}
	//purecore:anyorder only fills a map
	for tp, l := range states {
		if successor, elected := e.successor(tp, l); elected && successor != l.leader && c.cluster.brokers[l.leader] != nil {
			changes[tp] = leaderChange{l.leader, l.leaderEpoch, successor}
		}
	}
	return changes, nil
}

// joinedSinceReview returns the members of an ISR that the review before a planned election has not seen.
// A leader that writes the ISR itself can add one between the two reads. The election passes it over,
// because no handover has waited for it.
func (c *Core) joinedSinceReview(tp topicref.TopicPartition, isr []int32) []int32 {
	seen, reviewed := c.reviewed[tp]
	if !reviewed || c.cfg.IBP.alterPartition() {
		return nil
	}
	return lists.Without(isr, seen.isr)
}

// mayHoldWrites reports whether a partition has a running leader that a request for a hold would reach.
func (c *Core) mayHoldWrites(tp topicref.TopicPartition) bool {
	p := c.cluster.partition(tp)
	if p == nil || p.leadership == nil || p.state != onlinePartition {
		return false
	}
	b := c.cluster.brokers[p.leadership.leader]
	return b != nil && b.holds != holdsUnsupported && !c.cluster.fences.Uninformed(b.id, c.cfg.BrokerID)
}

// currentStates returns the states of partitions that have one. It reads them where leaders write the
// ISR themselves, and the controller learns of that seconds later.
func (c *Core) currentStates(tps []topicref.TopicPartition) (map[topicref.TopicPartition]leadership, error) {
	if !c.cfg.IBP.alterPartition() && len(tps) > 0 {
		return c.readStates(tps, map[topicref.TopicPartition]error{})
	}
	states := make(map[topicref.TopicPartition]leadership, len(tps))
	for _, tp := range tps {
		states[tp] = *c.cluster.partition(tp).leadership
	}
	return states, nil
}

// successorBy returns the function plannedElection.successor of a strategy.
func (c *Core) successorBy(s strategy) func(topicref.TopicPartition, leadership) (int32, bool) {
	return func(tp topicref.TopicPartition, l leadership) (int32, bool) {
		v := c.chooseLeaderAndISR(tp, l, s, false)
		return v.leader, v.Elected
	}
}

// unready returns the changes that the election still waits for.
func (h *handover) unready() leaderChanges {
	waiting := leaderChanges{}
	//purecore:anyorder only fills a map
	for tp, change := range h.changes {
		if reported, found := h.ready[tp]; !found || reported != change {
			waiting[tp] = change
		}
	}
	return waiting
}

// askLeaders sends the unready changes to their leaders, except to those that owe a response.
func (c *Core) askLeaders(h *handover) {
	unready, byLeader := h.unready(), map[int32][]topicref.TopicPartition{}
	for _, tp := range sortedPartitions(unready) {
		byLeader[unready[tp].leader] = append(byLeader[unready[tp].leader], tp)
	}
	for _, leader := range lists.SortedKeys(byLeader) {
		if _, owes := h.asking[leader]; owes || c.cluster.brokers[leader].holds != holdsSupported {
			continue
		}
		var request writehold.Request
		asked := leaderChanges{}
		for _, tp := range byLeader[leader] {
			change := unready[tp]
			request.Hold = append(request.Hold, writehold.Hold{Topic: tp.Topic, Partition: tp.Partition, LeaderEpoch: change.leaderEpoch, Successor: change.successor})
			asked[tp] = change
			h.holders[tp] = leader
		}
		h.asking[leader] = holdRequest{c.sendHolds(leader, request), asked}
	}
}

func (c *Core) sendHolds(to int32, request writehold.Request) *kmsg.LeaderAndISRRequest {
	req := &kmsg.LeaderAndISRRequest{Version: c.cfg.IBP.requestVersion(leaderAndISRVersions),
		ControllerID: c.cfg.BrokerID, ControllerEpoch: c.cluster.epoch, BrokerEpoch: c.cluster.brokers[to].epoch}
	request.Attach(req)
	c.send(to, req)
	return req
}

// isHoldRequest tells the requests of sendHolds from the others, which all have a partition.
func isHoldRequest(req *kmsg.LeaderAndISRRequest) bool { return len(req.TopicStates) == 0 }

func (b *broker) noteHoldSupport(resp *kmsg.LeaderAndISRResponse) {
	b.holds = holdsUnsupported
	if resp.ErrorCode == 0 && writehold.InResponse(resp) != nil {
		b.holds = holdsSupported
	}
}

// handleHoldResponse notes which successors are ready. A leader that has refused the request is not
// waited for.
func (c *Core) handleHoldResponse(leader int32, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse) error {
	at := slices.IndexFunc(c.cluster.handovers, func(h *handover) bool { return h.asking[leader].sent == req })
	if at < 0 {
		return nil
	}
	h := c.cluster.handovers[at]
	ready := h.asking[leader].changes
	delete(h.asking, leader)
	if reported := writehold.InResponse(resp); reported != nil {
		for _, p := range reported.Behind {
			delete(ready, p.TP())
		}
	}
	maps.Copy(h.ready, ready)
	if len(h.unready()) > 0 {
		return nil
	}
	return c.reviewHandover(h)
}

func (c *Core) scheduleHandoverReview() {
	if len(c.cluster.handovers) == 0 {
		return
	}
	after := writehold.MaxWait
	for _, h := range c.cluster.handovers {
		interval := max(minReviewInterval, time.Duration(len(h.changes))*reviewIntervalPerPartition)
		after = min(after, interval, h.deadline.Sub(c.now))
	}
	c.emit(SetTimer{ID: timerHandovers, After: max(after, 0)})
}

func (c *Core) reviewHandovers() error {
	defer c.scheduleHandoverReview()
	for _, h := range slices.Clone(c.cluster.handovers) {
		if err := c.reviewHandover(h); err != nil {
			return err
		}
	}
	return nil
}

// reviewHandover chooses the successors again, and runs the election if it need not or may not wait on.
func (c *Core) reviewHandover(h *handover) (err error) {
	if h.changes, err = c.leaderChangesOf(h.plannedElection); err != nil {
		return err
	}
	unready := h.unready()
	if len(unready) > 0 && c.now.Before(h.deadline) {
		c.askLeaders(h)
		return nil
	}
	if len(unready) > 0 {
		var names []string
		for _, tp := range sortedPartitions(unready) {
			names = append(names, tp.String())
		}
		c.logf(LogWarn, "Electing leaders that may lack writes with acks=1, because they are not known to have caught up after %v: %s",
			writehold.MaxWait, lists.Abbreviate(names))
	}
	return c.endHandover(h)
}

func (c *Core) endHandover(h *handover) error {
	c.cluster.handovers = slices.DeleteFunc(c.cluster.handovers, func(other *handover) bool { return other == h })
	err := h.run()
	if endsControllership(err) {
		return err
	}
	if err != nil && h.request != nil && c.openRequests[*h.request] != nil {
		c.respond(*h.request, errorResponse(c.openRequests[*h.request], unknownServerError))
	}
	c.releaseHolds(h)
	return err
}

// releaseHolds ends the holds of the leaders that have stayed, unless another handover relies on them.
// The other leaders get the election's result.
func (c *Core) releaseHolds(h *handover) {
	released := map[int32][]writehold.Partition{}
	for _, tp := range sortedPartitions(h.holders) {
		leader, p := h.holders[tp], c.cluster.partition(tp)
		stays := p != nil && p.leadership != nil && p.leadership.leader == leader && c.cluster.brokers[leader] != nil
		reliedOn := slices.ContainsFunc(c.cluster.handovers, func(other *handover) bool {
			_, held := other.holders[tp]
			return held
		})
		if stays && !reliedOn {
			released[leader] = append(released[leader], writehold.Partition(tp))
		}
	}
	for _, leader := range lists.SortedKeys(released) {
		if c.cluster.brokers[leader].holds == holdsSupported { // else it has restarted
			c.sendHolds(leader, writehold.Request{Release: released[leader]})
		}
	}
}

// isHandingOver reports whether a waiting election would replace the partition's leader.
func (c *cluster) isHandingOver(tp topicref.TopicPartition) bool {
	return slices.ContainsFunc(c.handovers, func(h *handover) bool {
		_, changes := h.changes[tp]
		return changes
	})
}

// holdsRequest reports whether a later event will respond to the request with this id.
func (c *cluster) holdsRequest(id uint64) bool {
	return c.backlog.holdsRequest(id) || slices.ContainsFunc(c.handovers, func(h *handover) bool { return h.request != nil && *h.request == id })
}
