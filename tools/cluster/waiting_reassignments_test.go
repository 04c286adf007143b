package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The controller lists a reassignment that waits for its batch, and the metadata does not show it yet.
func TestAWaitingReassignmentChangesNoReplicationFactor(t *testing.T) {
	topics := []Topic{{Name: "t", Partitions: []Partition{{Replicas: []int32{1, 2}, ISR: []int32{1}}}}}
	markReassignments(topics, Moves{{Topic: "t"}: {Replicas: []int32{1, 3, 2}, Adding: []int32{3}, Removing: []int32{2}}})
	assert.Equal(t, 2, topics[0].ReplicationFactor)
	assert.True(t, topics[0].Partitions[0].UnderReplicated())
}
