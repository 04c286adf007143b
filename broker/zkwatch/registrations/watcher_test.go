package registrations

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// A fast restart leaves the list of broker ids unchanged; only the broker epoch shows it.
func TestARestartedBrokerHasANewBrokerEpoch(t *testing.T) {
	srv := zktest.Embedded(t)
	connect := func() *zkstate.Client {
		zk, err := zkstate.Connect(zkstate.Config{Servers: srv.Addr(), SessionTimeout: 10 * time.Second, ConnectTimeout: 10 * time.Second, Log: logrus.NewEntry(logrus.New())})
		require.NoError(t, err)
		t.Cleanup(func() { zk.Close() })
		return zk
	}
	watcher, other := connect(), connect()
	ctx, cancel := context.WithCancel(context.Background())
	require.NoError(t, watcher.MakePersistentPaths(ctx))

	looks := make(chan struct{}, 100)
	r := NewWatcher(watcher)
	events := watcher.Subscribe()
	defer events.Close()
	var background sync.WaitGroup
	background.Go(func() { r.Follow(ctx, events.C(), func() { looks <- struct{}{} }) })
	defer background.Wait()
	defer cancel()
	until := func(holds func() bool) {
		deadline := time.After(time.Minute)
		for !holds() {
			select {
			case <-looks:
			case <-deadline:
				t.Fatal("not seen")
			}
		}
	}

	require.Equal(t, NoEpoch, r.EpochOf(7))
	register := func() int64 {
		result, err := other.One(ctx, zkstate.CreateEphemeral(zkstate.BrokerIDPath(7), nil))
		require.NoError(t, err)
		stat, err := other.One(ctx, zkstate.Exists(result.Path))
		require.NoError(t, err)
		return stat.Stat.Czxid
	}
	first := register()
	until(func() bool { return r.EpochOf(7) == first })
	_, err := other.One(ctx, zkstate.Delete(zkstate.BrokerIDPath(7), zkstate.AnyVersion))
	require.NoError(t, err)
	second := register()
	require.Greater(t, second, first)
	until(func() bool { return r.EpochOf(7) == second })
	_, err = other.One(ctx, zkstate.Delete(zkstate.BrokerIDPath(7), zkstate.AnyVersion))
	require.NoError(t, err)
	until(func() bool { return r.EpochOf(7) == NoEpoch })
}

func TestRegistrationsAndFeaturesAreRereadAfterAZooKeeperReconnect(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	require.NoError(t, zk.MakePersistentPaths(t.Context()))
	r, f := NewWatcher(zk), NewFeatures(zk)
	follow := func(ctx context.Context, events <-chan zkstate.Event) { r.Follow(ctx, events, func() {}) }
	reconnects := []func(){brokertest.WithoutWatches(t, follow), brokertest.WithoutWatches(t, f.Follow)}
	stat, err := zk.RegisterEphemeral(t.Context(), zkstate.BrokerIDPath(2), nil)
	require.NoError(t, err)
	require.NoError(t, zk.CreateRecursive(t.Context(), zkstate.FeaturePath, nil))
	for _, reconnect := range reconnects {
		reconnect()
	}
	require.Equal(t, stat.Czxid, r.EpochOf(2))
	require.Zero(t, f.Epoch())
}
