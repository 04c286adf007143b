package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
)

// firstImbalanceCheckDelay is the delay from a controller's election to its first leader imbalance
// check.
const firstImbalanceCheckDelay = 5 * time.Second

// failover loads the cluster's state after this broker was elected controller. Its steps are:
//
//  1. Read the feature znode and the children of each directory, setting watches on the latter.
//  2. Delete pending ISR change and log directory notifications; the steps below read that state.
//  3. Read brokers, topics with their assignments and ids, partition states and deletion requests.
//  4. Treat the brokers that restarted while there was no controller as offline for now.
//  5. Send the live brokers to every broker first, so that it knows the leaders in later requests.
//  6. Set the initial states of replicas and partitions, and elect missing leaders.
//  7. Handle the brokers of step 4 as startups, and move leaderships off fenced brokers.
//  8. Resume the previous controller's reassignments, deletions and preferred leader elections.
//
// The reads of step 1, and each of step 3, are one pipelined batch, however many partitions there
// are.
func (c *Core) failover() error {
	found, err := c.readInitialZnodes()
	if err != nil {
		return err
	}
	var unseen map[int32]*broker
	steps := []struct {
		name string
		do   func() error
	}{
		{"feature node", func() error { return c.setUpFeatures(found.features) }},
		{"log directory events", func() error { return c.zk.DeleteChildren(zkstate.LogDirEventNotificationPath, found.logDirEvents) }},
		{"ISR change notifications", func() error { return c.zk.DeleteChildren(zkstate.ISRChangeNotificationPath, found.isrChanges) }},
		{"brokers", func() error { return c.loadBrokers(found.brokers) }},
		{"topics", func() error { return c.loadTopics(found.topics) }},
		{"mirrored topics", func() error { return c.readMirroredTopics(found.mirrored) }},
		{"brokers that are down", c.reportBrokersDown},
		{"partition states", func() (err error) {
			unseen, err = c.loadStates()
			return err
		}},
		{"deleted topics", func() error { return c.cluster.deleted.Load(found.deletions) }},
		{"deletions", func() error { return c.queueDeletions(found.deletions) }},
		{"followers outside the ISR", func() error {
			_, err := c.fenceEarlierFetches(c.cluster.replicasOn(c.cluster.registered())) // the next step sends all states
			return err
		}},
		{"initial states", c.startStateMachines},
		{"brokers that restarted during the failover", func() error { return c.brokersStarted(unseen, lists.SortedKeys(unseen)) }},
		{"fenced brokers", c.applyFences},
		{"reassignments", c.resumeReassignments},
		{"deletions", c.resumeDeletions},
		{"preferred elections", c.resumePreferredElections},
	}
	for _, step := range steps {
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	if c.cfg.AutoRebalance {
		c.emit(SetTimer{ID: TimerRebalance, After: firstImbalanceCheckDelay})
	}
	c.logf(LogInfo, "Controller is ready (controller epoch %d); live brokers: %s; topics: %d", c.cluster.epoch,
		lists.Join(c.cluster.registered()), len(c.cluster.topics))
	return nil
}

// initialZnodes holds a new controller's first reads: the feature znode and the children of the
// watched directories.
type initialZnodes struct {
	features                                             zkstate.Result
	logDirEvents, isrChanges, brokers, topics, deletions []string
	mirrored                                             []string
}

func (c *Core) readInitialZnodes() (initialZnodes, error) {
	results, err := c.zk.Read(
		zkstate.Get(zkstate.FeaturePath),
		zkstate.Children(zkstate.LogDirEventNotificationPath).Watched(),
		zkstate.Children(zkstate.ISRChangeNotificationPath).Watched(),
		zkstate.Children(zkstate.BrokerIDsPath).Watched(),
		zkstate.Children(zkstate.TopicsPath).Watched(),
		zkstate.Children(zkstate.DeleteTopicsPath).Watched(),
		zkstate.Exists(mirrorstate.TopicsRoot).Watched(),
		zkstate.Children(mirrorstate.TopicsRoot).Watched(),
		zkstate.Children(losses.Root).Watched(), // only a controller creates it
	)
	if err != nil {
		return initialZnodes{}, err
	}
	c.cluster.topicsWithLosses = sortedStrings(results[len(results)-1].Children)
	c.setLossTimer()
	found := initialZnodes{features: results[0]}
	if found.mirrored, err = childrenOf(results[len(results)-2]); err != nil {
		return initialZnodes{}, err
	}
	for i, names := range []*[]string{&found.logDirEvents, &found.isrChanges, &found.brokers, &found.topics, &found.deletions} {
		if *names, err = childrenOf(results[i+1]); err != nil {
			return initialZnodes{}, err
		}
		*names = sortedStrings(*names)
		if r := results[i+1]; r.Err != nil {
			// The read of a missing znode set no watch, so queue another read that watches for its
			// creation.
			c.enqueue(look{r.Path})
		}
	}
	return found, nil
}

// children returns a znode's sorted children and sets a watch. If the znode is missing, it watches
// for its creation.
func (c *Core) children(path string) ([]string, error) {
	names, err := c.unsortedChildren(path)
	return sortedStrings(names), err
}

func (c *Core) unsortedChildren(path string) ([]string, error) {
	results, err := c.zk.Read(zkstate.Children(path).Watched())
	if err != nil {
		return nil, err
	}
	if errors.Is(results[0].Err, zkstate.ErrNoNode) {
		created, err := c.zk.Read(zkstate.Exists(path).Watched())
		if err != nil {
			return nil, err
		}
		if created[0].Err == nil {
			c.enqueue(look{path})
		}
	}
	return childrenOf(results[0])
}

// childrenOf returns the names in the result of a Children operation; a missing znode has none.
func childrenOf(r zkstate.Result) ([]string, error) {
	switch {
	case errors.Is(r.Err, zkstate.ErrNoNode):
		return nil, nil
	case r.Err != nil:
		return nil, fmt.Errorf("reading %s: %w", r.Path, r.Err)
	}
	return r.Children, nil
}

func (c *Core) loadBrokers(names []string) error {
	found, err := c.readBrokers(names)
	if err != nil {
		return err
	}
	for _, id := range lists.SortedKeys(found) {
		c.cluster.brokers[id] = found[id]
		c.connect(id)
	}
	return nil
}

func (c *Core) loadTopics(names []string) error {
	if _, err := c.readTopics(names, false); err != nil {
		return err
	}
	c.cluster.each(func(_ topicref.TopicPartition, _ *topic, p *partition) { p.reassigning = p.assignment.reassigning() })
	return nil
}

// loadStates reads the state of every partition. It removes the brokers that restarted during the
// failover from the live brokers, and returns them.
func (c *Core) loadStates() (unseen map[int32]*broker, err error) {
	changed, err := c.refreshStates(c.cluster.partitionsWhere(func(topicref.TopicPartition, *topic, *partition) bool { return true }))
	if err != nil {
		return nil, err
	}
	// If no controller has handled this broker's own restart, the others may have failed with it.
	outage := c.cluster.restartWentUnhandled(c.cfg.BrokerID, changed)
	unseen = c.cluster.restartedDuringFailover(changed)
	for _, id := range lists.SortedKeys(unseen) {
		c.logf(LogWarn, "Broker %d restarted while there was no controller; handling it as a broker startup", id)
		c.emit(Disconnect{BrokerID: id, BrokerEpoch: unseen[id].epoch})
		delete(c.cluster.brokers, id)
	}
	absent := lists.SortedKeys(unseen)
	if outage {
		absent = c.cluster.absentISRMembers()
	}
	// Kafka never reports a possible loss, so only its removal from the ISRs records its restart.
	reporting, err := c.barnabasBrokers(absent)
	if err != nil {
		return nil, err
	}
	c.cluster.each(func(tp topicref.TopicPartition, _ *topic, p *partition) {
		if p.leadership == nil {
			return
		}
		if c.cluster.mayIgnoreLimit(*p.leadership, c.cfg.BrokerID) {
			p.leadership.limit = nil
		}
		var stayed, restarted []int32
		for _, id := range p.leadership.isr {
			// An ISR member has to confirm its log before it can lead if its broker restarted after
			// the state was written. All members of a leaderless partition have to as well: the
			// previous controller may have left it leaderless because one of them suspected that it
			// had lost records.
			switch b := c.cluster.brokers[id]; {
			case slices.Contains(reporting, id):
				restarted = append(restarted, id)
			case b == nil:
			case b.epoch > changed[tp] || p.leadership.leader == noLeader:
				p.noteReplicaRestart(id)
			default:
				stayed = append(stayed, id)
			}
		}
		mayHaveFailedToo := len(restarted) > 0 || outage && len(stayed) > 1
		if len(stayed) > 0 && mayHaveFailedToo {
			p.check.Presume(stayed, restarted)
		}
	})
	return unseen, nil
}

// restartWentUnhandled reports whether a broker is in an ISR that was written before it registered.
func (c *cluster) restartWentUnhandled(id int32, changed map[topicref.TopicPartition]int64) bool {
	b := c.brokers[id]
	return b != nil && len(c.partitionsWhere(func(tp topicref.TopicPartition, _ *topic, p *partition) bool {
		return p.leadership != nil && slices.Contains(p.leadership.isr, id) && b.epoch > changed[tp]
	})) > 0
}

// absentISRMembers returns the brokers that are in an ISR and not among the live brokers.
func (c *cluster) absentISRMembers() []int32 {
	absent := map[int32]bool{}
	c.each(func(_ topicref.TopicPartition, _ *topic, p *partition) {
		if p.leadership == nil {
			return
		}
		for _, id := range p.leadership.isr {
			if c.brokers[id] == nil {
				absent[id] = true
			}
		}
	})
	return lists.SortedKeys(absent)
}

// restartedDuringFailover returns the brokers that restarted while no controller could see it, and
// that therefore have to be handled as a failure and a startup. A restart shows in an ISR that was
// written before the broker registered. It matters in two cases:
//
// Another ISR member stayed up. The restarted broker may have lost records that the other has (H20
// in docs/design/hazards.md), and a controller that had seen it fail would have removed it from the
// ISR. Barnabas leaves it once the other has responded (Check.Presume). If all members restarted,
// their log reports decide instead (log_reports.go).
//
// The restarted broker is the leader and the only ISR member. It needs a new leader epoch: a
// follower may have fetched records that the leader lost, and could not otherwise detect that those
// offsets now hold other records.
func (c *cluster) restartedDuringFailover(changed map[topicref.TopicPartition]int64) map[int32]*broker {
	unseen := map[int32]*broker{}
	c.each(func(tp topicref.TopicPartition, _ *topic, p *partition) {
		if p.leadership == nil {
			return
		}
		var stayed bool
		var came []*broker
		written := changed[tp]
		for _, id := range p.leadership.isr {
			switch b := c.brokers[id]; {
			case b == nil:
			case b.epoch > written:
				came = append(came, b)
			default:
				stayed = true
			}
		}
		if alone := len(p.leadership.isr) == 1 && len(p.assignment.replicas) > 1; stayed || alone {
			for _, b := range came {
				unseen[b.id] = b
			}
		}
	})
	return unseen
}

// refreshStates reads the partitions' state znodes into the cluster's state, and returns the zxid
// of each one's last change. A partition without a state znode is left unchanged.
func (c *Core) refreshStates(tps []topicref.TopicPartition) (changed map[topicref.TopicPartition]int64, err error) {
	ops := make([]zkstate.Op, len(tps))
	for i, tp := range tps {
		ops[i] = zkstate.Get(zkstate.PartitionStatePath(tp.Topic, tp.Partition))
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	changed = make(map[topicref.TopicPartition]int64, len(tps))
	for i, tp := range tps {
		if errors.Is(results[i].Err, zkstate.ErrNoNode) {
			continue
		}
		if results[i].Err != nil {
			return nil, fmt.Errorf("reading %s: %w", ops[i].Path, results[i].Err)
		}
		l, err := c.cluster.partition(tp).decodeState(results[i])
		if err != nil {
			c.logf(LogError, "The state of partition %s in ZooKeeper is invalid: %v", tp, err)
			continue
		}
		c.cluster.partition(tp).setLeadership(l)
		changed[tp] = results[i].Stat.Mzxid
	}
	return changed, nil
}

// startStateMachines sets the initial state of every replica and partition, and elects missing
// leaders where possible.
func (c *Core) startStateMachines() error {
	all := c.cluster.partitionsWhere(func(_ topicref.TopicPartition, t *topic, p *partition) bool {
		return p.leadership != nil && !t.beingDeleted
	})
	c.outbox.removal.Whole = len(all) == 0 // then no second request follows
	c.broadcastMetadata()
	var online []replica
	c.cluster.each(func(tp topicref.TopicPartition, t *topic, p *partition) {
		for _, id := range p.assignment.replicas {
			if c.cluster.online(id, tp) {
				p.replicas[id] = onlineReplica
				online = append(online, replica{tp, id})
			} else {
				p.replicas[id] = deletionIneligible
			}
		}
		if p.leadership != nil { // the previous controller may have requested the deletion of these
			p.check.Await(slices.Concat(p.assignment.adding, p.assignment.removing), p.leadership.leaderEpoch)
		}
		switch {
		case p.leadership == nil:
			p.state = newPartition
		case c.cluster.online(p.leadership.leader, tp):
			p.state = onlinePartition
		default:
			p.state = offlinePartition
		}
	})
	// The first UpdateMetadata request with partitions includes all of them, even those without a
	// live replica. A broker that has just started has no other metadata, and a client that sees
	// only part of a topic drops what it has for the other partitions. Apache Kafka sends those
	// partitions in a second round, after writing their states.
	if len(all) > 0 {
		c.outbox.removal.Whole = true
		c.outbox.updateAllBrokers(all...)
	}
	if err := c.transitionReplicas(online, onlineReplica); err != nil {
		return err
	}
	var offline []replica
	c.cluster.each(func(tp topicref.TopicPartition, _ *topic, p *partition) {
		for _, id := range p.assignment.replicas {
			if !c.cluster.online(id, tp) {
				offline = append(offline, replica{tp, id})
			}
		}
	})
	if err := c.transitionReplicas(offline, lostReplica); err != nil {
		return err
	}
	_, err := c.bringAllOnline()
	return err
}
