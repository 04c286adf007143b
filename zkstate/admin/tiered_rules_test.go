package admin_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config"
	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

func TestTheRulesOfTieredTopics(t *testing.T) {
	v, err := config.New(map[string]string{"broker.id": "1", "zookeeper.connect": "z:2181", "remote.log.storage.system.enable": "true",
		"log.retention.ms": "1000"})
	require.NoError(t, err)
	for _, c := range [][3]string{
		{"local.retention.ms", "1000", ""},
		{"local.retention.bytes", "-1", ""},
		{"local.retention.ms", "1001", "Invalid value 1001 for configuration local.retention.ms: Value must not be more than retention.ms property value: 1000"},
		{"local.retention.ms", "-1", "Value must not be -1 as retention.ms value is set as 1000."},
		{"cleanup.policy", "delete,compact", "unsupported for the compacted topics"},
		{"remote.log.copy.disable", "true", ""},
	} {
		err := NewConfigTable(v).CheckTopicTogether(map[string]string{"remote.storage.enable": "true", c[0]: c[1]})
		if c[2] == "" {
			assert.NoError(t, err, c[0])
		} else {
			assert.ErrorContains(t, err, c[2])
		}
	}
}

// tieredAdmin returns an Admin for a cluster with broker 1, and a function that alters a topic's
// configs, which are given as NAME=VALUE, or as NAME to remove one.
func tieredAdmin(t *testing.T) (*Admin, *zkstate.Client, func(topic string, changes ...string) error) {
	a, zk := newAdmin(t, zktest.Embedded(t).Addr(), map[string]string{"remote.log.storage.system.enable": "true"})
	return a, zk, func(topic string, changes ...string) error {
		var ops []ConfigOp
		for _, change := range changes {
			name, value, set := strings.Cut(change, "=")
			op := ConfigOp{Name: name, Op: OpDelete}
			if set {
				op.Op, op.Value = OpSet, &value
			}
			ops = append(ops, op)
		}
		return a.IncrementalAlterConfigs(t.Context(), []IncrementalSpec{{Resource: Resource{Type: ResourceTopic, Name: topic}, Ops: ops}}, false)[0].Err
	}
}

func TestInternalTopicsKeepTheirRecords(t *testing.T) {
	const metadata = "__remote_log_metadata"
	a, zk, alter := tieredAdmin(t)
	ctx := t.Context()
	create := func(topic string, configs ...ConfigEntry) error {
		spec := topicWithReplicas(topic, 1)
		spec.Configs = configs
		return firstError(a.CreateTopics(ctx, []TopicSpec{spec}, false))
	}
	tiered := ConfigEntry{Name: "remote.storage.enable", Value: new("true")}
	assert.ErrorContains(t, create(metadata, ConfigEntry{Name: "cleanup.policy", Value: new("compact")}), "must have cleanup.policy=delete")
	for _, topic := range []string{"__consumer_offsets", "__transaction_state", metadata} {
		assert.ErrorContains(t, create(topic, tiered), "cannot be tiered")
		require.NoError(t, create(topic, ConfigEntry{Name: "retention.ms", Value: new("100")}))
		assert.ErrorContains(t, alter(topic, "remote.storage.enable=true"), "cannot be tiered")
	}
	for _, change := range []string{"retention.ms=99", "retention.ms", "retention.bytes=5", "cleanup.policy=compact,delete"} {
		assert.ErrorIs(t, alter(metadata, change), kerr.InvalidConfig, change)
	}
	require.NoError(t, zk.SetEntityConfig(ctx, zkstate.TopicEntity, metadata,
		zkstate.EntityConfig{"remote.storage.enable": "true", "retention.ms": "100", "retention.bytes": "5"}))
	for _, change := range []string{"segment.ms=5", "retention.ms=101", "remote.storage.enable=false", "retention.ms=-1", "retention.bytes=-1"} {
		assert.NoError(t, alter(metadata, change), change)
	}
	assert.ErrorIs(t, a.CreatePartitions(ctx, []PartitionsSpec{{Name: metadata, Count: 2}}, false)[0].Err, kerr.PolicyViolation)

	require.NoError(t, create("orders", tiered))
	assert.ErrorContains(t, a.DeleteTopics(ctx, []string{metadata})[0].Err, "the remote segments of orders")
	_, err := zk.One(ctx, zkstate.Delete(zkstate.TopicPath("orders"), zkstate.AnyVersion))
	require.NoError(t, err)
	assert.NoError(t, a.DeleteTopics(ctx, []string{metadata})[0].Err)
}

func TestTieringIsTurnedOffOnlyOnRequestAndWithBrokersThatCan(t *testing.T) {
	const off, deleting = "remote.storage.enable=false", "remote.log.delete.on.disable=true"
	a, zk, alter := tieredAdmin(t)
	require.NoError(t, firstError(a.CreateTopics(t.Context(), []TopicSpec{topicWithReplicas("orders", 1, 2)}, false)))
	require.NoError(t, alter("orders", "remote.storage.enable=true", "local.retention.ms=5"))
	assert.ErrorContains(t, alter("orders", off, deleting), "brokers [1] would not apply them")
	registration, err := zk.One(t.Context(), zkstate.Exists(zkstate.BrokerIDPath(1)))
	require.NoError(t, err)
	require.NoError(t, zk.DeclareTieringOff(t.Context(), 1, registration.Stat.Czxid))
	assert.ErrorContains(t, alter("orders", deleting), "brokers [2] are down")
	require.NoError(t, zk.DeclareTieringOff(t.Context(), 2, 1))

	assert.ErrorContains(t, alter("orders", "remote.log.copy.disable=true"), "the `local.retention.ms` and `retention.ms` must be")
	assert.NoError(t, alter("orders", "remote.log.copy.disable=true", "local.retention.ms"))
	assert.ErrorContains(t, alter("orders", off), "without deleting remote data")
	assert.ErrorContains(t, alter("orders", "remote.storage.enable", deleting), "without deleting remote data")
	assert.NoError(t, alter("orders", off, deleting))
}
