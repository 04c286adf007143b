package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
)

func TestALeaderAndIsrResponseNamesTheDamagedReplicas(t *testing.T) {
	each := []partition.PartitionError{{TP: topicref.TopicPartition{Topic: "t"}}, {TP: topicref.TopicPartition{Topic: "t", Partition: 1}, Damaged: true}}
	for version := int16(4); version <= 7; version++ {
		assert.Equal(t, map[topicref.TopicPartition]bool{{Topic: "t", Partition: 1}: true}, logreport.NamedDamaged(leaderAndISRResponse(version, each)))
	}
}
