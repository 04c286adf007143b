package dynconfig

import (
	"math"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/broker/quota"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestIPQuotasAreLoadedFromZooKeeper(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	ctx := brokertest.Context(t, time.Minute)
	limiter := quota.NewArrivals(quota.Windows{Samples: 11, Size: time.Second})
	q := newIPQuotas(zk, limiter, brokertest.Log())
	require.NoError(t, q.load(ctx), "a cluster without the folder")

	// taken counts the connections that an address may open at once.
	taken := func(address string) (n int) {
		from := netip.MustParseAddr(address)
		for ; n < 1000 && limiter.From("A", false, from, time.UnixMilli(0)) == 0; n++ {
		}
		limiter.LimitAddresses(quota.AddressLimits{}) // reset the recorded connections
		q.enforceLocked()
		return n
	}
	set := func(name string, limit string) {
		require.NoError(t, zk.SetEntityConfig(ctx, zkstate.IPEntity, name, zkstate.EntityConfig{"connection_creation_rate": limit}), name)
	}
	set(zkstate.DefaultEntity, "2")
	set("10.0.0.1", "3")
	set("::1", "0")
	set("10.0.0.2", "2147483647")
	set("10.0.0.3", "nonsense")
	require.NoError(t, q.load(ctx))
	assert.Equal(t, 30, taken("10.0.0.1"))
	assert.Equal(t, 0, taken("::1"))
	assert.Equal(t, 1000, taken("10.0.0.2"), "an exception to the default")
	assert.Equal(t, 20, taken("10.0.0.3"), "an invalid quota is ignored")
	assert.Equal(t, 20, taken("10.0.0.4"))

	q.applyChange(ctx, "10.0.0.1", zkstate.EntityConfig{"connection_creation_rate": "-1"})
	assert.Equal(t, 30, taken("10.0.0.1"), "the previous quota stays")
	q.applyChange(ctx, "10.0.0.1", zkstate.EntityConfig{})
	assert.Equal(t, 20, taken("10.0.0.1"))
	q.applyChange(ctx, zkstate.DefaultEntity, zkstate.EntityConfig{})
	assert.Equal(t, 1000, taken("10.0.0.1"))
	assert.Equal(t, math.Inf(1), q.mu.byName["10.0.0.2"].limit)
}
