// Package chaos does harm to running brokers and then asks what became of the records that they had acknowledged.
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

// A process that is killed loses nothing that it had written: the page cache outlives it. So with acks=1, too, every acknowledged record must be there after each restart, at the
// offset that the answer gave.
func TestAcknowledgedRecordsSurviveTwentyKills(t *testing.T) {
	const kills = 20
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{"log.segment.bytes": "262144", "zookeeper.session.timeout.ms": "2000"})
	createTopic(t, c.Seeds(), loaded, partitions, 1)
	// Producers stay out from a kill until what it left is judged: a log that is being written to looks torn.
	var door sync.RWMutex
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		door.RLock()
		defer door.RUnlock()
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loaded, Producers: 3, PerSecond: 10_000, MaxValue: 200,
		Options: []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.Dialer(dial)},
		Codecs:  []kgo.CompressionCodec{kgo.NoCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}})
	b := c.Brokers[0]
	verify := func(when string) {
		for p := range partitions {
			require.Empty(t, history.Verify(b.Dir, loaded+"-"+strconv.Itoa(p)), when)
		}
	}
	killAndJudge := func(when string) {
		door.Lock()
		defer door.Unlock()
		b.Kill(t)
		b.Start(t)
		b.WaitReady(t)
		waitServed(t, b)
		require.Empty(t, load.Check(t, history.Promise{}), when)
		verify(when)
	}
	for round := range kills {
		load.Progress(t, 2000, "after kill "+strconv.Itoa(round))
		time.Sleep(time.Duration(rand.IntN(100)) * time.Millisecond) // at no particular moment
		killAndJudge("after kill " + strconv.Itoa(round+1))
	}
	assert.Empty(t, load.Finish(t, history.Promise{}))
	killAndJudge("after a kill at rest")
	b.Stop(t)
	verify("after a clean stop")
	t.Logf("%d kills, %d acknowledged records", kills, load.Acked())
}

// waitServed waits until the only broker answers for every partition under load. Its metadata may name it as the leader before it is one.
func waitServed(t *testing.T, b *cluster.Broker) {
	t.Helper()
	require.Eventually(t, func() bool {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.RequestRetries(0)) // a new one remembers no metadata
		if err != nil {
			return false
		}
		defer client.Close()
		ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), loaded)
		return err == nil && ends.Error() == nil && len(ends[loaded]) == partitions
	}, 3*time.Minute, 20*time.Millisecond, "all partitions are served")
}

// Any broker of three is killed, the controller among them, while idempotent producers wait for all in-sync replicas: what was acknowledged is there, at its offset, once, in order.
func TestAcksAllSurvivesKillsOfAnyBroker(t *testing.T) {
	const kills = 10
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 3, map[string]string{"min.insync.replicas": "2", "log.segment.bytes": "4194304", "zookeeper.session.timeout.ms": "2000", "replica.lag.time.max.ms": "2000",
		"controlled.shutdown.retry.backoff.ms": "100"})
	createTopic(t, c.Seeds(), loaded, partitions, 3)
	load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: loaded, Producers: 2, PerSecond: 5000, MaxValue: 200})
	for round := range kills {
		load.Progress(t, 1000, "after kill "+strconv.Itoa(round))
		b := c.Brokers[rand.IntN(3)]
		b.Kill(t)
		time.Sleep(time.Duration(rand.IntN(4000)) * time.Millisecond) // sometimes shorter, sometimes longer than the session
		b.Start(t)
		b.WaitReady(t)
		c.WaitWhole(t, loaded, partitions, 3)
	}
	assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	assert.Empty(t, load.Refused())
	var dirs []string
	for _, b := range c.Brokers {
		b.Stop(t)
		dirs = append(dirs, b.Dir)
	}
	for p := range partitions {
		name := loaded + "-" + strconv.Itoa(p)
		assert.Empty(t, history.CompareReplicas(dirs, name))
		for _, dir := range dirs {
			assert.Empty(t, history.Verify(dir, name))
		}
	}
	t.Logf("%d kills, %d acknowledged records", kills, load.Acked())
}
