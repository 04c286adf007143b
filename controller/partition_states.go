package controller

import (
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

type partitionState int8

const (
	nonExistentPartition partitionState = iota
	newPartition
	onlinePartition
	offlinePartition
)

func (s partitionState) String() string {
	return [...]string{"NonExistent", "New", "Online", "Offline"}[s]
}

// partitionTransitions gives, for each state, the states that it may be entered from.
var partitionTransitions = map[partitionState][]partitionState{
	newPartition:         {nonExistentPartition},
	onlinePartition:      {newPartition, onlinePartition, offlinePartition},
	offlinePartition:     {newPartition, onlinePartition, offlinePartition},
	nonExistentPartition: {offlinePartition},
}

// setPartitionStates makes the transitions that need no election or request: to New, Offline and
// NonExistent.
func (c *Core) setPartitionStates(tps []topicref.TopicPartition, to partitionState) {
	for _, tp := range c.validTransitions(tps, to) {
		c.cluster.partition(tp).state = to
	}
}

// validTransitions gives the partitions for which the transition is legal, and logs the others.
func (c *Core) validTransitions(tps []topicref.TopicPartition, to partitionState) []topicref.TopicPartition {
	var legal []topicref.TopicPartition
	for _, tp := range tps {
		p := c.cluster.partition(tp)
		switch {
		case p == nil:
			c.stateChangef(LogWarn, "Cannot change unknown partition %s to state %s", tp, to)
		case !slices.Contains(partitionTransitions[to], p.state):
			c.stateChangef(LogError, "Invalid state change of partition %s from %s to %s", tp, p.state, to)
		default:
			legal = append(legal, tp)
		}
	}
	return legal
}

// strategy selects the rule by which a partition's leader is elected.
type strategy int8

const (
	forOffline strategy = iota
	// forOfflineUnclean allows a leader from outside the ISR regardless of the topic's config,
	// because an admin client requested it.
	forOfflineUnclean
	forReassigned
	forPreferred
	forControlledShutdown
	forFenced
	forDamaged
	forUnansweredLeader
)

func (s strategy) String() string {
	return [...]string{"leader offline", "unclean election requested", "reassignment", "preferred leader", "controlled shutdown",
		"broker fenced or link broken", "leader's log damaged", "leader's ISR changes cannot reach the controller"}[s]
}

// kafkaStrategies are Kafka's names for the strategies, as its ElectLeaders error messages show
// them.
var kafkaStrategies = map[strategy]string{forPreferred: "PreferredReplicaPartitionLeaderElectionStrategy",
	forOfflineUnclean: "OfflinePartitionLeaderElectionStrategy(true)"}

// errNoLeader is the outcome of an election that found no eligible replica.
var errNoLeader = errors.New("no replica is eligible as leader")

// bringOnline elects a leader for each partition: the first leader for a new partition, otherwise
// by the strategy. It returns each partition's outcome, and an error only if this broker is no
// longer the controller.
func (c *Core) bringOnline(tps []topicref.TopicPartition, s strategy) (map[topicref.TopicPartition]error, error) {
	outcomes := make(map[topicref.TopicPartition]error, len(tps))
	var fresh, electing []topicref.TopicPartition
	for _, tp := range c.validTransitions(tps, onlinePartition) {
		if c.cluster.partition(tp).state == newPartition {
			fresh = append(fresh, tp)
		} else {
			electing = append(electing, tp)
		}
	}
	led, err := c.initializeLeaderAndISR(fresh, outcomes)
	if err != nil {
		return nil, err
	}
	electing = append(electing, led...)
	for len(electing) > 0 {
		if electing, err = c.elect(electing, s, outcomes); err != nil {
			return nil, err
		}
	}
	c.reportFailedElections(outcomes, s)
	for _, tp := range sortedPartitions(outcomes) {
		if outcomes[tp] != nil {
			continue
		}
		p := c.cluster.partition(tp)
		if c.debugging() {
			c.stateChangef(LogDebug, "Partition %s changed from %s to Online: %s", tp, p.state, p.leadership)
		}
		p.state = onlinePartition
	}
	c.outbox.flush(c)
	return outcomes, nil
}

// initializeLeaderAndISR writes the first state of partitions that never had a leader. The first
// online replica leads, and all online replicas form the ISR. It returns the partitions that
// already have a state znode; they need a normal election.
func (c *Core) initializeLeaderAndISR(tps []topicref.TopicPartition, outcomes map[topicref.TopicPartition]error) (alreadyLed []topicref.TopicPartition, err error) {
	var ready, offline []topicref.TopicPartition
	var parents, nodes, states []zkstate.Op
	var first []leadership
	for _, tp := range tps {
		online := c.cluster.onlineReplicas(tp, c.cluster.partition(tp).assignment.replicas)
		if len(online) == 0 {
			outcomes[tp] = fmt.Errorf("%w: replicas %s are all offline", errNoLeader, lists.Join(c.cluster.partition(tp).assignment.replicas))
			offline = append(offline, tp)
			continue
		}
		l := leadership{leader: online[0], leaderEpoch: initialLeaderEpoch, isr: online, controllerEpoch: c.cluster.epoch}
		first = append(first, l)
		if len(ready) == 0 || ready[len(ready)-1].Topic != tp.Topic {
			parents = append(parents, zkstate.Create(zkstate.TopicPartitionsPath(tp.Topic), nil))
		}
		nodes = append(nodes, zkstate.Create(zkstate.TopicPartitionPath(tp.Topic, tp.Partition), nil))
		states = append(states, zkstate.Create(zkstate.PartitionStatePath(tp.Topic, tp.Partition), encodeState(l)))
		ready = append(ready, tp)
	}
	if err := c.loadExistingStates(offline); err != nil {
		return nil, err
	}
	for _, ops := range [][]zkstate.Op{parents, nodes} {
		if _, err := c.zk.Write(ops...); err != nil {
			return nil, err
		}
	}
	results, err := c.zk.Write(states...)
	if err != nil {
		return nil, err
	}
	for i, tp := range ready {
		p := c.cluster.partition(tp)
		switch {
		case results[i].Err == nil:
			l := first[i]
			p.leadership = &l
			outcomes[tp] = nil
			c.outbox.leaderAndISR(c, l.isr, tp, true)
		case errors.Is(results[i].Err, zkstate.ErrNodeExists):
			p.state = offlinePartition
			alreadyLed = append(alreadyLed, tp)
		default:
			outcomes[tp] = results[i].Err
		}
	}
	return alreadyLed, nil
}

// loadExistingStates makes those of the new partitions offline that have a state znode, as the ones of
// an undeleted topic do. They have records, which a reassignment of a new partition would not copy.
func (c *Core) loadExistingStates(tps []topicref.TopicPartition) error {
	states, err := c.readStates(tps, map[topicref.TopicPartition]error{})
	if err != nil {
		return err
	}
	for _, tp := range sortedPartitions(states) {
		p := c.cluster.partition(tp)
		p.leadership = new(states[tp])
		p.state = offlinePartition
		c.outbox.updateAllBrokers(tp)
	}
	return nil
}

// elect runs one round of leader elections, based on the current state znodes. It returns the
// partitions whose znode changed between the read and the write; the caller retries those.
func (c *Core) elect(tps []topicref.TopicPartition, s strategy, outcomes map[topicref.TopicPartition]error) (again []topicref.TopicPartition, err error) {
	current, err := c.readStates(tps, outcomes)
	if err != nil {
		return nil, err
	}
	unclean, err := c.uncleanAllowed(current, s)
	if err != nil {
		return nil, err
	}
	var winners []topicref.TopicPartition
	var ops []zkstate.Op
	var won []electionResult
	lost := lossesByTopic{}
	for _, tp := range sortedPartitions(current) {
		v := c.chooseLeaderAndISR(tp, current[tp], s, unclean[tp.Topic])
		if !v.Elected {
			outcomes[tp] = c.deferElection(tp, v.Result, s)
			continue
		}
		if v.Loss != "" {
			lost.addElection(c, tp, v)
		}
		won = append(won, v)
		winners = append(winners, tp)
		ops = append(ops, zkstate.Set(zkstate.PartitionStatePath(tp.Topic, tp.Partition), encodeState(v.leadership), current[tp].version))
	}
	if err := c.recordLosses(lost); err != nil {
		return nil, err
	}
	results, err := c.zk.Write(ops...)
	if err != nil {
		return nil, err
	}
	var elected []storedElection
	for i, tp := range winners {
		switch {
		case results[i].Err == nil:
			v, p := won[i], c.cluster.partition(tp)
			v.version = results[i].Stat.Version
			elected = append(elected, storedElection{tp: tp, before: current[tp], result: v, allowed: unclean[tp.Topic]})
			p.leadership = new(v.leadership)
			p.check.Elected(v.Result, v.leaderEpoch)
			outcomes[tp] = nil
			if p.reassigning && lists.Subset(p.assignment.target(), v.isr) {
				// No ISR change may follow that would complete the reassignment.
				c.cluster.markDue(completeIfCaughtUp, tp)
			}
			if v.Compared {
				c.outbox.compared.add(tp, v.Loss == extension.LossCompared)
			}
			c.outbox.leaderAndISR(c, c.electionRecipients(tp, s), tp, false)
		case errors.Is(results[i].Err, zkstate.ErrBadVersion):
			again = append(again, tp)
		default:
			outcomes[tp] = results[i].Err
		}
	}
	c.reportElections(elected, s)
	c.reportComparisons(elected, s)
	return again, nil
}

// readStates reads the partitions' state znodes. It records unreadable or unusable states as errors
// in outcomes.
func (c *Core) readStates(tps []topicref.TopicPartition, outcomes map[topicref.TopicPartition]error) (map[topicref.TopicPartition]leadership, error) {
	ops := make([]zkstate.Op, len(tps))
	for i, tp := range tps {
		ops[i] = zkstate.Get(zkstate.PartitionStatePath(tp.Topic, tp.Partition))
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	states := make(map[topicref.TopicPartition]leadership, len(tps))
	for i, tp := range tps {
		if results[i].Err != nil {
			outcomes[tp] = fmt.Errorf("reading the partition state: %w", results[i].Err)
			continue
		}
		l, err := c.cluster.partition(tp).decodeState(results[i])
		switch {
		case err != nil:
			outcomes[tp] = err
		case l.controllerEpoch > c.cluster.epoch:
			outcomes[tp] = fmt.Errorf("the partition state was written by a newer controller (epoch %d)", l.controllerEpoch)
		default:
			states[tp] = l
		}
	}
	return states, nil
}

// updateStates applies change to the partitions' state znodes, and retries where another writer was
// faster. It returns the resulting states, changed or not, and records errors in failed.
func (c *Core) updateStates(tps []topicref.TopicPartition, failed map[topicref.TopicPartition]error,
	change func(topicref.TopicPartition, leadership) (_ leadership, changed bool)) (map[topicref.TopicPartition]leadership, error) {
	states := make(map[topicref.TopicPartition]leadership, len(tps))
	for len(tps) > 0 {
		current, err := c.readStates(tps, failed)
		if err != nil {
			return nil, err
		}
		var changing []topicref.TopicPartition
		var ops []zkstate.Op
		for _, tp := range sortedPartitions(current) {
			l, changed := change(tp, current[tp])
			if !changed {
				states[tp] = l
				continue
			}
			l.controllerEpoch = c.cluster.epoch
			current[tp], changing = l, append(changing, tp)
			ops = append(ops, zkstate.Set(zkstate.PartitionStatePath(tp.Topic, tp.Partition), encodeState(l), l.version))
		}
		results, err := c.zk.Write(ops...)
		if err != nil {
			return nil, err
		}
		tps = nil
		for i, tp := range changing {
			switch l := current[tp]; {
			case errors.Is(results[i].Err, zkstate.ErrBadVersion):
				tps = append(tps, tp)
			case results[i].Err != nil:
				failed[tp] = fmt.Errorf("writing the partition state: %w", results[i].Err)
			default:
				l.version = results[i].Stat.Version
				states[tp] = l
			}
		}
	}
	return states, nil
}

// uncleanAllowed returns the topics that allow a leader from outside the ISR. It reads only the
// configs of topics that need such a leader.
func (c *Core) uncleanAllowed(current map[topicref.TopicPartition]leadership, s strategy) (map[string]bool, error) {
	allowed := map[string]bool{}
	if s != forOffline && s != forOfflineUnclean {
		return allowed, nil
	}
	var names []string
	var ops []zkstate.Op
	for _, tp := range sortedPartitions(current) {
		if len(names) > 0 && names[len(names)-1] == tp.Topic || c.cluster.partition(tp).check.HasTrustedMember(c.candidate(tp, current[tp]).forCheck(false)) {
			continue
		}
		names = append(names, tp.Topic)
		ops = append(ops, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, tp.Topic)))
	}
	if s == forOfflineUnclean {
		for _, name := range names {
			allowed[name] = true
		}
		return allowed, nil
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		allowed[name] = c.uncleanByConfig(name, results[i])
	}
	return allowed, nil
}

func (c *Core) uncleanByConfig(topic string, config zkstate.Result) bool {
	switch {
	case errors.Is(config.Err, zkstate.ErrNoNode):
		return c.cfg.UncleanElection()
	case config.Err != nil:
		c.logf(LogError, "Cannot read the config of topic %s, so unclean leader election stays off for it: %v", topic, config.Err)
		return false
	}
	value, set, err := decodeUncleanElection(config.Data)
	switch {
	case err != nil:
		c.logf(LogError, "The config of topic %s is invalid, so unclean leader election stays off for it: %v", topic, err)
		return false
	case set:
		return value
	}
	return c.cfg.UncleanElection()
}

// candidate builds the input for a partition's election.
func (c *Core) candidate(tp topicref.TopicPartition, current leadership) candidate {
	p := c.cluster.partition(tp)
	return candidate{
		current: current, replicas: p.assignment.replicas, adding: p.assignment.adding, online: c.cluster.onlineReplicas(tp, p.assignment.replicas),
		unconfirmed: p.check.Unconfirmed(), fences: c.cluster.fences, stopping: lists.SortedKeys(c.cluster.shuttingDown),
	}
}

// chooseLeaderAndISR picks a partition's new leader and ISR by the given strategy.
func (c *Core) chooseLeaderAndISR(tp topicref.TopicPartition, current leadership, s strategy, unclean bool) electionResult {
	p, in := c.cluster.partition(tp), c.candidate(tp, current)
	if s == forPreferred || s == forControlledShutdown {
		in.unconfirmed = slices.Concat(in.unconfirmed, c.joinedSinceReview(tp, current.isr))
	}
	if s != forPreferred {
		in.replicas = c.bestFirst(p, in.replicas, current.isr)
	}
	var v electionResult
	switch s {
	case forOffline, forOfflineUnclean:
		v.Result = p.check.Elect(in.forCheck(unclean), c.now)
		v.leadership = current.withLeader(v.Leader, v.ISR)
		if v.Leader == c.cfg.BrokerID && in.inISR(v.Leader) && v.Loss == "" {
			v.limit = current.limit // this broker is known to obey it, so its restart ends no eligibility
		}
		if !in.inISR(v.Leader) && !v.Eligible && c.cfg.IBP.leaderRecovery() {
			v.recovery = recovering // KIP-704
		}
	case forReassigned:
		in.replicas = c.bestFirst(p, p.assignment.target(), current.isr)
		v.leadership, v.Elected = electReassigned(in)
	case forDamaged:
		in.replicas = c.wholeSuccessors(tp, current)
		v.leadership, v.Elected = electReassigned(in)
	case forPreferred:
		in.online = lists.Filter(in.online, func(id int32) bool { return c.mayTakeOver(id, current) && !c.yieldsToWholeReplica(id, tp, current) })
		v.leadership, v.Elected = electPreferred(in)
	case forFenced:
		v.leadership, v.Elected = electAroundFault(in, c.cluster.fences, c.cfg.BrokerID, c.cluster.topics[tp.Topic].minISR)
	case forUnansweredLeader:
		v.leadership, v.Elected = current.withLeader(current.leader, current.isr), in.eligible(current.leader)
	case forControlledShutdown:
		in.online = c.reachableReplicas(tp, in.replicas)
		in.stopping = append(in.stopping, p.leadership.leader) // it is not marked yet during its handover
		v.leadership, v.Elected = electControlledShutdown(in)
	}
	v.Leader, v.ISR, v.controllerEpoch = v.leader, v.isr, c.cluster.epoch
	return v
}

// bestFirst puts the candidates of an election in the order of preference. A damaged replica serves most
// offsets and one that is cut off none, so fences weigh more.
func (c *Core) bestFirst(p *partition, ids, isr []int32) []int32 {
	return c.cluster.fences.BestFirst(p.damagedLast(ids), isr, c.cfg.BrokerID)
}

// electionRecipients returns the brokers that must receive an election's result.
func (c *Core) electionRecipients(tp topicref.TopicPartition, s strategy) []int32 {
	a := c.cluster.partition(tp).assignment
	switch s {
	case forReassigned:
		return a.target()
	case forPreferred:
		return a.replicas
	case forControlledShutdown, forFenced, forDamaged, forUnansweredLeader:
		return c.reachableReplicas(tp, a.replicas)
	default:
		return c.cluster.onlineReplicas(tp, a.replicas)
	}
}

// reachableReplicas returns the replicas on registered brokers whose log directory is online.
// Unlike onlineReplicas, it includes brokers in controlled shutdown.
func (c *Core) reachableReplicas(tp topicref.TopicPartition, ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool {
		return c.cluster.brokers[id] == nil || c.cluster.offlineDirs[id][tp]
	})
}

// bringAllOnline tries to elect a leader for every partition that has none.
func (c *Core) bringAllOnline() (map[topicref.TopicPartition]error, error) {
	return c.bringOnline(c.cluster.partitionsWhere(func(_ topicref.TopicPartition, t *topic, p *partition) bool {
		return !t.beingDeleted && (p.state == newPartition || p.state == offlinePartition)
	}), forOffline)
}

// uncleanElectionEnabled retries the elections of leaderless partitions, in the named topic or in
// all topics if name is empty.
func (c *Core) uncleanElectionEnabled(name string) error {
	_, err := c.bringOnline(c.cluster.partitionsWhere(func(tp topicref.TopicPartition, t *topic, p *partition) bool {
		return (name == "" || tp.Topic == name) && !t.beingDeleted && (p.state == newPartition || p.state == offlinePartition)
	}), forOffline)
	return err
}
