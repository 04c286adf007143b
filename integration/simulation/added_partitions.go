package simulation

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
)

const (
	grownTopic         = "grown"
	grownGroup         = "stopped"
	maxGrownPartitions = 8

	plantedUnseenGrowth = "groups get no offset for an added partition"
)

// growingTopic is a topic that gets more partitions, and the client of a group with an offset in it. The
// client joins once, commits, and lets its session expire. It then fetches and commits the offsets of the
// added partitions, which it knows before any broker does.
//
// It checks I15: a coordinator that has seen a partition added never shows it without an offset, and
// offset 0 replaces no commit.
type growingTopic struct {
	s      *Sim
	client *member
	// caches has the product's metadata cache of each broker process, which decides what was added.
	caches map[*broker]*metadata.Cache

	hasOffset bool // a commit for partition 0 was acknowledged
	// seen has the partitions that were added since then, for each coordinator of the group that saw it.
	seen map[seenGrowth]bool
	// floor has the highest offset of each partition that was acknowledged or fetched.
	floor      map[topicref.TopicPartition]int64
	lastOffset int64
}

type seenGrowth struct {
	coordinator *group.Core
	tp          topicref.TopicPartition
}

func (s *Sim) createGrowingTopic() {
	if !s.only.grows || len(s.groups) == 0 {
		return
	}
	s.writeTopic(grownTopic, 1)
	s.growing = &growingTopic{s: s, client: &member{s: s}, caches: map[*broker]*metadata.Cache{},
		seen: map[seenGrowth]bool{}, floor: map[topicref.TopicPartition]int64{}}
	s.growing.scheduleNext()
}

func (g *growingTopic) cacheOf(b *broker) *metadata.Cache {
	if g.caches[b] == nil {
		g.caches[b] = metadata.NewCache()
		if !g.s.hasPlantedBug(plantedUnseenGrowth) {
			g.caches[b].OnGrowth = b.coordinators.partitionsAdded
		}
	}
	return g.caches[b]
}

// onMetadata is called before a broker applies an UpdateMetadata request to its own model of the metadata.
func (g *growingTopic) onMetadata(b *broker, req *kmsg.UpdateMetadataRequest) {
	if g == nil {
		return
	}
	_, err := g.cacheOf(b).Apply(req)
	g.s.check(err == nil, "H25: the metadata cache of node %d refuses a request that the broker accepts: %v", b.n.id, err)
	coordinator := b.coordinators.shards[coordinatorPartition(offsetsTopic, grownGroup)]
	if coordinator == nil || !g.hasOffset {
		return
	}
	for _, t := range req.TopicStates {
		if t.Topic != grownTopic || !b.hasTopic(t.Topic, t.TopicID) {
			continue
		}
		for _, p := range t.PartitionStates {
			tp := topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if _, known := b.metadata[tp]; !known && p.Leader != metadata.LeaderDuringDelete {
				g.seen[seenGrowth{coordinator.driver.(*groupDriver).Core, tp}] = true
			}
		}
	}
}

// partitionsAdded tells the group coordinators, also those that are loading.
func (c *coordinators) partitionsAdded(added []topicref.TopicPartition) {
	for _, tp := range sortedPartitions(c.shards) {
		s := c.shards[tp]
		if s == nil || tp.Topic != offsetsTopic {
			continue
		}
		event := func(nowMs int64) { s.driver.(*groupDriver).PartitionsAdded(nowMs, added) }
		if s.loaded {
			s.applyEvent(event)
		} else {
			s.waiting = append(s.waiting, event)
		}
	}
}

func (g *growingTopic) scheduleNext() {
	g.s.w.schedule(g.s.w.between(10*time.Millisecond, 200*time.Millisecond), g.act)
}

func (g *growingTopic) act() {
	s := g.s
	a, znode, exists := s.topicNode(grownTopic)
	switch {
	case !exists:
		return // an operator has deleted it
	case !g.hasOffset:
		g.join()
		return
	case !s.faultsOver && len(a.Partitions) < maxGrownPartitions && s.w.chance(0.1):
		s.addPartition(grownTopic, a, znode.version)
		a, _, _ = s.topicNode(grownTopic)
	}
	tp := topicref.TopicPartition{Topic: grownTopic, Partition: int32(len(a.Partitions)) - 1}
	if s.w.chance(0.3) {
		tp.Partition = int32(s.w.rand.IntN(len(a.Partitions)))
	}
	if !s.faultsOver && s.w.chance(0.1) {
		g.commit(tp, group.NoGeneration, "")
	} else {
		g.fetch(tp)
	}
}

// request runs an event at the group's coordinator. The client goes on with onSuccess, or else acts anew.
func (g *growingTopic) request(event func(b *broker, core *group.Core, nowMs int64, reply func(error)), onSuccess func()) {
	to := g.s.leaderFor(coordinatorPartition(offsetsTopic, grownGroup))
	sendRequest(g.client, to, memberRebalanceTimeout+requestTimeout, false, func(b *broker, reply func(error)) {
		b.coordinators.atGroupCoordinator(grownGroup, func(core *group.Core, nowMs int64) { event(b, core, nowMs, reply) }, reply)
	}, func(err error, responded bool) {
		if responded && err == nil {
			onSuccess()
		} else {
			g.scheduleNext()
		}
	})
}

func (g *growingTopic) join() {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{grownTopic}}
	req := &group.JoinRequest{Group: grownGroup, ClientID: "client", ClientHost: "sim", ProtocolType: "consumer",
		RebalanceTimeoutMs: int32(memberRebalanceTimeout.Milliseconds()), SessionTimeoutMs: int32(memberSessionTimeout.Milliseconds()),
		Protocols: []group.Protocol{{Name: rangeProtocol, Metadata: subscription.AppendTo(nil)}}}
	var joined group.JoinResult
	g.request(func(_ *broker, core *group.Core, nowMs int64, reply func(error)) {
		core.Join(nowMs, req, func(r group.JoinResult) {
			joined = r
			reply(r.Err)
		})
	}, func() { g.sync(joined.Generation, joined.MemberID) })
}

func (g *growingTopic) sync(generation int32, memberID string) {
	req := &group.SyncRequest{Group: grownGroup, Generation: generation, MemberID: memberID}
	g.request(func(_ *broker, core *group.Core, nowMs int64, reply func(error)) {
		core.Sync(nowMs, req, func(r group.SyncResult) { reply(r.Err) })
	}, func() { g.commit(topicref.TopicPartition{Topic: grownTopic}, generation, memberID) })
}

func (g *growingTopic) commit(tp topicref.TopicPartition, generation int32, memberID string) {
	g.lastOffset++
	offset := g.lastOffset
	req := &group.CommitRequest{Group: grownGroup, Generation: generation, MemberID: memberID,
		Offsets: []group.Commit{{TopicPartition: tp, Offset: offset, LeaderEpoch: -1, TimeMs: group.NoTime, RetentionMs: group.NoTime}}}
	g.request(func(_ *broker, core *group.Core, nowMs int64, reply func(error)) {
		core.Commit(nowMs, req, func(r group.CommitResult) {
			if r.Errs[0] == nil {
				g.hasOffset, g.floor[tp] = true, max(g.floor[tp], offset)
			}
			reply(r.Errs[0])
		})
	}, g.scheduleNext)
}

func (g *growingTopic) fetch(tp topicref.TopicPartition) {
	g.request(func(b *broker, core *group.Core, nowMs int64, reply func(error)) {
		req := &group.FetchOffsetsRequest{Group: grownGroup, Partitions: []topicref.TopicPartition{tp}}
		if g.cacheOf(b).Load().LacksPartition(tp) {
			req.Unknown = req.Partitions
		}
		core.FetchOffsets(nowMs, req, func(r group.FetchOffsetsResult) {
			if r.Err == nil && g.s.leadsNow(b.n, g.s.incarnation(coordinatorPartition(offsetsTopic, grownGroup))) {
				g.checkFetched(b.n, core, r.Offsets[0])
			}
			reply(r.Err)
		})
	}, g.scheduleNext)
}

func (g *growingTopic) checkFetched(n *node, coordinator *group.Core, o group.FetchedOffset) {
	s, tp := g.s, o.TopicPartition
	floor, hasFloor := g.floor[tp]
	s.check(!hasFloor || o.Offset >= floor, "I15: node %d shows offset %d of %s in group %s after %d was committed or shown", n.id, o.Offset, tp, grownGroup, floor)
	if o.Offset == group.NoOffset {
		s.check(!g.seen[seenGrowth{coordinator, tp}], "I15: node %d has seen %s added, and shows no offset of it in group %s", n.id, tp, grownGroup)
		return
	}
	if o.Offset == 0 && !hasFloor {
		s.Done.AddedStarts++
	}
	g.floor[tp] = max(floor, o.Offset)
}
