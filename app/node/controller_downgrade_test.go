package node

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestADowngradedStopReplicaDeletesOnlyWhatWasToBeDeleted(t *testing.T) {
	req := &kmsg.StopReplicaRequest{Version: 3, ControllerEpoch: 7, Topics: []kmsg.StopReplicaRequestTopic{{
		Topic: "orders", Partitions: []int32{0, 1}, PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{Partition: 0}, {Partition: 1, Delete: true}},
	}}}
	deleted := map[bool][]int32{}
	for _, part := range downgrade(req, 2) {
		read := &kmsg.StopReplicaRequest{Version: 2}
		require.NoError(t, read.ReadFrom(part.AppendTo(nil)))
		assert.EqualValues(t, 7, read.ControllerEpoch)
		deleted[read.DeletePartitions] = read.Topics[0].Partitions
	}
	assert.Equal(t, map[bool][]int32{false: {0}, true: {1}}, deleted)
	assert.EqualValues(t, 3, req.Version, "the controller reads the response by its own request")
	assert.Equal(t, []kmsg.Request{req}, downgrade(req, 3))
}
