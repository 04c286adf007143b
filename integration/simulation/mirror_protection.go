package simulation

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// This file checks that a copy keeps the protection of its source, and the offsets of its own clients
// (I35 to I38).

const (
	sourceMinISR = 2
	// localGroup has the offsets of movingGroup at the source. A client commits ownOffset for it at site B.
	localGroup  = "local"
	ownOffset   = 1_000_000
	ownMetadata = "own"
)

// checkRefusal asks for a mirror without ACLs into a site that lets everyone read (I35).
func (o *operator) checkRefusal(s *site, d mirrorstate.Definition) {
	s.addACLs(topicACL(kmsg.ACLPermissionTypeAllow, "*", acl.Wildcard))
	d.ACLs = false
	if r := o.command(s, mirrorstate.Command{Verb: mirrorstate.Create, Definition: &d, DryRun: true}); r != nil && len(r.Topics) > 0 {
		s.check(r.Code != 0, "I35: a mirror without the DENY ACLs of %s is accepted", r.Topics[0].Topic)
	}
}

// checkMinISR is called at the end of a promotion (I36).
func (s *site) checkMinISR(topic string, c *copyState) {
	source := c.SourceDurability
	s.check(source.MinISR == sourceMinISR, "I36: the copy of %s has %+v for its source", topic, source)
	a, _, _ := s.topicNode(topic)
	needed := sourceMinISR
	for _, i := range slices.Sorted(maps.Keys(a.Partitions)) {
		replicas := len(a.Partitions[i].Replicas) - len(a.Partitions[i].Removing)
		needed = min(needed, replicas-max(0, source.Replicas-sourceMinISR))
	}
	if znode := s.zk.leader.nodes[zkstate.EntityPath(zkstate.TopicEntity, topic)]; znode != nil && len(a.Partitions) > 0 {
		configs, _ := zkstate.DecodeEntityConfig(znode.data)
		has, _ := strconv.Atoi(cmp.Or(configs["min.insync.replicas"], "1"))
		s.check(has >= needed, "I36: %s is promoted with min.insync.replicas=%d instead of %d", topic, has, needed)
	}
}

// checkTombstones is called at the start of a promotion (I37).
func (s *site) checkTombstones(topic string, c *copyState) {
	refusable := c.Report.Planned && !c.Report.SourceDeleted && len(c.MissedTombstones) > 0
	s.check(!refusable || s.pair.operator.acceptsTombstones, "I37: %s may have missed tombstones, and is promoted without consent", topic)
}

// commitOwnOffset lets a client of localGroup commit at a site that has a copy of ledgerTopic.
func (o *operator) commitOwnOffset(s *site) {
	n := s.leaderFor(coordinatorPartition(offsetsTopic, localGroup))
	if n == nil || !n.up || n.paused || !n.broker.isReady() || !s.isCopy(ledgerTopic) {
		return
	}
	req := &group.CommitRequest{Group: localGroup, Generation: group.NoGeneration, Offsets: []group.Commit{{
		TopicPartition: topicref.TopicPartition{Topic: ledgerTopic}, Offset: ownOffset, Metadata: ownMetadata, TimeMs: group.NoTime, RetentionMs: group.NoTime,
	}}}
	err, responded := await(&o.task, peerTimeout, func(done func(error)) {
		o.w.site = s.name
		n.later(0, func() {
			n.broker.coordinators.atGroupCoordinator(localGroup, func(core *group.Core, nowMs int64) {
				core.Commit(nowMs, req, func(r group.CommitResult) { done(r.Errs[0]) })
			}, done)
		})
	})
	o.hasOwnOffset = responded && err == nil
}

// checkCommit is called for each commit of a mirror (I38). A truncation may lower a client's offset, and
// the end of a drill may put it back. Both keep its metadata.
func (s *site) checkCommit(g mirrorstate.GroupOffsets) {
	for _, o := range g.Offsets {
		if s.pair.operator.hasOwnOffset && o.Expected == ownOffset {
			s.check(o.Metadata == ownMetadata, "I38: the mirror replaces a client's offset of group %s by %d", g.Group, o.Offset)
		}
	}
}
