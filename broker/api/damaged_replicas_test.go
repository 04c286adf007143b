package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/partition"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

func TestALeaderAndIsrResponseNamesTheDamagedReplicas(t *testing.T) {
	each := []partition.PartitionError{{TP: commitlog.TopicPartition{Topic: "t"}}, {TP: commitlog.TopicPartition{Topic: "t", Partition: 1}, Damaged: true}}
	for version := int16(4); version <= 7; version++ {
		assert.Equal(t, map[logreport.Partition]bool{{Topic: "t", Partition: 1}: true}, logreport.NamedDamaged(leaderAndISRResponse(version, each)))
	}
}
