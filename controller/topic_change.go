package controller

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// readTopics reads the assignments of new topics, sets a watch on each, and adds them to the
// cluster's state. It returns the added partitions. A topic with an invalid znode is logged and
// ignored until the znode becomes valid.
//
// With withMirrors it reads the znodes of mirrored topics too. A mirror creates both together, but
// the event for its own may still be queued.
func (c *Core) readTopics(names []string, withMirrors bool) ([]topicref.TopicPartition, error) {
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Get(zkstate.TopicPath(name)).Watched()
	}
	if withMirrors {
		ops = append(ops, mirroredTopicReads(names)...)
	}
	results, err := c.zk.Read(ops...)
	if err == nil && withMirrors {
		err = c.noteMirroredTopics(names, results[len(names):])
	}
	if err != nil {
		return nil, err
	}
	var found []topicref.TopicPartition
	var withoutID []*topic
	for i, name := range names {
		if errors.Is(results[i].Err, zkstate.ErrNoNode) {
			continue
		}
		if results[i].Err != nil {
			return nil, fmt.Errorf("reading %s: %w", ops[i].Path, results[i].Err)
		}
		delete(c.cluster.droppedTopics, name)
		node, err := zkstate.DecodeTopicAssignment(results[i].Data)
		if err == nil {
			err = checkTopicNode(node)
		}
		if err != nil {
			c.ignoreTopic(name, fmt.Errorf("its replica assignment is invalid: %w", err))
			continue
		}
		if other, taken := c.cluster.topicNames[node.ID]; taken && node.ID != (topicref.TopicID{}) {
			c.ignoreTopic(name, fmt.Errorf("its topic id %s belongs to topic %s", node.ID, other))
			continue
		}
		delete(c.cluster.unreadableTopics, name)
		t := c.cluster.addTopic(name, node.ID)
		stat := results[i].Stat
		t.zxidsAtLastRead.czxid, t.zxidsAtLastRead.mzxid, t.version = stat.Czxid, stat.Mzxid, stat.Version
		for _, id := range lists.SortedKeys(node.Partitions) {
			t.addPartition(id, toAssignment(node.Partitions[id]))
			found = append(found, topicref.TopicPartition{Topic: name, Partition: id})
		}
		if node.ID == (topicref.TopicID{}) && c.cfg.IBP.topicIDs() {
			withoutID = append(withoutID, t)
		}
	}
	return found, c.assignTopicIDs(withoutID)
}

// ignoreTopic ignores a topic until its znode changes, and logs the reason once.
func (c *Core) ignoreTopic(name string, why error) {
	if !c.cluster.unreadableTopics[name] {
		c.logf(LogError, "Ignoring topic %s: %v", name, why)
	}
	c.cluster.unreadableTopics[name] = true
}

// checkTopicNode rejects an assignment with an empty replica list, which would break the controller
// later.
func checkTopicNode(node zkstate.TopicAssignment) error {
	for _, id := range lists.SortedKeys(node.Partitions) {
		replicas := node.Partitions[id].Replicas
		if len(replicas) == 0 {
			return fmt.Errorf("partition %d has no replicas", id)
		}
	}
	return nil
}

func toAssignment(a zkstate.ReplicaAssignment) assignment {
	return assignment{replicas: lists.Distinct(a.Replicas), adding: a.Adding, removing: a.Removing}
}

// assignTopicIDs assigns ids to topics that were created without one (KIP-516).
func (c *Core) assignTopicIDs(topics []*topic) error {
	ops := make([]zkstate.Op, len(topics))
	for i, t := range topics {
		id, err := c.newTopicID()
		if err != nil {
			return err
		}
		t.id = id
		c.cluster.topicNames[id] = t.name
		ops[i] = zkstate.Set(zkstate.TopicPath(t.name), topicNode(t).Encode(), t.version)
	}
	results, err := c.zk.Write(ops...)
	if err != nil {
		return err
	}
	for i, r := range results {
		switch {
		case r.Err == nil:
			topics[i].version = r.Stat.Version
		case errors.Is(r.Err, zkstate.ErrBadVersion):
			r.Err = c.writeAssignment(topics[i])
		}
		if r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode) {
			return fmt.Errorf("assigning an id to topic %s: %w", topics[i].name, r.Err)
		}
	}
	return nil
}

// newTopicID generates a random version 4 UUID. It skips the two ids that Kafka reserves, and ids
// whose text begins with a dash, which command lines would take for options.
func (c *Core) newTopicID() (topicref.TopicID, error) {
	for {
		var id topicref.TopicID
		if _, err := io.ReadFull(c.cfg.Random, id[:]); err != nil {
			return topicref.TopicID{}, fmt.Errorf("generating a topic id: %w", err)
		}
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
		if _, taken := c.cluster.topicNames[id]; !taken && id.String()[0] != '-' {
			return id, nil
		}
	}
}

// topicsChanged adds the topics that were created and removes those whose znodes are gone.
func (c *Core) topicsChanged() error {
	names, err := c.unsortedChildren(zkstate.TopicsPath)
	if err != nil {
		return err
	}
	var created []string
	for _, name := range names {
		if c.cluster.topics[name] == nil {
			created = append(created, name)
		}
	}
	slices.Sort(created)
	if len(names)-len(created) < len(c.cluster.topics) {
		names = sortedStrings(names)
		exists := func(t *topic) bool {
			_, found := slices.BinarySearch(names, t.name)
			return found
		}
		c.topicsRemoved(slices.DeleteFunc(slices.Clone(c.cluster.sortedTopics()), exists))
	}
	partitions, err := c.readTopics(created, true)
	if err != nil {
		return err
	}
	if len(partitions) > 0 {
		c.logf(LogInfo, "New topics: %s (%s)", lists.Abbreviate(created), phrase.Count(len(partitions), "partition"))
	}
	// A topic whose znodes were put back may be in the middle of a reassignment.
	for _, tp := range partitions {
		p := c.cluster.partition(tp)
		p.reassigning = p.assignment.reassigning()
	}
	c.cluster.markDue(resumeOrComplete, partitions...)
	return c.createPartitions(partitions)
}

// createPartitions takes new partitions and their replicas from NonExistent over New to Online.
func (c *Core) createPartitions(tps []topicref.TopicPartition) error {
	if len(tps) == 0 {
		return nil
	}
	for _, tp := range tps {
		if c.cluster.mirrored[tp.Topic] != nil {
			c.cluster.mirroredDue[tp.Topic] = true
		}
	}
	c.setPartitionStates(tps, newPartition)
	if err := c.transitionReplicas(c.cluster.replicasOf(tps), newReplica); err != nil {
		return err
	}
	if _, err := c.bringOnline(tps, forOffline); err != nil {
		return err
	}
	return c.transitionReplicas(c.cluster.replicasOf(tps), onlineReplica)
}

// partitionsChanged reads the znodes of topics again, and creates the partitions that were added to
// them in one round. The failure of one topic does not hold up the others.
func (c *Core) partitionsChanged(names ...string) error {
	var known, removed []*topic
	var ops []zkstate.Op
	for _, name := range names {
		if t := c.cluster.topics[name]; t != nil {
			known, ops = append(known, t), append(ops, zkstate.Get(zkstate.TopicPath(name)).Watched())
		}
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return err
	}
	var added []topicref.TopicPartition
	var failure error
	for i, t := range known {
		if errors.Is(results[i].Err, zkstate.ErrNoNode) {
			removed = append(removed, t)
			continue
		}
		tps, err := c.applyTopicZnode(t, results[i])
		if endsControllership(err) {
			return err
		}
		added, failure = append(added, tps...), cmp.Or(failure, err)
	}
	if len(removed) > 0 {
		c.topicsRemoved(removed)
	}
	err = c.createPartitions(added)
	// A topic that is not loaded may have been replaced, or its znode may have been invalid. If it was
	// removed, the list of topics may have the name again by now, and would then show no change.
	unloaded := slices.ContainsFunc(names, func(name string) bool { return c.cluster.topics[name] == nil })
	if unloaded && !endsControllership(err) {
		err = errors.Join(err, c.topicsChanged())
	}
	return errors.Join(failure, err)
}

// applyTopicZnode compares a topic with its znode, and returns the partitions that it has added to the
// cluster's state. If the topic is being deleted, they are removed from its znode again. A topic that
// was replaced by another of the same name is forgotten.
func (c *Core) applyTopicZnode(t *topic, znode zkstate.Result) ([]topicref.TopicPartition, error) {
	name := t.name
	switch {
	case znode.Err != nil:
		return nil, znode.Err
	case znode.Stat.Czxid != t.zxidsAtLastRead.czxid:
		c.logf(LogWarn, "Topic %s was replaced by another of the same name: its znode was created again", name)
		c.cluster.noteRemoved(t)
		c.forgetTopic(name)
		return nil, nil
	}
	t.zxidsAtLastRead.mzxid = znode.Stat.Mzxid
	if znode.Stat.Mzxid == t.writtenAt {
		return nil, nil // the watch reports the controller's own write, and a large znode is slow to decode
	}
	node, err := zkstate.DecodeTopicAssignment(znode.Data)
	if err == nil {
		err = checkTopicNode(node)
	}
	if err != nil {
		c.logf(LogError, "Keeping the previous replica assignment of topic %s: the new one is invalid: %v", name, err)
		return nil, nil
	}
	if node.ID != (topicref.TopicID{}) && t.id != (topicref.TopicID{}) && node.ID != t.id {
		c.logf(LogWarn, "Topic %s was replaced by another of the same name: its id changed from %s to %s", name, t.id, node.ID)
		c.cluster.noteRemoved(t)
		c.forgetTopic(name)
		return nil, nil
	}
	t.version = znode.Stat.Version
	if node.ID == (topicref.TopicID{}) && t.id != (topicref.TopicID{}) && t.version > 0 {
		// Kafka tools before 2.8 drop the topic id when they rewrite the znode. The next controller
		// would generate a new id, which every replica would reject. If this write loses a race,
		// the watch causes another read.
		c.logf(LogWarn, "Restoring the topic id of %s, which is missing from its znode", name)
		node.Version, node.ID = topicNodeVersion, t.id
		if _, err := c.zk.Write(zkstate.Set(zkstate.TopicPath(name), node.Encode(), t.version)); err != nil {
			return nil, err
		}
	}
	var added []int32
	for _, id := range lists.SortedKeys(node.Partitions) {
		if t.partitions[id] == nil {
			added = append(added, id)
		}
	}
	if len(added) == 0 {
		return nil, nil
	}
	if t.queuedForDeletion {
		c.logf(LogWarn, "Not adding %s to topic %s: the topic is being deleted", phrase.Count(len(added), "partition"), name)
		return nil, c.writeAssignment(t)
	}
	c.logf(LogInfo, "Added %s to topic %s", phrase.Count(len(added), "partition"), name)
	var tps []topicref.TopicPartition
	for _, id := range added {
		t.addPartition(id, toAssignment(node.Partitions[id]))
		tps = append(tps, topicref.TopicPartition{Topic: name, Partition: id})
	}
	return tps, nil
}

// writeAssignment is writeAssignments for one topic.
func (c *Core) writeAssignment(t *topic) error {
	failed, err := c.writeAssignments([]string{t.name})
	if err != nil {
		return err
	}
	return failed[t.name]
}

// topicWrite is a topic's znode as it is to be written, and the version that it replaces.
type topicWrite struct {
	topic   *topic
	node    zkstate.TopicAssignment
	version int32
}

// writeAssignments writes the assignment of all partitions of the topics as the controller knows
// it, and returns the errors of single topics in failed. Partitions that were added since a znode
// was read are kept: its watch will report them.
func (c *Core) writeAssignments(names []string) (failed map[string]error, err error) {
	failed = map[string]error{}
	var writes []topicWrite
	for _, name := range names {
		t := c.cluster.topics[name]
		writes = append(writes, topicWrite{t, topicNode(t), t.version})
	}
	for len(writes) > 0 {
		ops := make([]zkstate.Op, len(writes))
		for i, w := range writes {
			ops[i] = zkstate.Set(zkstate.TopicPath(w.topic.name), w.node.Encode(), w.version)
		}
		results, err := c.zk.Write(ops...)
		if err != nil {
			return nil, err
		}
		var outdated []*topic
		for i, w := range writes {
			switch r := results[i]; {
			case errors.Is(r.Err, zkstate.ErrBadVersion):
				outdated = append(outdated, w.topic)
			case r.Err != nil:
				failed[w.topic.name] = assignmentWriteError(w.topic, r.Err)
			case len(w.node.Partitions) == len(w.topic.partitions):
				w.topic.version = r.Stat.Version
				w.topic.writtenAt = r.Stat.Mzxid
			}
		}
		writes, err = c.withAddedPartitions(outdated, failed)
		if err != nil {
			return nil, err
		}
	}
	return failed, nil
}

func assignmentWriteError(t *topic, cause error) error {
	return fmt.Errorf("writing the assignment of topic %s: %w", t.name, cause)
}

// withAddedPartitions reads the topics' znodes, and returns writes of the controller's assignments
// plus the partitions that only the znodes have. It records the topics that are gone in failed.
func (c *Core) withAddedPartitions(topics []*topic, failed map[string]error) ([]topicWrite, error) {
	ops := make([]zkstate.Op, len(topics))
	for i, t := range topics {
		ops[i] = zkstate.Get(zkstate.TopicPath(t.name))
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	var writes []topicWrite
	for i, t := range topics {
		r := results[i]
		if r.Err == nil && r.Stat.Czxid != t.zxidsAtLastRead.czxid {
			r.Err = zkstate.ErrNoNode // the znode belongs to another topic of the same name
		}
		if r.Err != nil {
			failed[t.name] = assignmentWriteError(t, r.Err)
			continue
		}
		node := topicNode(t)
		stored, err := zkstate.DecodeTopicAssignment(r.Data)
		if err == nil && checkTopicNode(stored) == nil && !t.queuedForDeletion {
			for _, id := range lists.SortedKeys(stored.Partitions) {
				if t.partitions[id] == nil {
					node.Partitions[id] = stored.Partitions[id]
				}
			}
		}
		writes = append(writes, topicWrite{t, node, r.Stat.Version})
	}
	return writes, nil
}
