package controlplane

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestSkippedElectionsAndShutdownAttemptsAreLogged(t *testing.T) {
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{
		"controlled.shutdown.max.retries": "3", "controlled.shutdown.retry.backoff.ms": "10", "zookeeper.session.timeout.ms": "30000",
	})
	b, tree := c.Brokers[0], cluster.ConnectZooKeeper(t, zk.Addr())
	create := func(path string, data []byte) {
		r, err := tree.One(t.Context(), zkstate.Create(path, data))
		require.NoError(t, err)
		require.NoError(t, r.Err)
	}
	// Broker 2 does not exist, so nothing can take over from broker 1.
	create("/brokers/topics/t", []byte(`{"version":1,"partitions":{"0":[1,2]}}`))
	c.WaitWhole(t, "t", 1, 1)

	create(zkstate.PreferredReplicaElectionPath, zkstate.EncodePreferredReplicaElection([]topicref.TopicPartition{{Topic: "t"},
		{Topic: "t", Partition: 1}, {Topic: "typo"}}))
	assert.Eventually(t, func() bool {
		return strings.Contains(b.LogTail(1<<20), "Skipping replica leader election for partitions that do not exist: t-1, typo-0")
	}, time.Minute, 50*time.Millisecond)

	b.Stop(t)
	log := b.LogTail(1 << 20)
	assert.Equal(t, 3, strings.Count(log, "Controlled shutdown is incomplete")+strings.Count(log, "Controlled shutdown request failed"))
}
