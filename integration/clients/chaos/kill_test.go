// Package chaos injects faults into running brokers and checks that acknowledged records survive.
package chaos

import (
	"context"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/zkstate/zktest"
)

const partitions = 6

// A killed process loses nothing that it wrote, because the page cache survives. So even with
// acks=1, every acknowledged record must be at its acknowledged offset after each restart.
func TestAcknowledgedRecordsSurviveTwentyKills(t *testing.T) {
	const kills = 20
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{"log.segment.bytes": "262144", "zookeeper.session.timeout.ms": "2000"})
	cluster.CreateTopic(t, c, loadTopic, partitions, 1)
	// Producers cannot connect from a kill until the logs are checked, because a log that is being
	// written looks torn.
	var dialLock sync.RWMutex
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		dialLock.RLock()
		defer dialLock.RUnlock()
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loadTopic, Producers: 3, PerSecond: 10_000, MaxValue: 200,
		Options: []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.Dialer(dial)},
		Codecs:  []kgo.CompressionCodec{kgo.NoCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}})
	b := c.Brokers[0]
	verify := func(when string) {
		for p := range partitions {
			require.Empty(t, history.Verify(b.Dir, loadTopic+"-"+strconv.Itoa(p)), when)
		}
	}
	killAndCheck := func(when string) {
		dialLock.Lock()
		defer dialLock.Unlock()
		b.Kill(t)
		b.Start(t)
		b.WaitReady(t)
		waitServed(t, b)
		require.Empty(t, load.Check(t, history.Promise{}), when)
		verify(when)
	}
	for round := range kills {
		load.Progress(t, 2000, "after kill "+strconv.Itoa(round))
		// so that the kill comes at a random moment
		time.Sleep(time.Duration(rand.IntN(100)) * time.Millisecond)
		killAndCheck("after kill " + strconv.Itoa(round+1))
	}
	assert.Empty(t, load.Finish(t, history.Promise{}))
	killAndCheck("after a kill at rest")
	b.Stop(t)
	verify("after a clean stop")
	t.Logf("%d kills, %d acknowledged records", kills, load.Acked())
}

// waitServed waits until the only broker serves every partition of the load topic. Its metadata may
// name it as the leader before it is one.
func waitServed(t *testing.T, b *cluster.Broker) {
	t.Helper()
	require.Eventually(t, func() bool {
		// a new client has no cached metadata
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.RequestRetries(0))
		if err != nil {
			return false
		}
		defer client.Close()
		ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), loadTopic)
		return err == nil && ends.Error() == nil && len(ends[loadTopic]) == partitions
	}, 3*time.Minute, 20*time.Millisecond, "all partitions are served")
}

// Any of three brokers is killed, the controller included, while idempotent producers write with
// acks=all. Every acknowledged record must be at its offset, once and in order.
func TestAcksAllSurvivesKillsOfAnyBroker(t *testing.T) {
	const kills = 10
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 3, map[string]string{"min.insync.replicas": "2", "log.segment.bytes": "4194304",
		"zookeeper.session.timeout.ms": "2000", "replica.lag.time.max.ms": "2000",
		"controlled.shutdown.retry.backoff.ms": "100"})
	cluster.CreateTopic(t, c, loadTopic, partitions, 3)
	load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loadTopic, Producers: 2, PerSecond: 5000, MaxValue: 200})
	for round := range kills {
		load.Progress(t, 1000, "after kill "+strconv.Itoa(round))
		b := c.Brokers[rand.IntN(3)]
		b.Kill(t)
		// The broker's downtime is sometimes shorter and sometimes longer than its session timeout.
		time.Sleep(time.Duration(rand.IntN(4000)) * time.Millisecond)
		b.Start(t)
		b.WaitReady(t)
		c.WaitWhole(t, loadTopic, partitions, 3)
	}
	assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	assert.Empty(t, load.Refused())
	var dirs []string
	for _, b := range c.Brokers {
		b.Stop(t)
		dirs = append(dirs, b.Dir)
	}
	for p := range partitions {
		name := loadTopic + "-" + strconv.Itoa(p)
		assert.Empty(t, history.CompareReplicas(dirs, name))
		for _, dir := range dirs {
			assert.Empty(t, history.Verify(dir, name))
		}
	}
	t.Logf("%d kills, %d acknowledged records", kills, load.Acked())
}
