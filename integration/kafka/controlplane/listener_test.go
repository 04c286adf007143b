package controlplane

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// watchedListener is a broker's listener behind a proxy that records the API keys of the requests.
type watchedListener struct {
	addr, advertised string
	keys             sync.Map
}

func newWatchedListener(t *testing.T) *watchedListener {
	l := &watchedListener{addr: cluster.FreeAddr(t)}
	l.advertised = cluster.StartProxy(t, cluster.AnyPort, l.addr, func(c *cluster.ProxyConn) {
		c.Forward(func(f cluster.Frame, send func() bool) bool {
			l.keys.Store(f.Key(), true)
			return send()
		}, nil)
	}).Addr
	return l
}

// seen reports whether a request with the API key has passed.
func (l *watchedListener) seen(key kmsg.Key) bool {
	_, ok := l.keys.Load(key)
	return ok
}

func (l *watchedListener) waitFor(t *testing.T, what string, keys ...kmsg.Key) {
	t.Helper()
	for _, key := range keys {
		cluster.Eventually(t, timeout, func() bool { return l.seen(key) }, "%s: %s", what, key.Name())
	}
}

// A Kafka and a Barnabas broker each have a control plane listener. Under either controller,
// controller requests and AlterPartition use that listener, and follower fetches use the
// inter-broker listener.
func TestTheControlPlaneHasAListenerOfItsOwn(t *testing.T) {
	lane.KafkaJars(t, "3.9.1")
	var control, between []*watchedListener
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 2, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROL:PLAINTEXT",
		"inter.broker.listener.name":     "BROKERS", "control.plane.listener.name": "CONTROL",
		"inter.broker.protocol.version": "3.9", "replica.lag.time.max.ms": "3000", "controlled.shutdown.retry.backoff.ms": "500", "file.delete.delay.ms": "500",
	}, func(int) map[string]string {
		b, p := newWatchedListener(t), newWatchedListener(t)
		between, control = append(between, b), append(control, p)
		return map[string]string{
			"listeners":            "PLAINTEXT://${addr},BROKERS://" + b.addr + ",CONTROL://" + p.addr,
			"advertised.listeners": "PLAINTEXT://${addr},BROKERS://" + b.advertised + ",CONTROL://" + p.advertised,
		}
	})
	c.Brokers[0].Become(cluster.Kafka("3.9.1"))
	for _, b := range c.Brokers { // the first is controller
		b.Start(t)
		b.WaitReady(t)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(lane.Patience(t), 2, 2, nil, "t")
	require.NoError(t, err)
	c.WaitWhole(t, "t", 2, 2)
	control[1].waitFor(t, "Kafka's orders", kmsg.LeaderAndISR, kmsg.UpdateMetadata)

	c.Brokers[0].Stop(t)
	c.Brokers[0].Start(t)
	c.Brokers[0].WaitReady(t)
	c.WaitWhole(t, "t", 2, 2)
	control[0].waitFor(t, "Barnabas's orders", kmsg.LeaderAndISR, kmsg.UpdateMetadata)
	control[1].waitFor(t, "the leader reports the ISR expansion to the controller", kmsg.AlterPartition)
	_, err = admin.DeleteTopic(lane.Patience(t), "t")
	require.NoError(t, err)
	control[0].waitFor(t, "Barnabas's order to delete", kmsg.StopReplica)

	for _, p := range between {
		p.waitFor(t, "what followers fetch", kmsg.Fetch)
		for _, k := range []kmsg.Key{kmsg.LeaderAndISR, kmsg.UpdateMetadata, kmsg.StopReplica, kmsg.AlterPartition} {
			assert.False(t, p.seen(k), "%s by the listener between brokers", k.Name())
		}
	}
}
