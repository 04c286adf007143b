package controller

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/zkstate"
)

// readBrokers reads the named broker registrations and sets a watch on each. An invalid
// registration is logged and ignored: that broker is not part of the cluster.
func (c *Core) readBrokers(names []string) (map[int32]*broker, error) {
	var ids []int32
	var ops []zkstate.Op
	for _, name := range names {
		id, ok := parseID(name)
		if !ok {
			c.logf(LogWarn, "Ignoring %s/%s: the name is not a broker id", zkstate.BrokerIDsPath, name)
			continue
		}
		ids = append(ids, id)
		ops = append(ops, zkstate.Get(zkstate.BrokerIDPath(id)).Watched())
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	found := map[int32]*broker{}
	for i, id := range ids {
		if errors.Is(results[i].Err, zkstate.ErrNoNode) {
			continue
		}
		if results[i].Err != nil {
			return nil, fmt.Errorf("reading %s: %w", ops[i].Path, results[i].Err)
		}
		info, err := zkstate.DecodeBroker(id, results[i].Data)
		if err != nil {
			c.logf(LogError, "Ignoring broker %d: its registration in ZooKeeper is invalid: %v", id, err)
			continue
		}
		found[id] = &broker{id: id, epoch: results[i].Stat.Czxid, info: info}
	}
	return found, nil
}

// barnabasBrokers returns those of the brokers that have a znode which Kafka does not create.
func (c *Core) barnabasBrokers(ids []int32) ([]int32, error) {
	ops := make([]zkstate.Op, len(ids))
	for i, id := range ids {
		ops[i] = zkstate.Exists(zkstate.LogDirGenerationPath(id))
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	return lists.Filter(ids, func(id int32) bool { return results[slices.Index(ids, id)].Err == nil }), nil
}

// brokersChanged compares the registrations in ZooKeeper with the known brokers. A registration
// with a newer czxid means that the broker restarted between two reads. That is handled as a
// failure followed by a startup.
func (c *Core) brokersChanged() error {
	names, err := c.children(zkstate.BrokerIDsPath)
	if err != nil {
		return err
	}
	found, err := c.readBrokers(names)
	if err != nil {
		return err
	}
	var arrived, bounced, lost []int32
	for _, id := range lists.SortedKeys(found) {
		switch known := c.cluster.brokers[id]; {
		case known == nil:
			arrived = append(arrived, id)
		case found[id].epoch > known.epoch:
			bounced = append(bounced, id)
		}
	}
	for _, id := range c.cluster.registered() {
		if found[id] == nil {
			lost = append(lost, id)
		}
	}
	if len(arrived)+len(bounced)+len(lost) == 0 {
		return nil
	}
	c.reportBrokers(arrived, bounced, lost, lists.SortedKeys(found))
	if err := c.brokersStarted(found, arrived); err != nil {
		return err
	}
	if err := c.brokersLost(bounced); err != nil {
		return err
	}
	if err := c.brokersStarted(found, bounced); err != nil {
		return err
	}
	return c.brokersLost(lost)
}

// brokersStarted handles broker startups. All brokers learn of the new ones, and the new ones get
// the full metadata before their LeaderAndIsr requests. Then the work that waited for them is
// resumed.
func (c *Core) brokersStarted(found map[int32]*broker, ids []int32) error {
	if len(ids) == 0 {
		return nil
	}
	before := c.cluster.registered()
	for _, id := range ids {
		c.cluster.brokers[id] = found[id]
		delete(c.cluster.offlineDirs, id)
		c.connect(id)
	}
	c.outbox.updateMetadata(before)
	c.outbox.flush(c)
	c.outbox.wholeMetadata(c, ids)
	c.outbox.flush(c)
	theirs := c.cluster.replicasOn(ids)
	raised, err := c.fenceEarlierFetches(theirs)
	if err != nil {
		return err
	}
	for _, tp := range raised {
		c.outbox.leaderAndISR(c, c.reachableReplicas(tp, c.cluster.partition(tp).assignment.replicas), tp, false)
	}
	for _, r := range theirs {
		c.cluster.partition(r.TopicPartition).noteReplicaRestart(r.broker)
	}
	if err := c.transitionReplicas(theirs, onlineReplica); err != nil {
		return err
	}
	return c.resumeWorkForReplicas(theirs)
}

// resumeWorkForReplicas resumes the elections, reassignments and deletions that waited for these
// replicas to come back online.
func (c *Core) resumeWorkForReplicas(back []replica) error {
	if _, err := c.bringAllOnline(); err != nil {
		return err
	}
	for _, r := range back {
		if p := c.cluster.partition(r.TopicPartition); p != nil && p.reassigning && slices.Contains(p.assignment.target(), r.broker) {
			c.cluster.markDue(resumeOrComplete, r.TopicPartition)
		}
	}
	return c.resumeDeletionOf(topicsOf(back))
}

// brokersLost handles broker failures: their partitions get new leaders, and they leave the ISRs.
func (c *Core) brokersLost(ids []int32) error {
	if len(ids) == 0 {
		return nil
	}
	c.dropPendingAcks(ids)
	for _, id := range ids {
		c.emit(Disconnect{BrokerID: id, BrokerEpoch: c.cluster.brokers[id].epoch})
		delete(c.cluster.brokers, id)
		delete(c.cluster.shuttingDown, id)
		delete(c.cluster.offlineDirs, id)
	}
	if err := c.replicasLost(c.cluster.replicasOn(ids)); err != nil {
		return err
	}
	return c.resumeDeletions()
}

// replicasLost handles replicas that went offline. It elects new leaders, then shrinks the ISRs,
// then pauses the topic deletions that need those replicas.
func (c *Core) replicasLost(gone []replica) error {
	var deleting, serving []replica
	for _, r := range gone {
		c.cluster.partition(r.TopicPartition).check.Offline(r.broker)
		c.cluster.noteResignation(r)
		if c.cluster.beingDeleted(r.Topic) {
			deleting = append(deleting, r)
		} else {
			serving = append(serving, r)
		}
	}
	if err := c.keepUntilSurvivorResponds(serving); err != nil {
		return err
	}
	c.setPartitionStates(c.cluster.partitionsWhere(func(tp topicref.TopicPartition, t *topic, p *partition) bool {
		return !t.beingDeleted && p.leadership != nil && !c.cluster.online(p.leadership.leader, tp)
	}), offlinePartition)
	elected, err := c.bringAllOnline()
	if err != nil {
		return err
	}
	if err := c.transitionReplicas(serving, lostReplica); err != nil {
		return err
	}
	if err := c.failDeletion(deleting); err != nil {
		return err
	}
	anyElected := slices.ContainsFunc(sortedPartitions(elected), func(tp topicref.TopicPartition) bool { return elected[tp] == nil })
	if len(serving) == 0 && !anyElected {
		// No UpdateMetadata request was sent above, so send the new list of live brokers.
		c.broadcastMetadata()
	}
	return nil
}

// brokerInfoChanged applies changed endpoints, rack or features of a broker that stayed registered.
func (c *Core) brokerInfoChanged(id int32) error {
	results, err := c.zk.Read(zkstate.Get(zkstate.BrokerIDPath(id)).Watched())
	known := c.cluster.brokers[id]
	switch {
	case err != nil:
		return err
	case errors.Is(results[0].Err, zkstate.ErrNoNode) || known == nil:
		return nil // the watch on /brokers/ids reports added and removed brokers
	case results[0].Err != nil:
		return results[0].Err
	case results[0].Stat.Czxid != known.epoch:
		return c.brokersChanged()
	}
	info, err := zkstate.DecodeBroker(id, results[0].Data)
	if err != nil {
		c.logf(LogError, "Keeping the previous registration of broker %d: the new one is invalid: %v", id, err)
		return nil
	}
	if sameBroker(known.info, info) {
		return nil
	}
	c.logf(LogInfo, "Broker %d changed its endpoints, rack or features", id)
	known.info = info
	c.connect(id)
	c.broadcastMetadata()
	return nil
}

func sameBroker(a, b zkstate.Broker) bool {
	sameRack := a.Rack == b.Rack || a.Rack != nil && b.Rack != nil && *a.Rack == *b.Rack
	sameFeatures := slices.EqualFunc(lists.SortedKeys(a.Features), lists.SortedKeys(b.Features), func(x, y string) bool {
		return x == y && a.Features[x] == b.Features[y]
	})
	return sameRack && sameFeatures && slices.Equal(a.Endpoints, b.Endpoints)
}

// handleLeaderAndISRResponse learns from a broker's response which of its replicas are in an
// offline log directory and which are back online. Kafka's controller ignores the latter: there, a
// partition stays without a leader until a broker starts or an election is requested.
func (c *Core) handleLeaderAndISRResponse(id int32, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse) error {
	if resp.ErrorCode != 0 {
		c.logf(LogError, "Broker %d rejected a LeaderAndIsr request: %v", id, kerr.ErrorForCode(resp.ErrorCode))
		c.noteRefusedRequest(c.cluster.brokers[id])
		return nil
	}
	known := c.cluster.offlineDirs[id]
	now := map[topicref.TopicPartition]bool{}
	for _, tp := range sortedPartitions(known) {
		now[tp] = true
	}
	var newlyLost, back []replica
	codes := leaderAndISRErrors(c, resp)
	for _, p := range codes {
		switch p.code {
		case 0, kerr.StaleControllerEpoch.Code:
			// The error means that the replica is online and already has this leader epoch. The
			// request may be a retry of the one that brought the replica back.
			if known[p.tp] && c.cluster.partition(p.tp) != nil {
				back = append(back, replica{p.tp, id})
			}
			delete(now, p.tp)
		case kerr.KafkaStorageError.Code:
			at := c.cluster.partition(p.tp)
			if at != nil && at.replicas[id] == deletionStarted {
				// The replica is being deleted. Do not mark it offline: the response to the
				// StopReplica request, which is not sent again, tells whether the deletion
				// succeeded.
				continue
			}
			if !known[p.tp] && at != nil {
				newlyLost = append(newlyLost, replica{p.tp, id})
			}
			now[p.tp] = true
		default:
			c.logf(LogWarn, "Broker %d rejected LeaderAndIsr for partition %s: %v", id, p.tp, kerr.ErrorForCode(p.code))
		}
	}
	c.cluster.offlineDirs[id] = now
	due, confirmed, short := c.storeLogReports(id, req, resp, codes)
	confirmed = append(confirmed, c.storeDamageReports(id, resp, codes)...)
	if err := c.recordLosses(short); err != nil {
		return err
	}
	if len(newlyLost) > 0 {
		// The response does not tell a failed log directory from a full disk, damage or a deletion.
		c.logf(LogWarn, "Broker %d reports offline replicas, and its log has the cause; replicas offline: %d", id, len(newlyLost))
		if err := c.replicasLost(newlyLost); err != nil {
			return err
		}
	}
	if err := c.handleReplicasBackOnline(id, req, back); err != nil {
		return err
	}
	if err := c.resumeElections(due, confirmed); err != nil {
		return err
	}
	return c.compareReturned(id, logreport.Returned(resp))
}

// handleReplicasBackOnline handles the replicas that the response to req reported as online again.
func (c *Core) handleReplicasBackOnline(id int32, req *kmsg.LeaderAndISRRequest, back []replica) error {
	back = slices.DeleteFunc(back, func(r replica) bool { return c.cluster.partition(r.TopicPartition) == nil })
	if len(back) == 0 {
		return nil
	}
	c.logf(LogInfo, "Broker %d reports that replicas are back online: %d", id, len(back))
	sentEpochs := leaderEpochsSent(req)
	for _, r := range back {
		c.outbox.updateAllBrokers(r.TopicPartition)
		if l := c.cluster.partition(r.TopicPartition).leadership; l != nil && l.leaderEpoch != sentEpochs[r.TopicPartition] {
			// The leader epoch changed after req was sent, and the new state went only to the
			// replicas that were online then. Send it to this broker too.
			c.outbox.leaderAndISR(c, []int32{id}, r.TopicPartition, false)
		}
	}
	c.outbox.flush(c)
	return c.resumeWorkForReplicas(back)
}

func leaderEpochsSent(req *kmsg.LeaderAndISRRequest) map[topicref.TopicPartition]int32 {
	sentEpochs := map[topicref.TopicPartition]int32{}
	for _, t := range req.TopicStates {
		for _, p := range t.PartitionStates {
			sentEpochs[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.LeaderEpoch
		}
	}
	return sentEpochs
}

type partitionCode struct {
	tp   topicref.TopicPartition
	code int16
}

// leaderAndISRErrors returns the error code of each partition in a response. It resolves the topic
// ids that responses use since version 5.
func leaderAndISRErrors(c *Core, resp *kmsg.LeaderAndISRResponse) []partitionCode {
	var found []partitionCode
	for _, p := range resp.Partitions {
		found = append(found, partitionCode{topicref.TopicPartition{Topic: p.Topic, Partition: p.Partition}, p.ErrorCode})
	}
	for _, t := range resp.Topics {
		name, ok := c.cluster.topicNames[t.TopicID]
		if !ok {
			continue
		}
		for _, p := range t.Partitions {
			found = append(found, partitionCode{topicref.TopicPartition{Topic: name, Partition: p.Partition}, p.ErrorCode})
		}
	}
	return found
}

// logDirsFailed handles log directory notifications (a directory failed or is back online). It
// sends those brokers LeaderAndIsr for all their replicas; replicas in a failed directory get
// KAFKA_STORAGE_ERROR.
func (c *Core) logDirsFailed() error {
	names, err := c.children(zkstate.LogDirEventNotificationPath)
	if err != nil || len(names) == 0 {
		return err
	}
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Get(zkstate.LogDirEventNotificationPath + "/" + name)
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return err
	}
	var ids []int32
	for i, r := range results {
		if r.Err != nil {
			continue
		}
		id, err := zkstate.DecodeLogDirEvent(r.Data)
		if err != nil {
			c.logf(LogWarn, "Removing the invalid log directory notification %s: %v", ops[i].Path, err)
			continue
		}
		if !slices.Contains(ids, id) && c.cluster.brokers[id] != nil {
			ids = append(ids, id)
		}
	}
	replicas := c.cluster.replicasOn(ids)
	for _, r := range replicas {
		// The change from New to Online sends nothing, and a reassignment would wait for ever.
		if p := c.cluster.partition(r.TopicPartition); p.replicas[r.broker] == newReplica && p.leadership != nil {
			c.outbox.leaderAndISR(c, []int32{r.broker}, r.TopicPartition, false)
		}
	}
	if err := c.transitionReplicas(replicas, onlineReplica); err != nil {
		return err
	}
	return c.zk.DeleteChildren(zkstate.LogDirEventNotificationPath, names)
}
