package admin_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
)

func setConfig(topic, name, value string) IncrementalSpec {
	return IncrementalSpec{Resource: Resource{Type: ResourceTopic, Name: topic}, Ops: []ConfigOp{{Name: name, Op: OpSet, Value: &value}}}
}

// withTopics creates the znodes of topics t0, t1 and so on, and returns a change of each one's retention.
func withTopics(t *testing.T, zk *zkstate.Client, count int) (specs []IncrementalSpec) {
	var ops []zkstate.Op
	for i := range count {
		name := fmt.Sprint("t", i)
		specs = append(specs, setConfig(name, "retention.ms", "5"))
		ops = append(ops, zkstate.Create(zkstate.TopicPath(name), nil), zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, name), nil))
	}
	_, err := zk.Multi(t.Context(), ops)
	require.NoError(t, err)
	return specs
}

func overridesOf(t *testing.T, zk *zkstate.Client, topic string) zkstate.EntityConfig {
	stored, _, err := zk.EntityConfig(t.Context(), zkstate.TopicEntity, topic)
	require.NoError(t, err)
	return stored
}

func theConfigsOfManyTopicsTakeFewRequests(t *testing.T, a *Admin, zk *zkstate.Client) {
	const topics = 150
	specs := withTopics(t, zk, topics)
	var requests, writes atomic.Int32
	zk.Observe(func(ops []zkstate.Op) func([]zkstate.Result) {
		requests.Add(1)
		if ops[0].Kind.Writes() {
			writes.Add(1)
		}
		return nil
	})
	more := []IncrementalSpec{setConfig("missing", "retention.ms", "5"), setConfig("t149", "flush.ms", "6")}
	results := a.IncrementalAlterConfigs(t.Context(), append(specs[:topics:topics], more...), false)
	assert.EqualValues(t, 3, writes.Load(), "two multis, and one for the topic that is named again")
	assert.ErrorIs(t, results[topics].Err, kerr.UnknownTopicOrPartition)
	assert.Equal(t, zkstate.EntityConfig{"retention.ms": "5", "flush.ms": "6"}, overridesOf(t, zk, "t149"))
	notifications, err := zk.One(t.Context(), zkstate.Children(zkstate.ConfigChangesPath))
	require.NoError(t, err)
	assert.Len(t, notifications.Children, topics+1)

	var described []DescribeSpec
	for i, spec := range specs {
		require.NoError(t, results[i].Err)
		described = append(described, DescribeSpec{Resource: spec.Resource, Keys: []string{"retention.ms"}, Served: true})
	}
	requests.Store(0)
	for _, r := range a.DescribeConfigs(t.Context(), described, DescribeOptions{}) {
		require.NoError(t, r.Err)
		assert.Equal(t, "5", *r.Configs[0].Value)
	}
	assert.EqualValues(t, 3, requests.Load(), "the broker's configs, the cluster's, and a bulk read")
}

func aBatchOfConfigsKeepsAChangeThatCameMeanwhile(t *testing.T, a *Admin, zk *zkstate.Client) {
	specs := withTopics(t, zk, 3)
	var raced atomic.Bool
	zk.Observe(func(ops []zkstate.Op) func([]zkstate.Result) {
		if ops[0].Path == zkstate.TopicPath("t2") && raced.CompareAndSwap(false, true) {
			assert.NoError(t, zk.SetEntityConfig(t.Context(), zkstate.TopicEntity, "t0", zkstate.EntityConfig{"flush.ms": "6"}))
			_, err := zk.Multi(t.Context(), []zkstate.Op{zkstate.Delete(zkstate.TopicPath("t1"), zkstate.AnyVersion),
				zkstate.Delete(zkstate.EntityPath(zkstate.TopicEntity, "t1"), zkstate.AnyVersion)})
			assert.NoError(t, err)
		}
		return nil
	})
	results := a.IncrementalAlterConfigs(t.Context(), specs, false)
	assert.NoError(t, results[0].Err)
	assert.ErrorIs(t, results[1].Err, kerr.UnknownTopicOrPartition)
	assert.NoError(t, results[2].Err)
	assert.Equal(t, zkstate.EntityConfig{"retention.ms": "5", "flush.ms": "6"}, overridesOf(t, zk, "t0"))
	assert.Empty(t, overridesOf(t, zk, "t1"))
	assert.Equal(t, zkstate.EntityConfig{"retention.ms": "5"}, overridesOf(t, zk, "t2"))
}

func setQuota(key string, entity ...EntityPart) QuotaSpec {
	return QuotaSpec{Entity: entity, Ops: []QuotaOp{{Key: key, Value: 5}}}
}

func quotasOf(t *testing.T, zk *zkstate.Client, user string) zkstate.EntityConfig {
	stored, _, err := zk.EntityConfig(t.Context(), zkstate.UserEntity, user)
	require.NoError(t, err)
	return stored
}

func theQuotasOfManyEntitiesTakeFewWrites(t *testing.T, a *Admin, zk *zkstate.Client) {
	const produce, consume = "producer_byte_rate", "consumer_byte_rate"
	user := func(i int) EntityPart { return EntityPart{UserPart, new(fmt.Sprint("u", i))} }
	client := EntityPart{ClientIDPart, new("c")}
	specs := []QuotaSpec{setQuota("unknown", user(0))}
	for i := range 50 { // the odd users get a znode only as the parent of a client id
		specs = append(specs, setQuota(produce, user(2*i)), setQuota(produce, user(2*i), client), setQuota(produce, user(2*i+1), client))
	}
	specs = append(specs, setQuota(consume, user(99)), setQuota(produce, user(99)), setQuota(produce, user(100)),
		QuotaSpec{QuotaEntity{user(100)}, []QuotaOp{{Key: produce, Remove: true}}})
	var writes atomic.Int32
	zk.Observe(func(ops []zkstate.Op) func([]zkstate.Result) {
		if ops[0].Kind.Writes() {
			writes.Add(1)
		}
		return nil
	})
	results := a.AlterClientQuotas(t.Context(), specs, false)
	assert.Less(t, int(writes.Load()), 10)
	assert.ErrorIs(t, results[0].Err, kerr.InvalidRequest)
	for _, r := range results[1:] {
		require.NoError(t, r.Err)
	}
	for _, name := range []string{"u0", "u0/clients/c", "u1/clients/c", "u99/clients/c"} {
		assert.Equal(t, zkstate.EntityConfig{produce: "5"}, quotasOf(t, zk, name), name)
	}
	assert.Equal(t, zkstate.EntityConfig{produce: "5", consume: "5"}, quotasOf(t, zk, "u99"))
	assert.Empty(t, quotasOf(t, zk, "u1"))
	assert.Empty(t, quotasOf(t, zk, "u100"))
	notifications, err := zk.One(t.Context(), zkstate.Children(zkstate.ConfigChangesPath))
	require.NoError(t, err)
	assert.Len(t, notifications.Children, len(specs)-1)
}

func aBatchOfQuotasKeepsAChangeThatCameMeanwhile(t *testing.T, a *Admin, zk *zkstate.Client) {
	const produce, consume = "producer_byte_rate", "consumer_byte_rate"
	var raced atomic.Bool
	zk.Observe(func(ops []zkstate.Op) func([]zkstate.Result) {
		if ops[0].Path == zkstate.EntityPath(zkstate.UserEntity, "b") && raced.CompareAndSwap(false, true) {
			assert.NoError(t, zk.SetEntityConfig(t.Context(), zkstate.UserEntity, "a", zkstate.EntityConfig{consume: "6"}))
		}
		return nil
	})
	specs := []QuotaSpec{setQuota(produce, EntityPart{UserPart, new("a")}), setQuota(produce, EntityPart{UserPart, new("b")})}
	for _, r := range a.AlterClientQuotas(t.Context(), specs, false) {
		require.NoError(t, r.Err)
	}
	assert.Equal(t, zkstate.EntityConfig{produce: "5", consume: "6"}, quotasOf(t, zk, "a"))
	assert.Equal(t, zkstate.EntityConfig{produce: "5"}, quotasOf(t, zk, "b"))
}
