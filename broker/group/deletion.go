package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/leanmap"
	"barnabas/internal/base/topicref"
)

// A client's deletion takes effect in memory at once, and succeeds when its tombstones are committed.
// Until then they are unconfirmed: the next coordinator may load what they delete. So a repeated
// request writes them again, although it finds nothing to delete.

// deletion is one attempt to write tombstones.
type deletion struct {
	appendsLeft int
	err         error
}

// unconfirmedTombstones has, by group and record key, the latest attempt to write each tombstone that
// is not known to be committed.
type unconfirmedTombstones struct {
	byGroup  map[string]map[string]*deletion
	shrinker leanmap.Shrinker[string, map[string]*deletion]
}

func (u *unconfirmedTombstones) add(name string, tombstones []coordinator.KeyValue, d *deletion) {
	if u.byGroup == nil {
		u.byGroup = map[string]map[string]*deletion{}
	}
	if u.byGroup[name] == nil {
		u.byGroup[name] = map[string]*deletion{}
	}
	for _, r := range tombstones {
		u.byGroup[name][string(r.Key)] = d
	}
}

// confirm forgets committed tombstones, unless a later attempt has deleted newer records of their keys.
func (u *unconfirmedTombstones) confirm(name string, tombstones []coordinator.KeyValue, d *deletion) {
	keys := u.byGroup[name]
	for _, r := range tombstones {
		if keys[string(r.Key)] == d {
			delete(keys, string(r.Key))
		}
	}
	if len(keys) == 0 {
		u.byGroup = u.shrinker.Delete(u.byGroup, name)
	}
}

func (u *unconfirmedTombstones) of(name string) (tombstones []coordinator.KeyValue) {
	for _, key := range slices.Sorted(maps.Keys(u.byGroup[name])) {
		tombstones = append(tombstones, coordinator.KeyValue{Key: []byte(key)})
	}
	return tombstones
}

// DeleteGroup deletes an empty group and its offsets, and responds when that is committed.
func (c *Core) DeleteGroup(nowMs int64, name string, reply func(error)) {
	switch g := c.groups[name]; {
	case g == nil && c.unconfirmed.byGroup[name] != nil:
		c.commitTombstones(name, c.unconfirmed.of(name), reply)
	case g == nil:
		c.queueReply(func() { reply(kerr.GroupIDNotFound) })
	case g.isShare():
		c.deleteShareGroup(nowMs, g, reply)
	case g.state != Empty || g.consumer.inUse():
		c.queueReply(func() { reply(kerr.NonEmptyGroup) })
	default:
		c.deleteWhole(nowMs, g, reply)
	}
}

func (c *Core) deleteWhole(nowMs int64, g *group, reply func(error)) {
	tombstones := c.removeOffsets(g, nowMs, g.all(), true)
	c.commitTombstones(g.name, append(c.unconfirmed.of(g.name), tombstones...), reply)
}

// DeleteOffsets removes the committed offsets of partitions, and responds when that is committed. The
// offsets of a topic that the group's members consume are kept, with the error GROUP_SUBSCRIBED_TO_TOPIC.
func (c *Core) DeleteOffsets(nowMs int64, name string, partitions []topicref.TopicPartition, reply func(DeleteOffsetsResult)) {
	errs := make([]error, len(partitions))
	done := func(err error) {
		if err != nil {
			reply(DeleteOffsetsResult{Err: err})
			return
		}
		reply(DeleteOffsetsResult{Errs: errs})
	}
	g := c.groups[name]
	switch {
	case g == nil && c.unconfirmed.byGroup[name] != nil:
		c.commitTombstones(name, c.unconfirmed.of(name), done)
		return
	case g == nil, g.isShare():
		c.queueReply(func() { done(kerr.GroupIDNotFound) })
		return
	case g.state != Empty && !g.hasConsumerProtocolType():
		c.queueReply(func() { done(kerr.NonEmptyGroup) })
		return
	}
	var free []topicref.TopicPartition
	var tombstones []coordinator.KeyValue
	var consumed map[string]bool
	if g.consumer != nil {
		consumed = g.consumer.Subscribed()
	}
	for i, tp := range partitions {
		if consumed[tp.Topic] || g.state != Empty && (g.subscribed == nil || g.subscribed[tp.Topic]) {
			errs[i] = kerr.GroupSubscribedToTopic
			continue
		}
		free = append(free, tp)
		if key := offsetKey(name, tp); c.unconfirmed.byGroup[name][string(key)] != nil {
			tombstones = append(tombstones, coordinator.KeyValue{Key: key})
		}
	}
	if len(free) > 0 {
		tombstones = append(tombstones, c.removeOffsets(g, nowMs, free, false)...)
	}
	c.commitTombstones(name, tombstones, done)
}

// commitTombstones writes a group's tombstones, and replies when all their appends have ended.
func (c *Core) commitTombstones(name string, tombstones []coordinator.KeyValue, reply func(error)) {
	if len(tombstones) == 0 {
		c.queueReply(func() { reply(nil) })
		return
	}
	d := &deletion{}
	c.unconfirmed.add(name, tombstones, d)
	for len(tombstones) > 0 {
		n := countFitting(tombstones)
		batch := tombstones[:n:n]
		tombstones = tombstones[n:]
		d.appendsLeft++
		c.out.Appends = append(c.out.Appends, &coordinator.Append{Name: name, Records: batch, Done: func(_, _ int64, err error) {
			if err == nil {
				c.unconfirmed.confirm(name, batch, d)
			}
			d.err = cmp.Or(d.err, err)
			d.appendsLeft--
			if d.appendsLeft == 0 {
				c.queueReply(func() { reply(retriableStoreError(d.err)) })
			}
		}})
	}
}

// repeatFailedDeletions writes the tombstones of deleted groups whose clients have given up.
func (c *Core) repeatFailedDeletions() {
	for _, name := range slices.Sorted(maps.Keys(c.unconfirmed.byGroup)) {
		if c.groups[name] == nil {
			c.commitTombstones(name, c.unconfirmed.of(name), func(error) {})
		}
	}
}

// removeOffsets removes offsets from a group, and returns the tombstones to write. If whole is set or
// nothing is left of the group, it removes the group too. A group that never had a generation has no
// record, and needs no tombstone.
func (c *Core) removeOffsets(g *group, nowMs int64, partitions []topicref.TopicPartition, whole bool) (tombstones []coordinator.KeyValue) {
	if len(partitions) > 0 {
		c.activate(g)
	}
	for _, tp := range partitions {
		if g.drop(tp) {
			tombstones = append(tombstones, coordinator.KeyValue{Key: offsetKey(g.name, tp)})
		}
	}
	c.forgetAdded(g, partitions)
	if !whole && !g.isUnused() {
		return tombstones
	}
	c.discard(g, nowMs)
	if g.consumer != nil {
		for _, key := range g.consumer.Tombstones() {
			tombstones = append(tombstones, coordinator.KeyValue{Key: g.consumer.EncodeKey(key)})
		}
	}
	if g.generation > 0 {
		tombstones = append(tombstones, coordinator.KeyValue{Key: groupKey(g.name)})
	}
	return tombstones
}
