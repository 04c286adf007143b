package dynconfig

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/broker/quota"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestQuotasAreTakenFromZooKeeper(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	ctx := brokertest.Context(t, time.Minute)
	require.NoError(t, zk.MakePersistentPaths(ctx))
	limited := zkstate.EntityConfig{"producer_byte_rate": "1000", "consumer_byte_rate": "nonsense", "SCRAM-SHA-256": "secret"}
	odd := zkstate.SanitizeName("a/b c")
	for _, e := range []struct {
		entity zkstate.EntityType
		name   string
	}{
		{zkstate.UserEntity, odd}, {zkstate.UserEntity, zkstate.UserClientEntity("carol", odd)},
		{zkstate.UserEntity, zkstate.UserClientEntity("dave", zkstate.DefaultEntity)}, {zkstate.ClientEntity, odd},
	} {
		require.NoError(t, zk.SetEntityConfig(ctx, e.entity, e.name, limited), e.name)
	}
	require.NoError(t, zk.SetEntityConfig(ctx, zkstate.UserEntity, "erin", zkstate.EntityConfig{"SCRAM-SHA-256": "secret"}))

	v, err := config.New(map[string]string{"zookeeper.connect": "here"})
	require.NoError(t, err)
	q := newClientQuotas(zk, v, brokertest.Log())
	require.NoError(t, q.load(ctx))
	most := func(user, client string) int64 {
		return q.limiter.Most(quota.Produce, quota.Client{User: user, ID: client})
	}
	// A client may use its quota of 1000 bytes/s for ten of the eleven one-second samples.
	const allowed = 10 * 1000
	assert.EqualValues(t, allowed, most("a/b c", ""), "a user")
	assert.EqualValues(t, allowed, most("carol", "a/b c"), "a user's client, in a folder of a user without limits")
	assert.EqualValues(t, allowed, most("dave", "any"), "the default of a user's clients")
	assert.EqualValues(t, allowed, most("frank", "a/b c"), "a client")
	assert.Greater(t, most("erin", "any"), int64(allowed))
	assert.False(t, q.limiter.Any(quota.Fetch), "an invalid quota is ignored")

	q.applyChange(zkstate.ConfigChange{Type: zkstate.UserEntity, Name: zkstate.UserClientEntity(zkstate.DefaultEntity, zkstate.DefaultEntity)},
		zkstate.EntityConfig{"producer_byte_rate": "2000"})
	assert.EqualValues(t, 2*allowed, most("erin", "any"), "the default of all")
	assert.EqualValues(t, allowed, most("a/b c", ""))
	q.applyChange(zkstate.ConfigChange{Type: zkstate.UserEntity, Name: "%zz"}, limited)
	q.applyChange(zkstate.ConfigChange{Type: zkstate.UserEntity, Name: odd}, zkstate.EntityConfig{"SCRAM-SHA-256": "secret"})
	assert.Greater(t, most("a/b c", ""), int64(allowed), "a limit that was removed")
}

func TestStaticDefaultQuotasOfKafka2Apply(t *testing.T) {
	speaking := func(protocol string) (*clientQuotas, []string) {
		v, err := config.New(map[string]string{"quota.producer.default": "1000", "inter.broker.protocol.version": protocol})
		require.NoError(t, err)
		q := newClientQuotas(nil, v, brokertest.Log())
		q.enforceLocked()
		return q, v.WithoutEffect()
	}
	q, idle := speaking("2.8")
	assert.Empty(t, idle)
	assert.EqualValues(t, 10*1000, q.limiter.Most(quota.Produce, quota.Client{ID: "any"}))
	assert.False(t, q.limiter.Any(quota.Fetch))
	q.applyChange(zkstate.ConfigChange{Type: zkstate.ClientEntity, Name: zkstate.DefaultEntity}, zkstate.EntityConfig{"producer_byte_rate": "2000"})
	assert.EqualValues(t, 10*2000, q.limiter.Most(quota.Produce, quota.Client{ID: "any"}), "ZooKeeper's default comes first")

	q, idle = speaking("3.0")
	assert.Equal(t, []string{"quota.producer.default"}, idle)
	assert.False(t, q.limiter.Any(quota.Produce))
}
