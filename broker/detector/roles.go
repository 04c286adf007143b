package detector

import (
	"errors"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	"barnabas/zkstate/liveness"
)

// This file reads from ZooKeeper what the controller would have sent to a broker that it cannot
// reach: the leaders and ISRs of partitions. A state znode is written before the LeaderAndIsr request
// that repeats it, so reading it is like receiving that request early.

// ReadController returns the controller, and a controller epoch that is not newer than it. The id is -1
// if there is none.
func ReadController(read liveness.ReadFunc) (id, epoch int32) {
	results, err := read(zkstate.Get(zkstate.ControllerEpochPath), zkstate.Get(zkstate.ControllerPath))
	if err != nil {
		return -1, -1
	}
	epoch, badEpoch := zkstate.DecodeControllerEpoch(results[0].Data)
	owner, badOwner := zkstate.DecodeController(results[1].Data)
	if badEpoch != nil || badOwner != nil {
		return -1, -1
	}
	return owner.BrokerID, epoch
}

// ReadRoles returns the states of partitions. It leaves out those that it cannot read.
func ReadRoles(read liveness.ReadFunc, tps []topicref.TopicPartition) (states []partition.LeaderAndISRPartition) {
	ops := make([]zkstate.Op, len(tps))
	topicAt := map[string]int{}
	// The assignments are read last. The controller writes one before the leader epoch that goes with
	// it, so none is older than its state. The same holds for the znode of a mirrored topic.
	for i, tp := range tps {
		ops[i] = zkstate.Get(zkstate.PartitionStatePath(tp.Topic, tp.Partition))
		if _, listed := topicAt[tp.Topic]; !listed {
			topicAt[tp.Topic], ops = len(ops)+1, append(ops, zkstate.Get(mirrorstate.TopicPath(tp.Topic)), zkstate.Get(zkstate.TopicPath(tp.Topic)))
		}
	}
	results, err := read(ops...)
	if err != nil {
		return nil
	}
	topics := map[string]zkstate.TopicAssignment{}
	for i, tp := range tps {
		znode, topicZnode := results[i], results[topicAt[tp.Topic]]
		topic, decoded := topics[tp.Topic]
		if !decoded {
			if topic, err = zkstate.DecodeTopicAssignment(topicZnode.Data); err != nil {
				topic = zkstate.TopicAssignment{}
			}
			topics[tp.Topic] = topic
		}
		assignment, assigned := topic.Partitions[tp.Partition]
		state, err := zkstate.DecodePartitionState(znode.Data)
		// A state that is older than its topic belongs to a deleted topic of the same name.
		if err != nil || !assigned || znode.Stat.Czxid < topicZnode.Stat.Czxid {
			continue
		}
		s := partition.LeaderAndISRPartition{
			Topic: tp.Topic, TopicID: topic.ID, Partition: tp.Partition, ControllerEpoch: state.ControllerEpoch,
			Leader: state.Leader, LeaderEpoch: state.LeaderEpoch, ISR: state.ISR, PartitionEpoch: znode.Stat.Version,
			Replicas: assignment.Replicas, Adding: assignment.Adding, Removing: assignment.Removing, Limit: elr.InState(znode.Data),
		}
		if state.Recovering {
			s.LeaderRecovery = 1
		}
		if r := results[topicAt[tp.Topic]-1]; r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode) {
			continue
		} else if len(r.Data) > 0 {
			if m, _ := mirrorstate.DecodeTopic(r.Data); m.AppliesTo(topic.ID) { // the controller logs the error
				s.Mirror = m
			}
		}
		states = append(states, s)
	}
	return states
}
