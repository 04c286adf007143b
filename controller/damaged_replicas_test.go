package controller

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

func TestABrokersFirstResponseResumesReassignmentsThatItDoesNotName(t *testing.T) {
	c := NewCore(CoreConfig{})
	c.cluster = newCluster(1)
	c.cluster.brokers[5] = &broker{id: 5}
	topic := c.cluster.addTopic("t", topicref.TopicID{})
	topic.addPartition(0, assignment{replicas: []int32{5, 1}, removing: []int32{1}})
	topic.partition(0).reassigning = true

	assert.Equal(t, []topicref.TopicPartition{{Topic: "t", Partition: 0}}, c.storeDamageReports(5, &kmsg.LeaderAndISRResponse{}, nil))
	assert.Empty(t, c.storeDamageReports(5, &kmsg.LeaderAndISRResponse{}, nil))
}
