package controller

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// isrChangesNotified handles ISR changes that leaders wrote to ZooKeeper themselves (inter-broker
// protocol before 2.7-IV2). It reads the states, sends them to every broker, and deletes the
// notifications.
func (c *Core) isrChangesNotified() error {
	names, err := c.children(zkstate.ISRChangeNotificationPath)
	if err != nil || len(names) == 0 {
		return err
	}
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Get(zkstate.ISRChangeNotificationPath + "/" + name)
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return err
	}
	changed := map[topicref.TopicPartition]bool{}
	for i, r := range results {
		if r.Err != nil {
			continue
		}
		tps, err := zkstate.DecodeISRChange(r.Data)
		if err != nil {
			c.logf(LogWarn, "Removing the invalid ISR change notification %s: %v", ops[i].Path, err)
			continue
		}
		for _, tp := range tps {
			if known := tp; c.cluster.partition(known) != nil {
				changed[known] = true
			}
		}
	}
	tps := sortedPartitions(changed)
	if len(tps) > 0 {
		if _, err := c.refreshStates(tps); err != nil {
			return err
		}
		c.broadcastMetadata(tps...)
		if err := c.dropUnassignedFromISR(tps); err != nil {
			return err
		}
		c.cluster.markDue(completeIfCaughtUp, tps...)
	}
	return c.zk.DeleteChildren(zkstate.ISRChangeNotificationPath, names)
}

// isrProposal is one partition of an AlterPartition request.
type isrProposal struct {
	tp   topicref.TopicPartition
	want leadership
	// epochs holds each member's broker epoch as the leader saw it, parallel to want.isr. It is nil
	// before request version 3.
	epochs []int64
}

// isrResult is the outcome of a proposal: the state for the response, or an error.
type isrResult struct {
	state          leadership
	err            *kerr.Error
	why            string // the reason for a rejection, for the log
	needsEpochBump bool   // the leader's state may be stale: bump the leader epoch
}

// alterPartition handles AlterPartition (api 56, KIP-497), by which a leader asks to change the
// ISRs of its partitions.
func (c *Core) alterPartition(id uint64, req *kmsg.AlterPartitionRequest) error {
	resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
	if b := c.cluster.brokers[req.BrokerID]; b == nil || b.epoch != req.BrokerEpoch {
		c.logf(LogInfo, "Rejected AlterPartition from broker %d: broker epoch %d is stale", req.BrokerID, req.BrokerEpoch)
		resp.ErrorCode = kerr.StaleBrokerEpoch.Code
		c.respond(id, resp)
		return nil
	}
	proposals, unknown := c.proposalsOf(req)
	if slices.ContainsFunc(proposals, func(w isrProposal) bool { return w.want.recovery < 0 || w.want.recovery > recovering }) {
		c.logf(LogInfo, "Rejected AlterPartition from broker %d: it has an unknown leader recovery state", req.BrokerID)
		resp.ErrorCode = kerr.UnknownServerError.Code // as in Kafka
		c.respond(id, resp)
		return nil
	}
	outcomes := map[topicref.TopicPartition]isrResult{}
	var accepted []isrProposal
	var needsEpochBump []topicref.TopicPartition
	var ops []zkstate.Op
	rejected := 0
	for _, w := range proposals {
		if v, settled := c.checkProposal(req, w); settled {
			outcomes[w.tp] = v
			if v.err != nil {
				rejected++
				if rejected <= lists.Shown {
					c.logf(LogInfo, "Rejected AlterPartition from broker %d for partition %s (%s): %s", req.BrokerID, w.tp, w.want, v.why)
				}
			}
			if v.needsEpochBump {
				needsEpochBump = append(needsEpochBump, w.tp)
			}
			continue
		}
		w.want.controllerEpoch = c.cluster.epoch
		accepted = append(accepted, w)
		ops = append(ops, zkstate.Set(zkstate.PartitionStatePath(w.tp.Topic, w.tp.Partition), encodeState(w.want), w.want.version))
	}
	if more := rejected - lists.Shown; more > 0 {
		c.logf(LogInfo, "Rejected AlterPartition from broker %d for %d more of its request's partitions", req.BrokerID, more)
	}
	results, err := c.zk.Write(ops...)
	if err != nil {
		return err
	}
	var stale []topicref.TopicPartition
	for i, w := range accepted {
		switch {
		case results[i].Err == nil:
			l := w.want
			l.version = results[i].Stat.Version
			c.cluster.partition(w.tp).leadership = &l
			outcomes[w.tp] = isrResult{state: l}
		case errors.Is(results[i].Err, zkstate.ErrBadVersion):
			outcomes[w.tp] = isrResult{err: kerr.InvalidUpdateVersion}
			stale = append(stale, w.tp)
		default:
			c.logf(LogError, "Cannot write the ISR of partition %s to ZooKeeper: %v", w.tp, results[i].Err)
			outcomes[w.tp] = isrResult{err: kerr.UnknownServerError}
		}
	}
	if err := c.reloadChangedStates(stale); err != nil {
		return err
	}
	if err := c.reelectLeaders(needsEpochBump); err != nil {
		return err
	}
	var succeeded []topicref.TopicPartition
	for _, w := range proposals {
		if outcomes[w.tp].err == nil {
			succeeded = append(succeeded, w.tp)
		}
	}
	if len(succeeded) > 0 {
		c.broadcastMetadata(succeeded...)
	}
	resp.Topics = append(unknown, c.responseTopics(req, outcomes)...)
	c.respond(id, resp)
	c.cluster.markDue(completeIfCaughtUp, succeeded...)
	return nil
}

// reloadChangedStates reloads partition states that another writer changed in ZooKeeper, and bumps
// their leader epochs. Otherwise the leader would keep its stale partition epoch, and all its
// AlterPartition requests would fail.
func (c *Core) reloadChangedStates(tps []topicref.TopicPartition) error {
	if len(tps) == 0 {
		return nil
	}
	if _, err := c.refreshStates(tps); err != nil {
		return err
	}
	for _, tp := range tps {
		c.logf(LogWarn, "The state of partition %s was changed in ZooKeeper by another writer: %s", tp, c.cluster.partition(tp).leadership)
	}
	return c.reelectLeaders(tps)
}

// reelectLeaders elects the partitions' current leaders again, in a new leader epoch. The new epoch
// is needed because a broker ignores a LeaderAndIsr request with the epoch that it already has.
func (c *Core) reelectLeaders(tps []topicref.TopicPartition) error {
	var led reassignmentBatch
	for _, tp := range tps {
		p := c.cluster.partition(tp)
		if slices.Contains(c.cluster.onlineReplicas(tp, p.assignment.replicas), p.leadership.leader) {
			led = append(led, newReassignment(tp, p, p.assignment))
		} else {
			c.outbox.updateAllBrokers(tp)
		}
	}
	if err := c.storeNextEpochs(led); err != nil {
		return err
	}
	c.logFailures(led)
	for _, r := range led {
		c.outbox.leaderAndISR(c, c.cluster.onlineReplicas(r.tp, r.p.assignment.replicas), r.tp, false)
	}
	c.outbox.flush(c)
	return nil
}

// proposalsOf returns the proposals of a request. Since version 2, topics are identified by id;
// unknown holds the error responses for unknown ids.
func (c *Core) proposalsOf(req *kmsg.AlterPartitionRequest) (proposals []isrProposal, unknown []kmsg.AlterPartitionResponseTopic) {
	for _, t := range req.Topics {
		name := t.Topic
		if req.Version >= 2 {
			var ok bool
			name, ok = c.cluster.topicNames[t.TopicID]
			if !ok {
				out := kmsg.AlterPartitionResponseTopic{TopidID: t.TopicID}
				for _, p := range t.Partitions {
					out.Partitions = append(out.Partitions, kmsg.AlterPartitionResponseTopicPartition{
						Partition: p.Partition, ErrorCode: kerr.UnknownTopicID.Code})
				}
				unknown = append(unknown, out)
				continue
			}
		}
		for _, p := range t.Partitions {
			w := isrProposal{tp: topicref.TopicPartition{Topic: name, Partition: p.Partition}, want: leadership{leader: req.BrokerID, leaderEpoch: p.LeaderEpoch,
				isr: p.NewISR, recovery: p.LeaderRecoveryState, version: p.PartitionEpoch, limit: c.cluster.proposedLimit(&p.UnknownTags, req.BrokerEpoch)}}
			if req.Version >= 3 {
				w.want.isr = nil
				for _, member := range p.NewEpochISR {
					w.want.isr = append(w.want.isr, member.BrokerID)
					w.epochs = append(w.epochs, member.BrokerEpoch)
				}
			}
			proposals = append(proposals, w)
		}
	}
	return proposals, unknown
}

// checkProposal returns a result and true for a proposal that needs no write, because it is
// rejected or already applied. The order of the checks is part of the protocol: the error tells the
// leader what to do next.
func (c *Core) checkProposal(req *kmsg.AlterPartitionRequest, w isrProposal) (isrResult, bool) {
	refuse := func(e *kerr.Error, why string) (isrResult, bool) {
		return isrResult{err: e, why: why}, true
	}
	p := c.cluster.partition(w.tp)
	if p == nil || p.leadership == nil {
		return refuse(kerr.UnknownTopicOrPartition, "unknown partition")
	}
	now := *p.leadership
	switch {
	case w.want.version > now.version || w.want.leaderEpoch > now.leaderEpoch:
		// The leader has a newer epoch, so this controller may have been replaced. The leader
		// should look for the new one. Or the state znode was put back by hand before this controller's
		// election, which restarts its version. Only a new leader epoch gives the leader that version,
		// and a replaced controller cannot write one.
		v, settled := refuse(kerr.NotController, "the leader has a newer epoch than this controller")
		mayBePutBack := now.version == 0 && now.controllerEpoch < c.cluster.epoch
		v.needsEpochBump = mayBePutBack && w.want.leaderEpoch == now.leaderEpoch
		return v, settled
	case w.want.leaderEpoch < now.leaderEpoch:
		return refuse(kerr.FencedLeaderEpoch, "stale leader epoch")
	case w.want.version < now.version && w.want.sameState(now):
		// The proposal is already in effect: the leader is retrying after a lost response. Return
		// success again. This case has to precede the partition epoch check, which the retry would
		// fail.
		return isrResult{state: now}, true
	case w.want.version < now.version:
		return refuse(kerr.InvalidUpdateVersion, "stale partition epoch")
	case w.want.leader != now.leader:
		return refuse(kerr.InvalidRequest, "the broker is not the leader")
	case w.want.recovery == recovering && len(w.want.isr) > 1:
		return refuse(kerr.InvalidRequest, "the ISR of a recovering leader must contain only the leader")
	case now.recovery == recovered && w.want.recovery == recovering:
		return refuse(kerr.InvalidRequest, "the leader recovery state cannot change from RECOVERED to RECOVERING")
	case !slices.Contains(w.want.isr, now.leader):
		return refuse(kerr.InvalidRequest, "the ISR must contain the leader")
	case !lists.Subset(w.want.isr, p.assignment.replicas):
		// The leader has a stale assignment: a previous controller wrote the new one and failed
		// before sending it. Bump the leader epoch to send it now, or the leader would repeat this
		// request forever.
		v, settled := refuse(kerr.InvalidRequest, "the ISR must contain only assigned replicas")
		v.needsEpochBump = true
		return v, settled
	case req.Version < 2 && now.leaderEpoch == 0 && slices.Contains(c.cluster.recentlyDeletedTopics, w.tp.Topic):
		// A topic of this name was deleted recently, and the request has no topic id, so it may be
		// a late request from the deleted topic's leader. Accepting it would leave the current
		// leader with a stale partition epoch. If the current leader did send it, that leader
		// retries in the next leader epoch.
		v, settled := refuse(kerr.FencedLeaderEpoch, "the request may be for a deleted topic of the same name")
		v.needsEpochBump = true
		return v, settled
	}
	if lists.Subset(w.want.isr, now.isr) && lists.Subset(now.isr, w.want.isr) {
		// The leader withdraws a change whose earlier attempt may still arrive (H59). The write raises
		// the partition epoch, which invalidates that attempt. Or it changes only its commit limit.
		return isrResult{}, false
	}
	if req.Version == 0 {
		// Skip the check below, that the new ISR members are alive, for request version 0. Kafka
		// 2.7 to 3.1 sends that version, and its controllers do not make the check either. A
		// rejection would be harmful: after any error other than those above, a 2.8 leader retries
		// from within its callback, finds its own entry still queued, and never changes the ISR
		// again in this leader epoch. The leader's lag check removes a dead member instead, and the
		// controller removes a stopping one when its session ends.
		return isrResult{}, false
	}
	for i, member := range w.want.isr {
		// Reject members that are dead or shutting down (KIP-841), or that restarted since the
		// leader saw them fetch (KIP-903).
		ineligible := !c.cluster.alive(member) || !slices.Contains(now.isr, member) && !c.cluster.mayJoinISR(member, w.tp, now)
		if !ineligible && w.epochs != nil && w.epochs[i] != unknownEpoch {
			ineligible = w.epochs[i] != c.cluster.brokers[member].epoch
		}
		if ineligible && req.Version > 1 {
			return refuse(kerr.IneligibleReplica, "a replica in the new ISR is not eligible")
		} else if ineligible {
			return refuse(kerr.OperationNotAttempted, "a replica in the new ISR is not eligible")
		}
	}
	return isrResult{}, false
}

func (c *Core) responseTopics(req *kmsg.AlterPartitionRequest, outcomes map[topicref.TopicPartition]isrResult) []kmsg.AlterPartitionResponseTopic {
	var topics []kmsg.AlterPartitionResponseTopic
	var last string
	for _, tp := range sortedPartitions(outcomes) {
		if len(topics) == 0 || last != tp.Topic {
			last = tp.Topic
			out := kmsg.AlterPartitionResponseTopic{Topic: tp.Topic}
			if t := c.cluster.topics[tp.Topic]; t != nil && req.Version >= 2 {
				out.TopidID = t.id
			}
			topics = append(topics, out)
		}
		t := &topics[len(topics)-1]
		v := outcomes[tp]
		part := kmsg.AlterPartitionResponseTopicPartition{Partition: tp.Partition}
		if v.err != nil {
			part.ErrorCode = v.err.Code
		} else {
			part.LeaderID, part.LeaderEpoch, part.ISR = v.state.leader, v.state.leaderEpoch, v.state.isr
			part.LeaderRecoveryState, part.PartitionEpoch = v.state.recovery, v.state.version
		}
		t.Partitions = append(t.Partitions, part)
	}
	return topics
}
