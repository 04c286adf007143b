package group

import (
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
)

func isAny(err error, list ...error) bool {
	return slices.ContainsFunc(list, func(e error) bool { return errors.Is(err, e) })
}

// List returns the groups, sorted by name.
func (c *Core) List() []Listed {
	list := c.listUnordered()
	sortListed(list)
	return list
}

func (c *Core) listUnordered() []Listed {
	list := make([]Listed, 0, len(c.groups))
	//purecore:anyorder the callers sort them
	for _, g := range c.groups {
		list = append(list, g.listed())
	}
	return list
}

func (g *group) listed() Listed {
	l := Listed{Group: g.name, State: g.state}
	if g.protocolType != nil {
		l.ProtocolType = *g.protocolType
	}
	if g.consumer != nil {
		l.ProtocolType, l.State, l.Consumer, l.Share = g.consumer.Protocol(), g.consumer.state(), !g.isShare(), g.isShare()
	}
	return l
}

func sortListed(list []Listed) {
	slices.SortFunc(list, func(a, b Listed) int { return strings.Compare(a.Group, b.Group) })
}

// Describe returns the description of one group. A group that does not exist has the state Dead.
func (c *Core) Describe(name string) Description {
	if g := c.groups[name]; g != nil && !g.isShare() {
		if g.consumer != nil {
			return c.describeAsClassic(g)
		}
		return g.describe()
	}
	return Description{Group: name, State: Dead.String()}
}

// DeleteGroup deletes an empty group and its offsets.
func (c *Core) DeleteGroup(nowMs int64, name string) error {
	g := c.groups[name]
	switch {
	case g == nil, g.isShare():
		return kerr.GroupIDNotFound
	case g.state != Empty || g.consumer.inUse():
		return kerr.NonEmptyGroup
	}
	c.deleteOffsetsWithTombstones(g, nowMs, g.all(), true)
	return nil
}

// DeleteOffsets removes the committed offsets of partitions. The offsets of a topic that the
// group's members consume are kept, with the error GROUP_SUBSCRIBED_TO_TOPIC.
func (c *Core) DeleteOffsets(nowMs int64, name string, partitions []topicref.TopicPartition) DeleteOffsetsResult {
	g := c.groups[name]
	switch {
	case g == nil, g.isShare():
		return DeleteOffsetsResult{Err: kerr.GroupIDNotFound}
	case g.state != Empty && !g.hasConsumerProtocolType():
		return DeleteOffsetsResult{Err: kerr.NonEmptyGroup}
	}
	r := DeleteOffsetsResult{Errs: make([]error, len(partitions))}
	var free []topicref.TopicPartition
	var consumed map[string]bool
	if g.consumer != nil {
		consumed = g.consumer.Subscribed()
	}
	for i, tp := range partitions {
		if consumed[tp.Topic] || g.state != Empty && (g.subscribed == nil || g.subscribed[tp.Topic]) {
			r.Errs[i] = kerr.GroupSubscribedToTopic
			continue
		}
		free = append(free, tp)
	}
	if len(free) > 0 {
		c.deleteOffsetsWithTombstones(g, nowMs, free, false)
	}
	return r
}

// TopicsDeleted removes the committed offsets of deleted partitions.
func (c *Core) TopicsDeleted(nowMs int64, partitions []topicref.TopicPartition) {
	c.takeOffsets(nowMs, partitions)
}

// takeOffsets returns the offsets that it removes, by topic.
func (c *Core) takeOffsets(nowMs int64, partitions []topicref.TopicPartition) map[string][]undelete.Offset {
	taken := map[string][]undelete.Offset{}
	places := make(map[topicref.TopicPartition]int, len(partitions))
	for i, tp := range slices.Backward(partitions) {
		places[tp] = i
	}
	for _, name := range c.names() {
		g, gone := c.groups[name], partitions
		// Iterate over the shorter of the two collections, since heartbeats wait while this runs.
		if g.committed.Len() < len(partitions) {
			gone = g.partitionsWithOffsets(places)
		}
		for _, tp := range gone {
			if v, found := g.committed.Get(tp); found {
				taken[tp.Topic] = append(taken[tp.Topic], undelete.Offset{
					Group: []byte(name), Partition: tp.Partition, Offset: v.offset, LeaderEpoch: v.leaderEpoch, Metadata: []byte(v.metadata),
				})
			}
		}
		c.deleteOffsetsWithTombstones(g, nowMs, gone, false)
	}
	return taken
}

// Expire removes expired offsets, and empty groups that have no offsets left.
func (c *Core) Expire(nowMs int64) {
	n := 0
	//purecore:anyorder each group for itself
	for _, g := range c.groups {
		if g.activity != nil {
			g.activity.ForgetOldCause(nowMs)
		}
	}
	expiryMs := c.cfg.Clock.Expiry(nowMs)
	hasExpired := func(g *group) bool {
		return g.isUnused() || len(g.expired(expiryMs, c.cfg.OffsetsRetentionMs)) > 0
	}
	for _, g := range c.sortedGroups(hasExpired) {
		expired := g.expired(expiryMs, c.cfg.OffsetsRetentionMs)
		n += len(expired)
		c.deleteOffsetsWithTombstones(g, nowMs, expired, false)
	}
	if n > 0 {
		c.logf("Removed %s", phrase.Count(n, "expired offset"))
	}
	c.sweep()
}

// isUnused reports whether nothing is left of a classic or consumer group.
func (g *group) isUnused() bool {
	return g.state == Empty && !g.hasOffsets() && len(g.pending) == 0 && !g.consumer.inUse() && !g.isShare()
}

// deleteOffsetsWithTombstones removes offsets from a group and writes their tombstones. If nothing
// is left of the group, it writes the group's tombstone too, unless the group never had a
// generation and so has no record. The write is not awaited: after a failure, the offsets expire
// again.
func (c *Core) deleteOffsetsWithTombstones(g *group, nowMs int64, partitions []topicref.TopicPartition, whole bool) {
	if len(partitions) > 0 {
		c.activate(g)
	}
	var records []coordinator.KeyValue
	for _, tp := range partitions {
		if g.drop(tp) {
			records = append(records, coordinator.KeyValue{Key: offsetKey(g.name, tp)})
		}
	}
	if whole || g.isUnused() {
		c.discard(g, nowMs)
		if g.consumer != nil {
			for _, key := range g.consumer.Tombstones() {
				records = append(records, coordinator.KeyValue{Key: g.consumer.EncodeKey(key)})
			}
		}
		if g.generation > 0 {
			records = append(records, coordinator.KeyValue{Key: groupKey(g.name)})
		}
	}
	c.appendUnawaited(records)
}
