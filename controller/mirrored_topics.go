package controller

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// The controller passes the znodes of mirrored topics on to their replicas, and starts a new leader
// epoch after each change. So a partition is either copied or written to in one epoch, never both,
// and a promotion is fenced like an election.

// mirroredTopic is a znode below mirrorstate.TopicsRoot.
type mirroredTopic struct {
	*mirrorstate.Topic
	mzxid   int64
	changed bool // the leaders have not got it in a new epoch yet
}

// mirrorOf returns the znode of a topic, or nil if the topic is not mirrored.
func (c *cluster) mirrorOf(name string) *mirroredTopic {
	m, t := c.mirrored[name], c.topics[name]
	if m == nil || t == nil || !m.AppliesTo(t.id) {
		return nil
	}
	return m
}

// mirroredTopicsChanged reads the znodes that are new.
func (c *Core) mirroredTopicsChanged() error {
	names, err := c.children(mirrorstate.TopicsRoot)
	if err != nil {
		return err
	}
	return c.readMirroredTopics(slices.DeleteFunc(names, func(name string) bool { return c.cluster.mirrored[name] != nil }))
}

// mirroredZnodesChanged handles the watches of mirrored topics. A znode that cannot be read does not
// delay the new leader epochs of the others.
func (c *Core) mirroredZnodesChanged(names []string) error {
	names, listErr := c.withoutRemovedMirroredTopics(names)
	if endsControllership(listErr) {
		return listErr
	}
	err := errors.Join(listErr, c.readMirroredTopics(names))
	if err == nil || endsControllership(err) {
		return err
	}
	return errors.Join(err, c.raiseMirroredEpochs())
}

// withoutRemovedMirroredTopics forgets those of many topics whose znodes are gone, and returns the
// others. A promotion ends by removing the znodes, and one listing spares a read of each. The watch of
// the listing finds a znode that is created again.
func (c *Core) withoutRemovedMirroredTopics(names []string) (remaining []string, _ error) {
	if len(names) < topicBacklog {
		return names, nil
	}
	listed, err := c.unsortedChildren(mirrorstate.TopicsRoot)
	if err != nil {
		return names, err
	}
	exists := lists.Set(listed)
	for _, name := range names {
		if exists[name] {
			remaining = append(remaining, name)
		} else {
			delete(c.cluster.mirrored, name)
		}
	}
	return remaining, nil
}

// readMirroredTopics reads and watches the znodes of topics, as far as they have one.
func (c *Core) readMirroredTopics(names []string) error {
	if len(names) == 0 {
		return nil
	}
	results, err := c.zk.Read(mirroredTopicReads(names)...)
	if err != nil {
		return err
	}
	return c.noteMirroredTopics(names, results)
}

func mirroredTopicReads(names []string) []zkstate.Op {
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Get(mirrorstate.TopicPath(name)).Watched()
	}
	return ops
}

// noteMirroredTopics notes every znode that was read, and returns the first error of the others.
func (c *Core) noteMirroredTopics(names []string, results []zkstate.Result) (failure error) {
	for i, name := range names {
		r, known := results[i], c.cluster.mirrored[name]
		switch {
		case errors.Is(r.Err, zkstate.ErrNoNode):
			delete(c.cluster.mirrored, name)
		case r.Err != nil:
			failure = cmp.Or(failure, fmt.Errorf("reading %s: %w", mirrorstate.TopicPath(name), r.Err))
		case known == nil || known.mzxid != r.Stat.Mzxid:
			t, err := mirrorstate.DecodeTopic(r.Data)
			if err != nil {
				c.logf(LogError, "Topic %s is neither copied nor writable: %s: %v", name, mirrorstate.TopicPath(name), err)
			}
			c.cluster.mirrored[name] = &mirroredTopic{Topic: t, mzxid: r.Stat.Mzxid, changed: true}
			c.cluster.mirroredDue[name] = true
		}
	}
	return failure
}

// mirroredTopicOf parses the path of a mirrored topic's znode.
func mirroredTopicOf(path string) (string, bool) {
	return strings.CutPrefix(path, mirrorstate.TopicsRoot+"/")
}

// raiseMirroredEpochs ends every procedure. A partition without a leader keeps its state until it has
// one: a write would hide from the next controller that its ISR members have restarted since.
func (c *Core) raiseMirroredEpochs() error {
	if c.cluster == nil || len(c.cluster.mirroredDue) == 0 {
		return nil
	}
	var tps []topicref.TopicPartition
	for _, name := range lists.SortedKeys(c.cluster.mirroredDue) {
		m, due := c.cluster.mirrorOf(name), false
		if m != nil && !c.cluster.beingDeleted(name) {
			for _, p := range c.cluster.topics[name].partitionsInOrder() {
				low := p.leadership == nil || p.leadership.leaderEpoch < m.MinEpoch
				if p.state == onlinePartition && (low || m.changed) {
					tps = append(tps, topicref.TopicPartition{Topic: name, Partition: p.id})
				}
				due = due || low // checked again after the write
			}
			m.changed = false
		}
		if !due {
			delete(c.cluster.mirroredDue, name)
		}
	}
	failed := map[topicref.TopicPartition]error{}
	written, err := c.writeNextEpochs(tps, failed)
	for _, tp := range sortedPartitions(failed) {
		c.stateChangef(LogError, "Cannot raise the leader epoch of mirrored partition %s: %v", tp, failed[tp])
	}
	for _, tp := range sortedPartitions(written) {
		p := c.cluster.partition(tp)
		p.setLeadership(written[tp])
		c.outbox.leaderAndISR(c, p.assignment.replicas, tp, false)
	}
	c.outbox.flush(c)
	return err
}

// forgetMirroredTopics deletes the znodes of topics that are being deleted. A mirror that still selects
// such a topic then copies it anew.
func (c *Core) forgetMirroredTopics(names []string) error {
	var mirrored []string
	for _, name := range names {
		if c.cluster.mirrored[name] != nil {
			delete(c.cluster.mirrored, name)
			mirrored = append(mirrored, name)
		}
	}
	return c.zk.DeleteChildren(mirrorstate.TopicsRoot, mirrored)
}
