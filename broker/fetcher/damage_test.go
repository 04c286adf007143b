package fetcher

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
)

// Without its fetcher, the repaired replica would stay out of the ISR until the next leader epoch.
func TestAPartitionIsStillFetchedAfterItsTruncationMeetsDamage(t *testing.T) {
	c := newCluster(t, "3.9", partition.FlushAsKafka, 1, 1, 2)
	c.produceAcknowledged(3)
	c.awaitReplicasInSync()
	follower := c.nodes[2]
	f, err := follower.disk.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("flip"), 30)
	require.NoError(t, errors.Join(err, f.Close()))

	p := follower.replicas.Partition("t", 0)
	l := newUnstartedLoop(&Config{BrokerID: 2, Now: time.Now, Log: c.log}, fetcherKey{}, versions{}, &inProcessTransport{})
	l.add([]partition.FetchFrom{{Partition: p, LeaderEpoch: 1}})
	l.applyOps([]op{{kind: truncateAt, part: l.mu.core.parts[tp0], epoch: 1, offset: 1}})
	require.True(t, p.Log().NeedsRepair())
	require.Contains(t, l.mu.core.parts, tp0)
}
