package detector

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

func TestOnlyCompleteStatesOfThePresentTopicAreRead(t *testing.T) {
	state := zkstate.PartitionState{ControllerEpoch: 2, Leader: 1, LeaderEpoch: 7, ISR: []int32{1}, Recovering: true}.Encode()
	assignment := zkstate.ReplicaAssignment{Replicas: []int32{1, 2}, Adding: []int32{2}}
	topic := zkstate.TopicAssignment{Version: 3, ID: topicref.TopicID{9}, Partitions: map[int32]zkstate.ReplicaAssignment{0: assignment, 1: assignment, 2: assignment}}
	tree := map[string]zkstate.Result{
		zkstate.TopicPath("a"):             {Data: topic.Encode(), Stat: zkstate.Stat{Czxid: 10}},
		zkstate.PartitionStatePath("a", 0): {Data: state, Stat: zkstate.Stat{Czxid: 11, Version: 4}},
		zkstate.PartitionStatePath("a", 1): {Data: state, Stat: zkstate.Stat{Czxid: 9}},
		zkstate.PartitionStatePath("a", 2): {Data: []byte("junk"), Stat: zkstate.Stat{Czxid: 11}},
		zkstate.PartitionStatePath("a", 3): {Data: state, Stat: zkstate.Stat{Czxid: 11}},
		zkstate.PartitionStatePath("b", 0): {Data: state, Stat: zkstate.Stat{Czxid: 11}},
	}
	var last string
	read := func(ops ...zkstate.Op) (results []zkstate.Result, _ error) {
		for _, op := range ops {
			results, last = append(results, tree[op.Path]), op.Path
		}
		return results, nil
	}
	tps := []topicref.TopicPartition{{Topic: "b"}, {Topic: "a"}, {Topic: "a", Partition: 1}, {Topic: "a", Partition: 2}, {Topic: "a", Partition: 3}}
	got := ReadRoles(read, tps)
	require.Len(t, got, 1)
	got[0].Removing = nil
	require.Equal(t, partition.LeaderAndISRPartition{Topic: "a", TopicID: topicref.TopicID{9}, ControllerEpoch: 2, Leader: 1, LeaderEpoch: 7,
		ISR: []int32{1}, PartitionEpoch: 4, Replicas: []int32{1, 2}, Adding: []int32{2}, LeaderRecovery: 1}, got[0])
	require.Equal(t, zkstate.TopicPath("a"), last, "assignments are read after the states")

	id, _ := ReadController(read)
	require.EqualValues(t, -1, id)
}
