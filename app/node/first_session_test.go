package node

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker"
	"barnabas/broker/partition/logends"
	"barnabas/config"
	"barnabas/zkstate"
)

// Kafka exits if it finds the znode of a broker that was ended right after its start.
func TestTheWatchdogKnowsTheSessionBeforeTheBrokerIsRegistered(t *testing.T) {
	r := newRestorable(t)
	require.NoError(t, r.stop())
	zk, err := zkstate.Connect(zkstate.Config{Servers: r.zk.Addr(), Log: r.log})
	require.NoError(t, err)
	defer zk.Close()
	v, err := config.New(map[string]string{"broker.id": "1", "listeners": "PLAINTEXT://" + r.addr, "log.dirs": r.dir,
		"zookeeper.connect": r.zk.Addr(), "controlled.shutdown.enable": "false"})
	require.NoError(t, err)

	registered := make(chan bool, 100)
	r.node, err = Start(v, Options{Log: r.log, Broker: broker.Options{LogEnds: &logends.Heap{}}, OnSession: func(zkstate.SessionKey) {
		_, err := zk.One(t.Context(), zkstate.Get(zkstate.BrokerIDPath(1)))
		registered <- err == nil
	}})
	require.NoError(t, err)

	assert.False(t, <-registered)
	assert.True(t, <-registered)
}
