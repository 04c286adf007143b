package chaos

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

const (
	sessionTimeout = sessionMs * time.Millisecond
	// recoveryTimeout is longer than any recovery of a cluster takes, even on a busy machine.
	recoveryTimeout = 2 * time.Minute
)

func (w *testCluster) startLoad(t testing.TB) *history.Load {
	t.Helper()
	return history.Start(t, history.Config{Seeds: w.Seeds(), Topic: loadTopic, Producers: 2, PerSecond: 1000, MaxValue: 120})
}

// check stops the load, and checks the records and the replicas.
func (w *testCluster) check(t testing.TB, load *history.Load) {
	t.Helper()
	w.WaitWhole(t, loadTopic, w.partitions, replicas)
	assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	assert.Empty(t, load.Refused())
	w.compareReplicas(t)
}

// controllerOf returns the controller in a broker's metadata, or -1 if it has none or does not
// respond.
func controllerOf(t testing.TB, b *cluster.Broker) int32 {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	known, err := kadm.NewClient(client).BrokerMetadata(ctx)
	if err != nil {
		return -1
	}
	return known.Controller
}

// controller waits until the first broker knows a controller, and returns it.
func (w *testCluster) controller(t testing.TB) *cluster.Broker {
	t.Helper()
	id := int32(-1)
	require.Eventually(t, func() bool { id = controllerOf(t, w.Brokers[0]); return id > 0 }, recoveryTimeout, 20*time.Millisecond, "there is a controller")
	return w.Brokers[id-1]
}

func (w *testCluster) nextBroker(b *cluster.Broker) *cluster.Broker {
	return w.Brokers[b.ID%len(w.Brokers)]
}

// The controller is paused past its session timeout, and another takes over. When the old one
// resumes, it does not act on its stale state: it registers again and follows.
func TestH23_APausedControllerResigns(t *testing.T) {
	w := newTestCluster(t, 3, 6, 1)
	load := w.startLoad(t)
	for range 3 {
		load.Progress(t, recordsPerRound, "under the controller of now")
		old := w.controller(t)
		old.Pause(t)
		require.Eventually(t, func() bool {
			c := controllerOf(t, w.nextBroker(old))
			return c > 0 && int(c) != old.ID
		}, recoveryTimeout, 20*time.Millisecond, "another controller")
		load.Progress(t, recordsPerRound, "under the next controller")
		old.Resume(t)
		require.Eventually(t, func() bool {
			c := controllerOf(t, old)
			return c > 0 && int(c) != old.ID && c == controllerOf(t, w.nextBroker(old))
		}, recoveryTimeout, 20*time.Millisecond, "the old controller knows the new one")
		w.WaitWhole(t, loadTopic, w.partitions, replicas)
	}
	w.check(t, load)
}

// ZooKeeper is down for many session timeouts. In-sync partitions keep accepting writes. When
// ZooKeeper is back, the brokers register and a controller is elected without help.
func TestH29_BrokersOutliveZooKeeper(t *testing.T) {
	w := newTestCluster(t, 3, 6, 2)
	load := w.startLoad(t)
	load.Progress(t, recordsPerRound, "with ZooKeeper")
	w.zk.Stop()
	away := time.Now()
	for time.Since(away) < 8*sessionTimeout {
		load.Progress(t, recordsPerRound, "without ZooKeeper")
	}
	w.zk.Start()
	createEventually(t, w.Seeds(), "after")
	w.WaitWhole(t, "after", 1, replicas)
	w.check(t, load)
}

func createEventually(t testing.TB, seeds []string, topic string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...))
	require.NoError(t, err)
	defer client.Close()
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_, err := kadm.NewClient(client).CreateTopic(ctx, 1, replicas, nil, topic)
		return err == nil
	}, recoveryTimeout, 100*time.Millisecond, "a topic can be created")
}

// Sessions expire faster than the cluster recovers: the brokers are paused in turn, each for a
// little longer than its session timeout.
func TestH31_TheClusterRecoversFromRepeatedSessionExpiry(t *testing.T) {
	w := newTestCluster(t, 3, 6, 3)
	load := w.startLoad(t)
	for i := range 9 {
		b := w.Brokers[i%3]
		b.Pause(t)
		w.pause(sessionTimeout, 2*sessionTimeout)
		b.Resume(t)
		w.pause(10*time.Millisecond, 300*time.Millisecond)
	}
	load.Progress(t, recordsPerRound, "after the storm")
	w.check(t, load)
}
