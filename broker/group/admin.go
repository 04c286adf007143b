package group

import (
	"errors"
	"slices"
	"strings"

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
		c.appendUnawaited(c.removeOffsets(g, nowMs, gone, false))
	}
	return taken
}

// isUnused reports whether nothing is left of a classic or consumer group.
func (g *group) isUnused() bool {
	return g.state == Empty && !g.hasOffsets() && len(g.pending) == 0 && !g.consumer.inUse() && !g.isShare()
}
