package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/internal/protocol/mirrorstate"
)

// outbox collects the controller requests of one step of a procedure, and sends at most one request
// of each kind to each broker. LeaderAndIsr goes first, then UpdateMetadata for the same partitions
// to all brokers, then StopReplica.
type outbox struct {
	// leaders holds each broker's partitions for LeaderAndIsr. A partition's flag marks a new
	// replica.
	leaders map[int32]*partitionSet
	// stops holds each broker's partitions for StopReplica. A partition's flag asks the broker to
	// delete the replica.
	stops map[int32]*partitionSet
	// states holds the partitions for UpdateMetadata. The request goes to metadataBrokers, or to
	// every registered broker if toAll is set.
	states          partitionSet
	metadataBrokers []int32
	toAll           bool
	// removal goes with that request; see removed_topics.go.
	removal removal.Request

	// The fields below are for the leader elections that compare the replicas' logs; see
	// log_reports.go.
	compared         partitionSet            // elected by comparing logs; flagged if those of all replicas
	lengths          map[int32]*partitionSet // by broker: the partitions for ListOffsets
	startReportTimer bool
}

func partitionSetFor(sets *map[int32]*partitionSet, broker int32) *partitionSet {
	set := (*sets)[broker]
	if set == nil {
		if *sets == nil {
			*sets = map[int32]*partitionSet{}
		}
		set = &partitionSet{}
		(*sets)[broker] = set
	}
	return set
}

func (o *outbox) clear() { *o = outbox{} }

// leaderAndISR queues a LeaderAndIsr request to the given brokers and UpdateMetadata to all. With
// isNew, a broker may create the replica in any online log directory; without it, the replica is
// expected to exist. A replica that is being added is always new until it has joined the ISR.
func (o *outbox) leaderAndISR(c *Core, to []int32, tp topicref.TopicPartition, isNew bool) {
	for _, id := range to {
		if c.cluster.brokers[id] != nil {
			partitionSetFor(&o.leaders, id).add(tp, isNew || c.cluster.partition(tp).isAddingAndNeverInISR(id))
		}
	}
	o.updateAllBrokers(tp)
}

func (o *outbox) stopReplica(c *Core, to int32, tp topicref.TopicPartition, deleteIt bool) {
	if c.cluster.brokers[to] != nil {
		partitionSetFor(&o.stops, to).add(tp, deleteIt)
	}
}

// updateMetadata queues an UpdateMetadata request with the live brokers and the given partitions.
func (o *outbox) updateMetadata(to []int32, tps ...topicref.TopicPartition) {
	o.metadataBrokers = append(o.metadataBrokers, to...)
	for _, tp := range tps {
		o.states.add(tp, false)
	}
}

// updateAllBrokers is like updateMetadata, but for every registered broker.
func (o *outbox) updateAllBrokers(tps ...topicref.TopicPartition) {
	o.toAll = true
	o.updateMetadata(nil, tps...)
}

// wholeMetadata queues an UpdateMetadata request with all partitions, and with the deletions that these
// brokers may have missed.
func (o *outbox) wholeMetadata(c *Core, to []int32) {
	o.removal.Whole = true
	for _, name := range lists.SortedKeys(c.cluster.droppedTopics) {
		o.removal.Removed = append(o.removal.Removed, c.cluster.droppedTopics[name]...)
	}
	o.updateMetadata(to, c.cluster.partitionsWhere(func(_ topicref.TopicPartition, t *topic, p *partition) bool {
		if t.beingDeleted {
			return slices.ContainsFunc(to, func(id int32) bool { return t.pendingDeletionAcks[id] })
		}
		return p.leadership != nil
	})...)
}

// removeTopic queues an UpdateMetadata request that takes a topic out of these brokers' metadata.
func (o *outbox) removeTopic(to []int32, t removal.Topic) {
	o.updateMetadata(to)
	o.removal.Removed = append(o.removal.Removed, t)
}

// flush sends what was collected.
func (o *outbox) flush(c *Core) {
	o.flushLeaderAndISR(c)
	o.flushMetadata(c)
	o.flushStopReplicas(c)
	o.flushListOffsets(c)
	o.clear()
}

func (o *outbox) flushLeaderAndISR(c *Core) {
	version := c.cfg.IBP.requestVersion(leaderAndISRVersions)
	var compared, comparedAll []topicref.TopicPartition
	for _, name := range o.compared.topics() {
		for number, all := range o.compared.of(name) {
			p := topicref.TopicPartition{Topic: name, Partition: number}
			compared = append(compared, p)
			if all {
				comparedAll = append(comparedAll, p)
			}
		}
	}
	for _, id := range lists.SortedKeys(o.leaders) {
		req := &kmsg.LeaderAndISRRequest{
			Version: version, ControllerID: c.cfg.BrokerID, ControllerEpoch: c.cluster.epoch, BrokerEpoch: c.cluster.brokers[id].epoch,
		}
		var leaderIDs []int32
		var withLosses []string
		mirrored := map[string]*mirrorstate.Topic{}
		set := o.leaders[id]
		for _, name := range set.topics() {
			t := c.cluster.topics[name]
			if t == nil {
				continue
			}
			c.cluster.noteRoleOfKept(t, id)
			if c.cluster.hasLosses(name) {
				withLosses = append(withLosses, name)
			}
			if m := c.cluster.mirrorOf(name); m != nil {
				mirrored[name] = m.Topic
			}
			states := make([]kmsg.LeaderAndISRRequestTopicPartition, 0, set.maxLen(name))
			for number, isNew := range set.of(name) {
				p := t.partition(number)
				if p == nil || p.leadership == nil {
					continue
				}
				states = append(states, leaderAndISRState(topicref.TopicPartition{Topic: name, Partition: number}, p, isNew))
				if !slices.Contains(leaderIDs, p.leadership.leader) {
					leaderIDs = append(leaderIDs, p.leadership.leader)
				}
			}
			if len(states) > 0 {
				req.TopicStates = append(req.TopicStates, kmsg.LeaderAndISRRequestTopicState{Topic: name, TopicID: t.id, PartitionStates: states})
			}
		}
		slices.Sort(leaderIDs)
		for _, leader := range leaderIDs {
			if e, ok := c.endpointAt(leader, c.cfg.leaderListener()); ok {
				req.LiveLeaders = append(req.LiveLeaders, kmsg.LeaderAndISRRequestLiveLeader{BrokerID: leader, Host: e.Host, Port: e.Port})
			}
		}
		if len(req.TopicStates) > 0 {
			if c.cfg.IBP.topicIDs() { // else the log of a deleted topic could pass as eligible
				req.UnknownTags = elr.Asking()
			}
			logreport.Ask(req, compared)
			logreport.NameComparedAll(req, comparedAll)
			logreport.NameLosses(req, withLosses)
			logreport.AskForDamage(req)
			mirrorstate.Name(req, mirrored)
			c.send(id, req)
		}
	}
}

func leaderAndISRState(tp topicref.TopicPartition, p *partition, isNew bool) kmsg.LeaderAndISRRequestTopicPartition {
	return kmsg.LeaderAndISRRequestTopicPartition{
		Topic: tp.Topic, Partition: tp.Partition,
		ControllerEpoch: p.leadership.controllerEpoch, Leader: p.leadership.leader, LeaderEpoch: p.leadership.leaderEpoch,
		ISR: p.leadership.isr, ZKVersion: p.leadership.version,
		Replicas: p.assignment.replicas, AddingReplicas: p.assignment.adding, RemovingReplicas: p.assignment.removing,
		IsNew: isNew, LeaderRecoveryState: p.leadership.recovery, UnknownTags: p.leadership.limit.Tags(),
	}
}

func (o *outbox) flushMetadata(c *Core) {
	if !o.toAll && len(o.metadataBrokers) == 0 {
		return
	}
	// The states are the same for every broker, so they are built once and shared.
	var topics []kmsg.UpdateMetadataRequestTopicState
	for _, name := range o.states.topics() {
		t := c.cluster.topics[name]
		if t == nil {
			continue
		}
		states := make([]kmsg.UpdateMetadataRequestTopicPartition, 0, min(o.states.maxLen(name), len(t.partitions)))
		for number := range o.states.of(name) {
			if p := t.partition(number); p != nil && (p.leadership != nil || t.beingDeleted) {
				states = append(states, c.metadataState(topicref.TopicPartition{Topic: name, Partition: number}, t, p))
			}
		}
		if len(states) > 0 {
			topics = append(topics, kmsg.UpdateMetadataRequestTopicState{Topic: name, TopicID: t.id, PartitionStates: states})
		}
	}
	brokers := c.liveBrokers()
	for _, id := range c.cluster.registered() {
		if !o.toAll && !slices.Contains(o.metadataBrokers, id) {
			continue
		}
		req := c.emptyUpdateMetadata(id, brokers)
		req.TopicStates = topics
		o.removal.Attach(req)
		c.cluster.brokers[id].forgetReplacedBy(req)
		c.send(id, req)
	}
}

func (c *Core) emptyUpdateMetadata(to int32, live []kmsg.UpdateMetadataRequestLiveBroker) *kmsg.UpdateMetadataRequest {
	return &kmsg.UpdateMetadataRequest{Version: c.cfg.IBP.requestVersion(updateMetadataVersions),
		ControllerID: c.cfg.BrokerID, ControllerEpoch: c.cluster.epoch, BrokerEpoch: c.cluster.brokers[to].epoch, LiveBrokers: live}
}

func (c *Core) metadataState(tp topicref.TopicPartition, t *topic, p *partition) kmsg.UpdateMetadataRequestTopicPartition {
	l := leadership{controllerEpoch: c.cluster.epoch}
	if p.leadership != nil {
		l = *p.leadership
	}
	if t.beingDeleted {
		// For a topic that is being deleted, UpdateMetadata carries the special leader id -2, and
		// the initial leader epoch and partition epoch.
		l.leader, l.leaderEpoch, l.version = leaderInDeletion, initialLeaderEpoch, 0
		c.cluster.deleted.DeletionAnnounced(t.id)
	}
	return kmsg.UpdateMetadataRequestTopicPartition{
		Topic: tp.Topic, Partition: tp.Partition, ControllerEpoch: l.controllerEpoch,
		Leader: l.leader, LeaderEpoch: l.leaderEpoch, ISR: l.isr, ZKVersion: l.version, Replicas: p.assignment.replicas,
		OfflineReplicas: c.cluster.offlineReplicas(tp, p.assignment.replicas), UnknownTags: p.shownLimit().Tags(),
	}
}

// securityProtocols are the numbers that the protocols have on the wire.
var securityProtocols = map[string]int16{"PLAINTEXT": 0, "SSL": 1, "SASL_PLAINTEXT": 2, "SASL_SSL": 3}

func (c *Core) liveBrokers() []kmsg.UpdateMetadataRequestLiveBroker {
	var live []kmsg.UpdateMetadataRequestLiveBroker
	for _, id := range c.cluster.registered() {
		info := c.cluster.brokers[id].info
		b := kmsg.UpdateMetadataRequestLiveBroker{ID: id, Rack: info.Rack}
		for _, e := range info.Endpoints {
			b.Endpoints = append(b.Endpoints, kmsg.UpdateMetadataRequestLiveBrokerEndpoint{
				Port: e.Port, Host: e.Host, ListenerName: e.Listener, SecurityProtocol: securityProtocols[e.Protocol],
			})
		}
		live = append(live, b)
	}
	return live
}

func (c *Core) emptyStopReplica(to int32) kmsg.StopReplicaRequest {
	return kmsg.StopReplicaRequest{Version: c.cfg.IBP.requestVersion(stopReplicaVersions),
		ControllerID: c.cfg.BrokerID, ControllerEpoch: c.cluster.epoch, BrokerEpoch: c.cluster.brokers[to].epoch}
}

func (o *outbox) flushStopReplicas(c *Core) {
	for _, id := range lists.SortedKeys(o.stops) {
		base := c.emptyStopReplica(id)
		if base.Version >= 3 {
			base.Topics = o.stopTopics(c, id, func(bool) bool { return true })
			c.send(id, &base)
			continue
		}
		// Before version 3 (KIP-570), the delete flag applies to the whole request, so each value
		// needs its own request.
		for _, deleteThem := range []bool{true, false} {
			req := base
			req.DeletePartitions = deleteThem
			req.Topics = o.stopTopics(c, id, func(d bool) bool { return d == deleteThem })
			if len(req.Topics) > 0 {
				c.send(id, &req)
			}
		}
	}
}

func (o *outbox) stopTopics(c *Core, id int32, want func(deleteIt bool) bool) []kmsg.StopReplicaRequestTopic {
	var topics []kmsg.StopReplicaRequestTopic
	for _, name := range o.stops[id].topics() {
		t := kmsg.StopReplicaRequestTopic{Topic: name}
		for number, deleteIt := range o.stops[id].of(name) {
			if want(deleteIt) {
				t.Partitions = append(t.Partitions, number)
				t.PartitionStates = append(t.PartitionStates, kmsg.StopReplicaRequestTopicPartitionState{
					Partition: number, LeaderEpoch: c.cluster.leaderEpochForStop(topicref.TopicPartition{Topic: name, Partition: number}), Delete: deleteIt,
				})
			}
		}
		if len(t.Partitions) > 0 {
			topics = append(topics, t)
		}
	}
	return topics
}

// send queues a request for a registered broker.
func (c *Core) send(id int32, req kmsg.Request) {
	c.cluster.deleted.AttachControl(id, req)
	c.sendAsIs(id, req)
}

// sendAsIs is send for a request that has its step of an undelete already.
func (c *Core) sendAsIs(id int32, req kmsg.Request) {
	b := c.cluster.brokers[id]
	b.pendingResponses++
	c.emit(Send{BrokerID: id, BrokerEpoch: b.epoch, Request: req})
}

// endpointOf returns a broker's endpoint for controller requests.
func (c *Core) endpointOf(id int32) (Endpoint, bool) { return c.endpointAt(id, c.cfg.Listener) }

func (c *Core) endpointAt(id int32, listener string) (Endpoint, bool) {
	b := c.cluster.brokers[id]
	if b == nil {
		return Endpoint{}, false
	}
	for _, e := range b.info.Endpoints {
		if e.Listener == listener {
			return Endpoint{BrokerID: id, BrokerEpoch: b.epoch, Listener: e.Listener, Protocol: e.Protocol, Host: e.Host, Port: e.Port}, true
		}
	}
	return Endpoint{}, false
}

// connect emits the Connect effect that must precede requests to a broker.
func (c *Core) connect(id int32) {
	e, ok := c.endpointOf(id)
	if !ok {
		c.logf(LogError, "Broker %d has no listener %q, so the controller cannot send it requests", id, c.cfg.Listener)
		return
	}
	c.emit(Connect{To: e})
}

// broadcastMetadata sends every broker the list of live brokers and the state of these partitions.
func (c *Core) broadcastMetadata(tps ...topicref.TopicPartition) {
	c.outbox.updateAllBrokers(tps...)
	c.outbox.flush(c)
}
