package admin_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config"
	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
	"barnabas/zkstate/brokerstate"
	"barnabas/zkstate/shorttopic"
)

// createdOn creates a topic of one partition, and returns its brokers in ascending order.
func createdOn(t *testing.T, a *Admin, zk *zkstate.Client, spec TopicSpec) []int32 {
	spec.Partitions = 1
	require.NoError(t, firstError(a.CreateTopics(t.Context(), []TopicSpec{spec}, false)))
	node, err := zkstate.DecodeTopicAssignment([]byte(znodeData(t, zk, zkstate.TopicPath(spec.Name))))
	require.NoError(t, err)
	return slices.Sorted(slices.Values(node.Partitions[0].Replicas))
}

func noteRan(t *testing.T, zk *zkstate.Client, id int32, ago time.Duration) {
	require.NoError(t, brokerstate.Store{ZK: zk}.NoteRunning(t.Context(), id, brokerstate.Running{Time: time.Now().Add(-ago).UnixMilli()}))
}

func aFactorThatNobodyHasChosenIsUpToThree(t *testing.T, withFactorOne *Admin, zk *zkstate.Client) {
	values, err := config.New(map[string]string{"broker.id": "1", "zookeeper.connect": "unused"})
	require.NoError(t, err)
	a := New(Config{BrokerID: 1, DefaultReplicationFactor: 1, NoDefaultFactor: true, Table: NewConfigTable(values)}, zk)
	expect := func(topic string, want ...int32) {
		assert.Equal(t, want, createdOn(t, a, zk, TopicSpec{Name: topic, ReplicationFactor: -1}), topic)
		factor, err := brokerstate.Store{ZK: zk}.DefaultFactor(t.Context())
		require.NoError(t, err)
		assert.Equal(t, len(want), factor, topic)
	}
	expect("alone", 1)
	register(t, zk, 2, nil)
	noteRan(t, zk, 2, 0)
	noteRan(t, zk, 3, 61*time.Minute)
	noteRan(t, zk, 4, -48*time.Hour)
	expect("long-gone", 1, 2)
	noteRan(t, zk, 3, 50*time.Minute)
	expect("restarting", 1, 2, 3)
	grown := []PartitionsSpec{{Name: "restarting", Count: 2}}
	assert.ErrorIs(t, withFactorOne.CreatePartitions(t.Context(), grown, false)[0].Err, kerr.InvalidReplicationFactor, "as in Kafka")
	assert.NoError(t, a.CreatePartitions(t.Context(), grown, false)[0].Err)
	err = firstError(a.CreateTopics(t.Context(), []TopicSpec{{Name: "chosen", Partitions: 1, ReplicationFactor: 3}}, false))
	assert.ErrorIs(t, err, kerr.InvalidReplicationFactor, "a chosen factor needs running brokers")
	register(t, zk, 5, nil)
	expect("running-first", 1, 2, 5)
	require.NoError(t, brokerstate.Store{ZK: zk}.SetDrained(t.Context(), 2, true))
	expect("drained", 1, 3, 5)
	assert.Len(t, createdOn(t, withFactorOne, zk, TopicSpec{Name: "configured", ReplicationFactor: -1}), 1)
}

func aShortTopicIsMarked(t *testing.T, a *Admin, zk *zkstate.Client) {
	spec := TopicSpec{Name: "short", ReplicationFactor: 3, UpToThree: true, Configs: []ConfigEntry{{Name: "min.insync.replicas", Value: new("2")}}}
	noteRan(t, zk, 2, 0)
	assert.Equal(t, []int32{1}, createdOn(t, a, zk, spec))
	assert.Equal(t, `{"version":1,"replicas":{"0":[1]},"min_isr":"2"}`, znodeData(t, zk, shorttopic.Path("short")))
	assert.Contains(t, znodeData(t, zk, "/config/topics/short"), `"min.insync.replicas":"1"`)

	register(t, zk, 2, nil)
	register(t, zk, 3, nil)
	spec.Name = "whole"
	assert.Equal(t, []int32{1, 2, 3}, createdOn(t, a, zk, spec))
	_, err := zk.One(t.Context(), zkstate.Exists(shorttopic.Path("whole")))
	assert.ErrorIs(t, err, zkstate.ErrNoNode)
	assert.Contains(t, znodeData(t, zk, "/config/topics/whole"), `"min.insync.replicas":"2"`)
}
