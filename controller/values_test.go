package controller

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

func TestPartitionsAreOrderedByTopicAndThenNumber(t *testing.T) {
	tps := []topicref.TopicPartition{{Topic: "b", Partition: 0}, {Topic: "a", Partition: 10}, {Topic: "a", Partition: 2}}
	slices.SortFunc(tps, topicref.TopicPartition.Compare)
	assert.Equal(t, []topicref.TopicPartition{{Topic: "a", Partition: 2}, {Topic: "a", Partition: 10}, {Topic: "b", Partition: 0}}, tps)
}

func TestAPartitionIsFoundByItsNumberAlsoIfNumbersAreMissing(t *testing.T) {
	topic := newCluster(1).addTopic("t", topicref.TopicID{})
	topic.addPartition(0, assignment{})
	topic.addPartition(2, assignment{})
	topic.partitionsInOrder()
	assert.Nil(t, topic.partition(-1))
	assert.Nil(t, topic.partition(1))
	assert.Same(t, topic.partitions[2], topic.partition(2))
}

func TestAssignmentsAndStatesDifferInAnyField(t *testing.T) {
	both := []int32{1, 2}
	assert.False(t, assignment{replicas: both, adding: []int32{2}}.equal(assignment{replicas: both}))
	assert.False(t, assignment{replicas: both, removing: []int32{2}}.equal(assignment{replicas: both}))
	assert.False(t, leadership{leaderEpoch: 1}.sameState(leadership{leaderEpoch: 2}))
}

func TestRegistrationsDifferInTheirFeatures(t *testing.T) {
	with := func(name string, highest int16) zkstate.Broker {
		return zkstate.Broker{Features: map[string]zkstate.FeatureRange{name: {Max: highest}}}
	}
	assert.True(t, sameBroker(with("a", 1), with("a", 1)))
	assert.False(t, sameBroker(with("a", 1), with("b", 1)))
	assert.False(t, sameBroker(with("a", 1), with("a", 2)))
}

func TestWatchedPathsAreParsed(t *testing.T) {
	for path, want := range map[string]topicref.TopicPartition{"/brokers/topics/t": {Topic: "t", Partition: -1}, "/brokers/topics/t/partitions/3/state": {Topic: "t", Partition: 3}} {
		got, ok := topicOf(path)
		assert.True(t, ok, path)
		assert.Equal(t, want, got)
	}
	for _, path := range []string{"t", "/brokers/topics/t/partitions", "/brokers/topics/t/other/3/state", "/brokers/topics/t/partitions/3/other"} {
		_, ok := topicOf(path)
		assert.False(t, ok, path)
	}
	_, ok := brokerIDOf("3")
	assert.False(t, ok)
}

func TestATopicIDDoesNotBeginWithADash(t *testing.T) {
	random := slices.Concat(bytes.Repeat([]byte{0xf8}, 16), bytes.Repeat([]byte{1}, 16))
	c := NewCore(CoreConfig{Random: bytes.NewReader(random)})
	c.cluster = newCluster(1)
	id, err := c.newTopicID()
	require.NoError(t, err)
	assert.Equal(t, "AQEBAQEBQQGBAQEBAQEBAQ", id.String())
}

func TestAReassignmentRequestWaitsForSlowBrokersForHalfOfItsTimeout(t *testing.T) {
	for timeoutMs, want := range map[int32]time.Duration{-1: 15 * time.Second, 0: 15 * time.Second, 4000: 2 * time.Second, 600_000: 15 * time.Second} {
		assert.Equal(t, want, patienceOf(&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: timeoutMs}), timeoutMs)
	}
}
