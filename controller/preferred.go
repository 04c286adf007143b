package controller

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// This file handles preferred leader elections. They are requested through the znode
// /admin/preferred_replica_election or the ElectLeaders API, or start automatically when a broker
// leads too few of its preferred partitions (leader.imbalance.*). ElectLeaders can also request an
// unclean election.

func (c *Core) resumePreferredElections() error { return c.preferredElectionNodeChanged() }

// preferredElectionNodeChanged runs the elections in /admin/preferred_replica_election, deletes the
// znode, and watches for the next one.
func (c *Core) preferredElectionNodeChanged() error {
	if _, err := c.zk.Read(zkstate.Exists(zkstate.PreferredReplicaElectionPath).Watched()); err != nil {
		return err
	}
	results, err := c.zk.Read(zkstate.Get(zkstate.PreferredReplicaElectionPath))
	switch {
	case err != nil:
		return err
	case errors.Is(results[0].Err, zkstate.ErrNoNode):
		return nil
	case results[0].Err != nil:
		return results[0].Err
	}
	asked, err := zkstate.DecodePreferredReplicaElection(results[0].Data)
	if err != nil {
		c.logf(LogError, "Removing %s, which is invalid: %v", zkstate.PreferredReplicaElectionPath, err)
	}
	var named, tps []topicref.TopicPartition
	seen := map[topicref.TopicPartition]bool{}
	for _, tp := range asked {
		known := tp
		if seen[known] {
			continue
		}
		seen[known], named = true, append(named, known)
		if c.electionError(known) == nil && !c.isLedByPreferredReplica(known) {
			tps = append(tps, known)
		}
	}
	c.logSkippedElections(named)
	return c.electPreferredLeaders(tps, nil, func(electionOutcomes) error { return c.removePreferredElectionNode(results[0].Stat) })
}

// electionOutcomes has the error of each partition for which an election was held.
type electionOutcomes = map[topicref.TopicPartition]error

// electPreferredLeaders holds preferred elections and then calls then, which may be in a later event. Only
// the partitions whose leaders can hold writes wait for a handover. request is that of plannedElection.
func (c *Core) electPreferredLeaders(tps []topicref.TopicPartition, request *uint64, then func(electionOutcomes) error) error {
	e := plannedElection{partitions: func() []topicref.TopicPartition { return tps }, successor: c.successorBy(forPreferred), request: request}
	changes, err := c.leaderChangesOf(e)
	if err != nil {
		return err
	}
	outcomes, err := c.bringOnline(slices.DeleteFunc(slices.Clone(tps), func(tp topicref.TopicPartition) bool {
		_, waits := changes[tp]
		return waits
	}), forPreferred)
	if err != nil {
		return err
	}
	if len(changes) == 0 {
		return then(outcomes)
	}
	waiting := sortedPartitions(changes)
	e.partitions = func() []topicref.TopicPartition {
		return slices.DeleteFunc(slices.Clone(waiting), func(tp topicref.TopicPartition) bool {
			return c.electionError(tp) != nil || c.isLedByPreferredReplica(tp)
		})
	}
	e.run = func() error {
		for _, tp := range waiting {
			if c.electionError(tp) == nil && c.isLedByPreferredReplica(tp) {
				outcomes[tp] = nil // another election was faster
			}
		}
		later, err := c.bringOnline(e.partitions(), forPreferred)
		if err != nil {
			return err
		}
		maps.Copy(outcomes, later)
		return then(outcomes)
	}
	return c.beginHandover(e, changes)
}

// removePreferredElectionNode deletes the request znode only if it is still the one that was read.
// A version check is not enough: a znode that was deleted and created again is back at version 0.
func (c *Core) removePreferredElectionNode(read zkstate.Stat) error {
	const path = zkstate.PreferredReplicaElectionPath
	results, err := c.zk.Read(zkstate.Exists(path))
	if err != nil {
		return err
	}
	if results[0].Err == nil && results[0].Stat.Mzxid == read.Mzxid {
		if results, err = c.zk.WriteOnce(zkstate.Delete(path, read.Version)); err != nil {
			return err
		}
	}
	if err := results[0].Err; err != nil && !zkio.NeedsReread(err) {
		c.logf(LogError, "Cannot remove %s: %v", path, err)
		return nil
	}
	c.enqueue(look{path})
	return nil
}

// electionError returns the reason why a partition cannot have an election, or nil if it can.
func (c *Core) electionError(tp topicref.TopicPartition) *partitionError {
	switch p := c.cluster.partition(tp); {
	case p == nil || p.leadership == nil:
		return noPartition
	case c.cluster.queuedForDeletion(tp.Topic):
		return &partitionError{kerr.InvalidTopicException.Code, "The topic is being deleted"}
	}
	return nil
}

// logSkippedElections logs the partitions that cannot have an election. A request through the znode
// gets no other feedback.
func (c *Core) logSkippedElections(named []topicref.TopicPartition) {
	var unknown, deleted []string
	for _, tp := range named {
		if why := c.electionError(tp); why == noPartition {
			quoted := strconv.Quote(tp.String()) // quote the name, since the znode may contain arbitrary text
			unknown = append(unknown, quoted[1:len(quoted)-1])
		} else if why != nil {
			deleted = append(deleted, tp.String())
		}
	}
	if len(unknown) > 0 {
		c.logf(LogWarn, "Skipping replica leader election for partitions that do not exist: %s", lists.Abbreviate(unknown))
	}
	if len(deleted) > 0 {
		c.logf(LogWarn, "Skipping replica leader election for partitions of topics that are being deleted: %s", lists.Abbreviate(deleted))
	}
}

func (c *Core) isLedByPreferredReplica(tp topicref.TopicPartition) bool {
	p := c.cluster.partition(tp)
	return p.leadership != nil && len(p.assignment.replicas) > 0 && p.leadership.leader == p.assignment.replicas[0]
}

// The election types of ElectLeaders (KIP-460).
const (
	electPreferredType int8 = 0
	electUncleanType   int8 = 1
)

// electLeaders handles ElectLeaders (api 43).
func (c *Core) electLeaders(id uint64, req *kmsg.ElectLeadersRequest) error {
	s, failure := forPreferred, kerr.PreferredLeaderNotAvailable
	switch req.ElectionType {
	case electPreferredType:
	case electUncleanType:
		s, failure = forOfflineUnclean, kerr.EligibleLeadersNotAvailable
	default:
		c.respond(id, errorResponse(req, kerr.InvalidRequest))
		return nil
	}
	partitionErrors := map[topicref.TopicPartition]*partitionError{}
	var electing []topicref.TopicPartition
	named := c.partitionsToElect(req)
	if req.Topics != nil {
		c.logSkippedElections(named)
	}
	for _, tp := range named {
		partitionErrors[tp] = c.electionError(tp)
		if partitionErrors[tp] != nil {
			continue
		}
		if c.electionNeeded(tp, s) {
			electing = append(electing, tp)
		} else {
			// Kafka's text for this error ends with a period, which kerr's description lacks.
			partitionErrors[tp] = &partitionError{kerr.ElectionNotNeeded.Code, kerr.ElectionNotNeeded.Description + "."}
		}
	}
	respond := func(outcomes electionOutcomes) error {
		for _, tp := range electing {
			// An election that waits for log reports is not a failure: the response to the client is
			// delayed until the metadata shows a leader.
			if outcome, held := outcomes[tp]; !held || outcome != nil && !errors.Is(outcome, errAwaitingLogs) {
				partitionErrors[tp] = &partitionError{failure.Code,
					"Failed to elect leader for partition " + tp.String() + " under strategy " + kafkaStrategies[s]}
			}
		}
		c.respond(id, electLeadersResponse(req, partitionErrors))
		return nil
	}
	if s == forPreferred {
		return c.electPreferredLeaders(electing, &id, respond)
	}
	outcomes, err := c.bringOnline(electing, s)
	if err != nil {
		return err
	}
	return respond(outcomes)
}

func electLeadersResponse(req *kmsg.ElectLeadersRequest, partitionErrors map[topicref.TopicPartition]*partitionError) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	for _, tp := range sortedPartitions(partitionErrors) {
		failed := partitionErrors[tp]
		if req.Topics == nil && failed != nil && failed.code == kerr.ElectionNotNeeded.Code {
			continue // a request for all partitions omits those that need no election
		}
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != tp.Topic {
			resp.Topics = append(resp.Topics, kmsg.ElectLeadersResponseTopic{Topic: tp.Topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		part := kmsg.ElectLeadersResponseTopicPartition{Partition: tp.Partition}
		if failed != nil {
			part.ErrorCode, part.ErrorMessage = failed.code, &failed.text
		}
		t.Partitions = append(t.Partitions, part)
	}
	return resp
}

func (c *Core) partitionsToElect(req *kmsg.ElectLeadersRequest) []topicref.TopicPartition {
	if req.Topics == nil {
		return c.cluster.partitionsWhere(func(topicref.TopicPartition, *topic, *partition) bool { return true })
	}
	named := map[topicref.TopicPartition]bool{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			named[topicref.TopicPartition{Topic: t.Topic, Partition: p}] = true
		}
	}
	return sortedPartitions(named)
}

func (c *Core) electionNeeded(tp topicref.TopicPartition, s strategy) bool {
	if s == forPreferred {
		return !c.isLedByPreferredReplica(tp)
	}
	return !c.cluster.alive(c.cluster.partition(tp).leadership.leader) // also true of noLeader
}

// rebalanceLeaders runs preferred leader elections for each broker whose imbalance exceeds
// leader.imbalance.per.broker.percentage, for the partitions in which it is online and in the ISR.
func (c *Core) rebalanceLeaders() error {
	c.emit(SetTimer{ID: TimerRebalance, After: c.cfg.RebalanceInterval})
	preferred := map[int32][]topicref.TopicPartition{}
	c.cluster.each(func(tp topicref.TopicPartition, t *topic, p *partition) {
		if !t.queuedForDeletion && len(p.assignment.replicas) > 0 {
			preferred[p.assignment.replicas[0]] = append(preferred[p.assignment.replicas[0]], tp)
		}
	})
	for _, id := range lists.SortedKeys(preferred) {
		led := 0
		var candidates []topicref.TopicPartition
		for _, tp := range preferred[id] {
			p := c.cluster.partition(tp)
			if p.leadership == nil || p.leadership.leader == id {
				led++
				continue
			}
			if c.cluster.online(id, tp) && slices.Contains(p.leadership.isr, id) && !c.yieldsToWholeReplica(id, tp, *p.leadership) {
				candidates = append(candidates, tp)
			}
		}
		others, all := len(preferred[id])-led, len(preferred[id])
		if others*100 <= c.cfg.RebalancePercent*all || len(candidates) == 0 || c.cluster.fenceRecords[id].onProbation(c.now) {
			continue
		}
		c.logf(LogInfo, "Leader imbalance: broker %d leads %d of the %s for which it is the preferred "+
			"leader; starting an election for %d", id, led, phrase.Count(all, "partition"), len(candidates))
		if err := c.electPreferredLeaders(candidates, nil, func(electionOutcomes) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}
