package dynconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestGroupConfigsAreClampedToBrokerLimitsAndHiddenFromKafka(t *testing.T) {
	zk, err := zkstate.Connect(zkstate.Config{Servers: zktest.Embedded(t).Addr(), Log: brokertest.Log()})
	require.NoError(t, err)
	defer zk.Close()
	defaults, err := config.New(nil)
	require.NoError(t, err)
	type groupTimeouts struct{ sessionMs, heartbeatMs int32 }
	g := NewGroups(zk, defaults, brokertest.Log())
	for _, c := range []struct {
		group  string
		config zkstate.EntityConfig
		want   groupTimeouts
	}{
		{"none", nil, groupTimeouts{45_000, 5000}},
		{"a/b c", zkstate.EntityConfig{"consumer.session.timeout.ms": "50000"}, groupTimeouts{50_000, 5000}},
		{"..", zkstate.EntityConfig{"consumer.session.timeout.ms": "1", "consumer.heartbeat.interval.ms": "99999"}, groupTimeouts{45_000, 15_000}},
		{"..", zkstate.EntityConfig{"consumer.session.timeout.ms": "long", "consumer.heartbeat.interval.ms": "6000"}, groupTimeouts{45_000, 6000}},
		{"a/b c", nil, groupTimeouts{45_000, 5000}},
	} {
		require.NoError(t, zk.SetGroupConfig(t.Context(), c.group, c.config))
		require.NoError(t, g.Sync(t.Context()))
		session, heartbeat := g.Timeouts(c.group)
		assert.Equal(t, c.want, groupTimeouts{session, heartbeat}, c)
	}
	groups, err := zk.One(t.Context(), zkstate.Children(zkstate.GroupConfigsPath))
	require.NoError(t, err)
	assert.Equal(t, []string{"%2E%2E"}, groups.Children)
	_, err = zk.One(t.Context(), zkstate.Exists(zkstate.ConfigChangesPath))
	assert.ErrorIs(t, err, zkstate.ErrNoNode, "Kafka logs an error for a notification about a group")
}
