package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/undelete"
)

// UpdateMetadata, key 6, versions 0 to 8, from the controller. Changes by version:
//
//	1  several endpoints for a broker
//	2  racks
//	3  listener names
//	4  offline replicas
//	5  broker epoch (KIP-380); partitions grouped by topic
//	6  flexible encoding
//	7  topic ids
//	8  whether the controller is a KRaft one
//
// Migration to KRaft (KIP-866) is not supported, so requests of a KRaft controller are refused.
func (d *Dispatcher) updateMetadata(c *call, req *kmsg.UpdateMetadataRequest) {
	resp := kmsg.NewPtrUpdateMetadataResponse()
	err := error(kerr.ClusterAuthorizationFailed)
	if d.mayCluster(c, kmsg.ACLOperationClusterAction) {
		control, _ := undelete.Read[undelete.Control](&req.UnknownTags)
		err = errLateControl
		d.lateRequests.Admit(req.ControllerEpoch, req.BrokerEpoch, control.Serial, func() { err = d.applyMetadata(req) })
	} else if d.cfg.OnMetadataDenied != nil {
		d.cfg.OnMetadataDenied(c.subject.Principal.String(), req.BrokerEpoch)
	}
	if err != nil {
		logging.Named(d.log, logging.StateChange).WithError(err).WithField("controller", req.ControllerID).Info("Rejected an UpdateMetadata request")
	}
	if err == nil && removal.InRequest(req).Whole {
		removal.ResponseTo(req, cachedTopics(d.deps.Metadata.Load())).Attach(resp)
	}
	resp.ErrorCode, _ = errorCodeAndMessage(err)
	c.respond(resp)
}

func cachedTopics(s *metadata.Snapshot) []removal.Cached {
	topics := make([]removal.Cached, 0, s.TopicCount())
	for t := range s.Topics() {
		last := t.Partitions[len(t.Partitions)-1] // the metadata has no topic without partitions
		topics = append(topics, removal.Cached{Topic: removal.TopicOf(t.Name, t.ID), Partitions: last.ID + 1})
	}
	return topics
}

func (d *Dispatcher) applyMetadata(req *kmsg.UpdateMetadataRequest) error {
	if req.IsKRaftController {
		return refusal.New(kerr.UnknownServerError, fromKRaftController)
	}
	// A newer broker epoch is accepted: the controller may see this broker's new registration
	// before ZooKeeper has confirmed it to this broker.
	own := d.deps.BrokerEpoch.BrokerEpoch()
	if req.BrokerEpoch != partition.None && req.BrokerEpoch < own {
		return kerr.StaleBrokerEpoch
	}
	if err := d.deps.Replicas.ControllerSeen(req.ControllerEpoch); err != nil {
		return err
	}
	if own != partition.None && req.BrokerEpoch > own {
		// The registration stands, so this was meant for another broker, and is not the full state.
		d.deps.Metadata.KeepStateAt(req.BrokerEpoch)
	}
	before := d.deps.Metadata.Load()
	deleted, err := d.deps.Metadata.Apply(req)
	if err != nil {
		return err
	}
	d.forgetOffsets(deleted, req, before)
	assignments := replicaAssignments(req)
	d.deps.Replicas.StopUnassigned(assignments)
	introduced := slices.DeleteFunc(assignments, func(a partition.Assigned) bool {
		known := before.Topic(a.TP.Topic)
		return known != nil && known.ID == a.TopicID
	})
	d.deps.Replicas.StopFormerTopics(removal.InRequest(req).Removed, introduced)
	d.pendingTopics.removeTopicsIn(req)
	d.RegistrationsChanged()
	d.waits.changed()
	if d.cfg.OnMetadata != nil {
		d.cfg.OnMetadata()
	}
	return nil
}

// replicaAssignments returns the replica assignments in an UpdateMetadata request.
func replicaAssignments(req *kmsg.UpdateMetadataRequest) []partition.Assigned {
	count := len(req.PartitionStates)
	for i := range req.TopicStates {
		count += len(req.TopicStates[i].PartitionStates)
	}
	assignments := make([]partition.Assigned, 0, count)
	add := func(topic string, id topicref.TopicID, p *kmsg.UpdateMetadataRequestTopicPartition) {
		assignments = append(assignments, partition.Assigned{
			TP: topicref.TopicPartition{Topic: topic, Partition: p.Partition}, TopicID: id,
			LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, Leader: p.Leader,
		})
	}
	for i := range req.PartitionStates { // versions 0 to 4 do not group partitions by topic
		add(req.PartitionStates[i].Topic, topicref.TopicID{}, &req.PartitionStates[i])
	}
	for i := range req.TopicStates {
		for j := range req.TopicStates[i].PartitionStates {
			add(req.TopicStates[i].Topic, req.TopicStates[i].TopicID, &req.TopicStates[i].PartitionStates[j])
		}
	}
	return assignments
}

// forgetOffsets deletes the committed offsets of deleted partitions.
func (d *Dispatcher) forgetOffsets(deleted []topicref.TopicPartition, req *kmsg.UpdateMetadataRequest, before *metadata.Snapshot) {
	if len(deleted) == 0 {
		return
	}
	partitions := make([]topicref.TopicPartition, len(deleted))
	for i, tp := range deleted {
		partitions[i] = topicref.TopicPartition{Topic: tp.Topic, Partition: tp.Partition}
	}
	if d.deps.Undelete != nil {
		d.deps.Undelete.TopicsDeleted(partitions, deletedTopicsIn(req, before))
	} else {
		d.deps.Groups.TopicsDeleted(partitions)
	}
}

// RegistrationsChanged passes the live brokers and their broker epochs to the replica manager.
func (d *Dispatcher) RegistrationsChanged() {
	d.alive.Lock()
	defer d.alive.Unlock()
	d.restarts.Observe(d.deps.Registrations.EpochOf)
	d.deps.Replicas.SetAliveBrokers(d.aliveBrokers(d.deps.Metadata.Load()))
}

// aliveBrokers returns what replicas need to know of the live brokers: endpoint, rack and broker
// epoch.
func (d *Dispatcher) aliveBrokers(s *metadata.Snapshot) map[int32]partition.BrokerInfo {
	alive := make(map[int32]partition.BrokerInfo, len(s.Brokers))
	for id, b := range s.Brokers {
		info := partition.BrokerInfo{Epoch: d.deps.Registrations.EpochOf(id), Rack: stringOrEmpty(b.Rack)}
		if e, found := b.Endpoint(d.cfg.InterBrokerListener); found {
			info.Endpoint = partition.Endpoint{ID: id, Host: e.Host, Port: e.Port}
		}
		alive[id] = info
	}
	return alive
}
