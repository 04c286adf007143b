package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
)

// StopReplica, key 5, versions 0 to 4, from the controller. Changes by version:
//
//	1  broker epoch (KIP-380); partitions grouped by topic
//	2  flexible encoding
//	3  leader epoch, and whether to delete, for each partition (KIP-570)
//	4  whether the controller is a KRaft one
//
// Migration to KRaft (KIP-866) is not supported, so requests of a KRaft controller are refused.
func (d *Dispatcher) stopReplica(c *call, req *kmsg.StopReplicaRequest) {
	command := partition.StopReplicas{
		ControllerID:    req.ControllerID,
		ControllerEpoch: req.ControllerEpoch,
		BrokerEpoch:     req.BrokerEpoch,
		Version:         req.Version,
		Partitions:      stopReplicas(req),
	}
	resp := kmsg.NewPtrStopReplicaResponse()
	if !d.mayCluster(c, kmsg.ACLOperationClusterAction) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		for _, p := range command.Partitions {
			// The response repeats the name for each partition, so an impossibly long one would multiply.
			if len(p.Topic) > maxTopicName {
				continue
			}
			tp := topicref.TopicPartition{Topic: p.Topic, Partition: p.Partition}
			resp.Partitions = append(resp.Partitions, stopReplicaResponse(tp, kerr.ClusterAuthorizationFailed))
		}
		c.respond(resp)
		return
	}
	if req.IsKRaftController {
		resp.ErrorCode = d.invalidAsInKafka(c, fromKRaftController).Code
		c.respond(resp)
		return
	}
	control, _ := undelete.Read[undelete.Control](&req.UnknownTags)
	command.Keep = control.Keep
	all, each, isStep := errLateControl, []partition.PartitionError(nil), control.Step != nil && d.deps.Undelete != nil
	admitted := d.lateRequests.Admit(req.ControllerEpoch, req.BrokerEpoch, control.Serial, func() {
		if isStep {
			d.undeleteStep(c, command, control.Step)
		} else {
			all, each = d.deps.Replicas.StopReplicas(command)
		}
	})
	if admitted && isStep {
		return
	}
	if all != nil {
		logging.Named(d.log, logging.StateChange).WithError(all).WithField("controller", req.ControllerID).Info("Rejected a StopReplica request")
		each = nil
	}
	resp.ErrorCode, _ = errorCodeAndMessage(all)
	for i := range each {
		resp.Partitions = append(resp.Partitions, stopReplicaResponse(each[i].TP, each[i].Err))
	}
	c.respond(resp)
}

func stopReplicaResponse(tp topicref.TopicPartition, err error) kmsg.StopReplicaResponsePartition {
	p := kmsg.NewStopReplicaResponsePartition()
	p.Topic, p.Partition = tp.Topic, tp.Partition
	p.ErrorCode, _ = errorCodeAndMessage(err)
	return p
}

func stopReplicas(req *kmsg.StopReplicaRequest) []partition.StopReplica {
	var stop []partition.StopReplica
	for i := range req.Topics {
		t := &req.Topics[i]
		switch {
		case req.Version == 0:
			stop = append(stop, legacyStopReplica(req, t.Topic, t.Partition))
		case req.Version < 3:
			for _, id := range t.Partitions {
				stop = append(stop, legacyStopReplica(req, t.Topic, id))
			}
		default:
			for _, p := range t.PartitionStates {
				stop = append(stop, partition.StopReplica{Topic: t.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Delete: p.Delete})
			}
		}
	}
	return stop
}

func legacyStopReplica(req *kmsg.StopReplicaRequest, topic string, id int32) partition.StopReplica {
	return partition.StopReplica{Topic: topic, Partition: id, LeaderEpoch: partition.EpochNotGiven, Delete: req.DeletePartitions}
}
