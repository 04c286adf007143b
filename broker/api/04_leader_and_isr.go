package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/extension/writehold"
	"barnabas/internal/protocol/mirrorstate"
)

// LeaderAndISR, key 4, versions 0 to 7, from the controller. Changes by version:
//
//	1  whether the partition is new
//	2  broker epoch (KIP-380); partitions grouped by topic
//	3  replicas being added and removed (KIP-455)
//	4  flexible encoding
//	5  topic ids, kind of request; the response is grouped by id
//	6  leader recovery state (KIP-704)
//	7  whether the controller is a KRaft one
//
// From version 4 on, a Barnabas tagged field lets the controller compare the replicas' logs: see
// package logreport. A request without partitions may instead prepare a planned election: see package
// writehold.
//
// The handler runs on the connection's goroutine, so that the controller's requests are applied in
// the order in which they were sent.
//
// Migration to KRaft (KIP-866) is not supported, so requests of a KRaft controller are refused.
func (d *Dispatcher) leaderAndISR(c *call, req *kmsg.LeaderAndISRRequest) {
	command := partition.LeaderAndISR{
		ControllerID:    req.ControllerID,
		ControllerEpoch: req.ControllerEpoch,
		BrokerEpoch:     req.BrokerEpoch,
		Type:            req.Type,
		Version:         req.Version,
		LiveLeaders:     liveLeaders(req),
		TakesLimits:     elr.Asked(&req.UnknownTags),
	}
	count := len(req.PartitionStates)
	for i := range req.TopicStates {
		count += len(req.TopicStates[i].PartitionStates)
	}
	command.Partitions = slices.Grow(command.Partitions, count)
	for i := range req.PartitionStates { // versions 0 and 1 do not group partitions by topic
		p := &req.PartitionStates[i]
		command.Partitions = append(command.Partitions, leaderAndISRPartition(p.Topic, topicref.TopicID{}, p))
	}
	for i := range req.TopicStates {
		t := &req.TopicStates[i]
		for j := range t.PartitionStates {
			command.Partitions = append(command.Partitions, leaderAndISRPartition(t.Topic, topicref.TopicID(t.TopicID), &t.PartitionStates[j]))
		}
	}
	if !d.mayCluster(c, kmsg.ACLOperationClusterAction) {
		c.respond(refusedLeaderAndISR(req.Version, command.Partitions, kerr.ClusterAuthorizationFailed))
		return
	}
	if req.IsKRaftController {
		c.respond(refusedLeaderAndISR(req.Version, command.Partitions, d.invalidAsInKafka(c, fromKRaftController)))
		return
	}
	if holds := writehold.InRequest(req); holds != nil && count == 0 {
		c.respond(d.holdWrites(req, *holds))
		return
	}
	compared, requested := logreport.Asked(req)
	comparedAll := logreport.ComparedAll(req)
	command.ComparesLogs, command.TopicsWithLosses = requested, logreport.NamedLosses(req)
	command.ReplacesDamagedLeaders, command.Mirrored = logreport.AskedForDamage(req), mirrorstate.Named(req)
	for i := range command.Partitions {
		p := &command.Partitions[i]
		tp := topicref.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		p.Compared, p.ComparedAll = compared[tp], comparedAll[tp]
	}
	d.pendingTopics.add(req, d.deps.Metadata.Load())
	all, each := d.deps.Replicas.ApplyLeaderAndISR(command)
	if all != nil {
		logging.Named(d.log, logging.StateChange).WithError(all).WithField("controller", req.ControllerID).Info("Rejected a LeaderAndIsr request")
		c.respond(refusedLeaderAndISR(req.Version, command.Partitions, all))
		return
	}
	for i := range each {
		d.noteTopicID(each[i].TP, each[i].Err)
		d.logUnexpected("LeaderAndIsr", each[i].Err)
	}
	resp := leaderAndISRResponse(req.Version, each)
	if requested { // by a Barnabas controller, which learns that this broker can hold writes
		writehold.Response{}.Attach(resp)
	}
	c.respond(resp)
}

func (d *Dispatcher) holdWrites(req *kmsg.LeaderAndISRRequest, holds writehold.Request) *kmsg.LeaderAndISRResponse {
	result, err := d.deps.Replicas.HoldWrites(partition.HoldWrites{
		ControllerID: req.ControllerID, ControllerEpoch: req.ControllerEpoch, BrokerEpoch: req.BrokerEpoch, Request: holds,
	})
	resp := kmsg.NewPtrLeaderAndISRResponse()
	resp.ErrorCode, _ = errorCodeAndMessage(err)
	result.Attach(resp)
	return resp
}

func liveLeaders(req *kmsg.LeaderAndISRRequest) map[int32]partition.Endpoint {
	live := make(map[int32]partition.Endpoint, len(req.LiveLeaders))
	for _, l := range req.LiveLeaders {
		live[l.BrokerID] = partition.Endpoint{ID: l.BrokerID, Host: l.Host, Port: l.Port}
	}
	return live
}

func leaderAndISRPartition(topic string, id topicref.TopicID, p *kmsg.LeaderAndISRRequestTopicPartition) partition.LeaderAndISRPartition {
	return partition.LeaderAndISRPartition{
		Topic:           topic,
		TopicID:         id,
		Partition:       p.Partition,
		ControllerEpoch: p.ControllerEpoch,
		Leader:          p.Leader,
		LeaderEpoch:     p.LeaderEpoch,
		ISR:             p.ISR,
		PartitionEpoch:  p.ZKVersion,
		Replicas:        p.Replicas,
		Adding:          p.AddingReplicas,
		Removing:        p.RemovingReplicas,
		IsNew:           p.IsNew,
		LeaderRecovery:  p.LeaderRecoveryState,
		Limit:           elr.InTags(&p.UnknownTags),
	}
}

func refusedLeaderAndISR(version int16, parts []partition.LeaderAndISRPartition, err error) *kmsg.LeaderAndISRResponse {
	each := make([]partition.PartitionError, len(parts))
	for i := range parts {
		each[i] = partition.PartitionError{
			TP:      topicref.TopicPartition{Topic: parts[i].Topic, Partition: parts[i].Partition},
			TopicID: parts[i].TopicID,
			Err:     err,
		}
	}
	resp := leaderAndISRResponse(version, each)
	resp.ErrorCode, _ = errorCodeAndMessage(err)
	return resp
}

func leaderAndISRResponse(version int16, each []partition.PartitionError) *kmsg.LeaderAndISRResponse {
	resp := kmsg.NewPtrLeaderAndISRResponse()
	var reports []logreport.Report
	var damaged []topicref.TopicPartition
	topicAt := make(map[topicref.TopicID]int)
	for i := range each {
		p := kmsg.NewLeaderAndISRResponseTopicPartition()
		p.Topic, p.Partition = each[i].TP.Topic, each[i].TP.Partition
		p.ErrorCode, _ = errorCodeAndMessage(each[i].Err)
		if each[i].Log != nil {
			reports = append(reports, logreport.Report{TopicPartition: each[i].TP, Log: *each[i].Log})
		}
		if each[i].Damaged {
			damaged = append(damaged, each[i].TP)
		}
		if version < 5 {
			resp.Partitions = append(resp.Partitions, p)
			continue
		}
		at, found := topicAt[each[i].TopicID]
		if !found {
			at = len(resp.Topics)
			topicAt[each[i].TopicID] = at
			t := kmsg.NewLeaderAndISRResponseTopic()
			t.TopicID = each[i].TopicID
			resp.Topics = append(resp.Topics, t)
		}
		resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, p)
	}
	logreport.Attach(resp, reports)
	logreport.NameDamaged(resp, damaged)
	return resp
}
