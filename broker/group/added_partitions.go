package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
)

// A group that consumes a topic has no offset for a partition that is added to it. Its consumers would
// apply auto.offset.reset, and by default skip the records that the partition got before they noticed it.
// So the coordinator commits offset 0 for them, and holds the fetches of that offset meanwhile.

const (
	// startRetryMs is the interval at which an added partition without an offset is looked at again.
	startRetryMs = 1000
	// maxFetchHoldMs is how long a fetch waits for the metadata of a partition, and for its offset.
	maxFetchHoldMs = 2000
)

// growth is the unfinished work for a group whose topics have grown.
type growth struct {
	added   map[topicref.TopicPartition]bool // the added partitions that have no offset yet
	retry   *timer
	fetches []*heldFetch
}

type heldFetch struct {
	req      *FetchOffsetsRequest
	reply    func(FetchOffsetsResult)
	deadline *timer
}

func (c *Core) growthOf(g *group) *growth {
	if c.growth[g] == nil {
		c.growth[g] = &growth{
			added: map[topicref.TopicPartition]bool{},
			retry: newTimer(func(nowMs int64) { c.commitStarts(nowMs, g) }),
		}
	}
	return c.growth[g]
}

// PartitionsAdded commits offset 0 of new partitions for the groups that consume their topics.
func (c *Core) PartitionsAdded(nowMs int64, partitions []topicref.TopicPartition) {
	byTopic := map[string][]topicref.TopicPartition{}
	for _, tp := range partitions {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], tp)
	}
	hasGrown := func(topic string) bool { return byTopic[topic] != nil }
	for _, g := range c.sortedGroups(func(g *group) bool { return len(g.consumedAmong(hasGrown)) > 0 }) {
		w := c.growthOf(g)
		//purecore:anyorder they go into a set
		for topic := range g.consumedAmong(hasGrown) {
			for _, tp := range byTopic[topic] {
				w.added[tp] = true
			}
		}
		c.commitStarts(nowMs, g)
	}
}

// consumedAmong returns the selected topics that a group of consumers has an offset in, unless its
// members no longer subscribe to them.
func (g *group) consumedAmong(selected func(topic string) bool) map[string]offset {
	if !g.hasConsumerProtocolType() {
		return nil
	}
	topics := g.latestOffsets(selected)
	if len(topics) == 0 {
		return nil
	}
	subscribed := g.presentSubscriptions()
	//purecore:anyorder each topic for itself
	for topic := range topics {
		if subscribed != nil && !subscribed[topic] {
			delete(topics, topic)
		}
	}
	return topics
}

// latestOffsets returns the last committed offset in each selected topic that has one.
func (g *group) latestOffsets(selected func(topic string) bool) (latest map[string]offset) {
	for tp, v := range g.committed.Unordered() {
		if v.offset < 0 || !selected(tp.Topic) {
			continue
		}
		if latest == nil {
			latest = map[string]offset{}
		}
		if known, found := latest[tp.Topic]; !found || known.at < v.at {
			latest[tp.Topic] = v
		}
	}
	return latest
}

// presentSubscriptions returns the topics that the members subscribe to, also during a rebalance. It
// returns nil if there are no members, or if a subscription cannot be read.
func (g *group) presentSubscriptions() map[string]bool {
	if g.consumer != nil && g.consumer.Size() > 0 {
		return g.consumer.Subscribed()
	}
	if len(g.orderedMembers) == 0 {
		return nil
	}
	topics := map[string]bool{}
	for _, m := range g.orderedMembers {
		for _, p := range m.protocols {
			if !readSubscription(p.Metadata, topics) {
				return nil
			}
		}
	}
	return topics
}

// commitStarts writes offset 0 for the group's added partitions. One with a pending commit waits for the
// next attempt, since that commit may still fail.
func (c *Core) commitStarts(nowMs int64, g *group) {
	w := c.growth[g]
	latest := g.latestOffsets(func(string) bool { return true })
	var list []inFlightCommit
	var records []coordinator.KeyValue
	for _, tp := range sortedPartitions(w.added) {
		last, hasTopic := latest[tp.Topic]
		switch {
		case !hasTopic || g.hasCommitted(tp):
			delete(w.added, tp)
		case !g.unstable(tp):
			// With the times of the group's own last commit, a stopped group does not look active, and
			// the offset expires together with the others.
			v := &offset{leaderEpoch: -1, commitMs: last.commitMs, expireMs: last.expireMs, at: notInLog}
			c.activate(g)
			g.begin(tp, v)
			list = append(list, inFlightCommit{tp, v})
			records = append(records, coordinator.KeyValue{Key: offsetKey(g.name, tp), Value: c.cfg.Format.offsetValue(v)})
		}
	}
	for len(records) > 0 {
		n := countFitting(records)
		c.appendStarts(g, list[:n], records[:n:n])
		list, records = list[n:], records[n:]
	}
	c.timers.set(w.retry, nowMs+startRetryMs)
	c.reviewGrowth(g)
}

// appendStarts uses a batch of its own. The shell repeats the parts of a shared batch that was too large,
// which could put a 0 behind a client's commit.
func (c *Core) appendStarts(g *group, list []inFlightCommit, records []coordinator.KeyValue) {
	c.out.Appends = append(c.out.Appends, &coordinator.Append{Name: g.name, Records: records, Alone: true, Done: func(_, first int64, err error) {
		if g.state == Dead {
			return
		}
		var started []topicref.TopicPartition
		for i, u := range list {
			u.value.at = first + int64(i)
			// Unlike put, this records no activity of the group.
			if g.removeInFlight(u.tp, u.value, err == nil) && err == nil && !g.hasCommitted(u.tp) {
				g.setCommitted(u.tp, *u.value)
				started = append(started, u.tp)
			}
			if isTooLarge(err) { // no retry can succeed, and the shell has logged why
				c.forgetAdded(g, []topicref.TopicPartition{u.tp})
			}
		}
		if len(started) > 0 {
			c.logf("Group %q: committed offset 0 for %s, beginning with %s", g.name, phrase.Count(len(started), "added partition"), started[0])
		}
		c.reviewGrowth(g)
	}})
}

func (o *offsets) hasCommitted(tp topicref.TopicPartition) bool {
	_, found := o.committed.Get(tp)
	return found
}

// forgetAdded gives up committing offset 0 for partitions.
func (c *Core) forgetAdded(g *group, partitions []topicref.TopicPartition) {
	if w := c.growth[g]; w != nil {
		for _, tp := range partitions {
			delete(w.added, tp)
		}
	}
}

// lacksStart reports whether a request asks for an added partition whose offset is yet to be committed.
// It leaves out a partition with an offset in an open transaction, which may last for minutes.
func (c *Core) lacksStart(g *group, req *FetchOffsetsRequest) bool {
	w := c.growth[g]
	if w == nil {
		return false
	}
	partitions := req.Partitions
	if req.All {
		partitions = sortedPartitions(w.added)
	}
	return slices.ContainsFunc(partitions, func(tp topicref.TopicPartition) bool {
		return w.added[tp] && !g.hasCommitted(tp) && g.pendingTxnCount[tp] == 0
	})
}

// mustHold reports whether a fetch has to wait. That includes a partition that the client may have
// learnt of from another broker, and that this broker is about to see added.
func (c *Core) mustHold(g *group, req *FetchOffsetsRequest) bool {
	if c.lacksStart(g, req) {
		return true
	}
	topics := map[string]bool{}
	for _, tp := range req.Unknown {
		if !g.hasCommitted(tp) && g.pendingTxnCount[tp] == 0 {
			topics[tp.Topic] = true
		}
	}
	return len(topics) > 0 && len(g.consumedAmong(func(topic string) bool { return topics[topic] })) > 0
}

func (c *Core) holdFetch(nowMs int64, g *group, req *FetchOffsetsRequest, reply func(FetchOffsetsResult)) {
	w, f := c.growthOf(g), &heldFetch{req: req, reply: reply}
	f.deadline = newTimer(func(int64) {
		w.fetches = slices.DeleteFunc(w.fetches, func(other *heldFetch) bool { return other == f })
		// A request for all offsets comes from a tool, which can do without the new ones.
		if !req.All && c.lacksStart(g, req) {
			c.queueReply(func() { reply(FetchOffsetsResult{Err: kerr.CoordinatorNotAvailable}) })
		} else {
			c.replyWithOffsets(req, reply)
		}
		c.reviewGrowth(g)
	})
	c.timers.set(f.deadline, nowMs+maxFetchHoldMs)
	w.fetches = append(w.fetches, f)
}

func (c *Core) refuseHeldFetches(g *group, err error) {
	w := c.growth[g]
	if w == nil {
		return
	}
	for _, f := range w.fetches {
		c.timers.cancel(f.deadline)
		c.queueReply(func() { f.reply(FetchOffsetsResult{Err: err}) })
	}
	w.fetches = nil
}

// reviewGrowth responds to the fetches that need not wait any longer, and forgets finished work.
func (c *Core) reviewGrowth(g *group) {
	w := c.growth[g]
	if w == nil {
		return
	}
	maps.DeleteFunc(w.added, func(tp topicref.TopicPartition, _ bool) bool { return g.state == Dead || g.hasCommitted(tp) })
	var held []*heldFetch
	for _, f := range w.fetches {
		if g.state != Dead && c.mustHold(g, f.req) {
			held = append(held, f)
			continue
		}
		c.timers.cancel(f.deadline)
		c.replyWithOffsets(f.req, f.reply)
	}
	w.fetches = held
	if len(w.added) == 0 && len(w.fetches) == 0 {
		c.timers.cancel(w.retry)
		c.growth = c.growthShrinker.Delete(c.growth, g)
	}
}

func sortedPartitions(set map[topicref.TopicPartition]bool) []topicref.TopicPartition {
	return slices.SortedFunc(maps.Keys(set), topicref.TopicPartition.Compare)
}
