package fetcher

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs/vfstest"
)

func TestFollowersCopyTheLeader(t *testing.T) {
	for _, ibp := range []string{"3.9", "2.8", "2.7-IV0", "2.4", "1.1", "0.11.0-IV2"} {
		t.Run(ibp, func(t *testing.T) {
			c := newCluster(t, ibp, partition.FlushAsKafka, 2, 1, 2, 3)
			for i := range 50 {
				offset, ok := c.produce(fmt.Sprint(i))
				require.True(t, ok)
				require.EqualValues(t, i, offset)
			}
			c.awaitReplicasInSync()
			require.Equal(t, Counts{Fetchers: 1, Partitions: 1}, c.nodes[2].fetchers.Counts())
			_, want := c.nodes[1].values(t)
			for _, id := range []int32{2, 3} {
				_, got := c.nodes[id].values(t)
				require.Equal(t, want, got, "byte for byte")
			}
		})
	}
}

func TestAFollowersHungAppendHoldsUpNoControllerRequest(t *testing.T) {
	c := newCluster(t, "3.9", partition.FlushAsKafka, 1, 1, 2, 3)
	hung, resumed := make(chan struct{}), make(chan struct{})
	hang := sync.OnceFunc(func() { close(hung); <-resumed })
	c.nodes[2].disk.Inject(func(o vfstest.Op) error {
		if o.Kind == vfstest.OpWrite && strings.HasSuffix(o.Name, ".log") {
			hang()
		}
		return nil
	})
	var producing sync.WaitGroup
	producing.Go(func() { c.produce("hangs") })
	<-hung

	c.moveLeadership(3)
	c.nodes[2].fetchers.Add(nil) // stops the fetcher that hangs
	require.Zero(t, c.nodes[2].fetchers.Counts())

	close(resumed)
	producing.Wait()
	_, ok := c.produce("next")
	require.True(t, ok)
	c.awaitReplicasInSync()
	_, want := c.nodes[3].values(t)
	_, got := c.nodes[2].values(t)
	require.Equal(t, want, got)
}

func TestH01_RestartedFollowerElectedAtOnceKeepsWhatIsCommitted(t *testing.T) {
	for _, ibp := range []string{"3.9", "2.6"} {
		t.Run(ibp, func(t *testing.T) {
			c := newCluster(t, ibp, partition.FlushAsKafka, 1, 1, 2)
			for i := range 20 {
				_, ok := c.produce(fmt.Sprint(i))
				require.True(t, ok)
			}
			c.awaitReplicasInSync()
			disk := c.die(2, vfstest.Everything, 1)
			c.revive(2, disk)
			c.awaitReplicasInSync()
			c.die(1, vfstest.Everything, 2)
			values, _ := c.nodes[2].values(t)
			require.Len(t, values, 20)
		})
	}
}

// Brokers die by kill -9 or by power failure and come back, and leadership moves, while clients
// write with acks=all. In the end every acknowledged record is at its offset on every replica, and
// the replicas are equal. Without FlushThinISR, power is cut only while another member of the ISR
// is running, since Kafka guarantees durability only in that case.
func TestCommittedRecordsSurviveRandomCrashes(t *testing.T) {
	for seed := range uint64(3) {
		for _, ibp := range []string{"3.9", "2.6"} {
			t.Run(fmt.Sprintf("%s/%d", ibp, seed), func(t *testing.T) { runRandomCrashes(t, ibp, partition.FlushAsKafka, seed) })
		}
	}
}

func TestH20_CommittedRecordsSurviveThePowerCutOfTheLastReplica(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runRandomCrashes(t, "3.9", partition.FlushThinISR, seed) })
	}
}

func runRandomCrashes(t *testing.T, ibp string, flush partition.FlushPolicy, seed uint64) {
	thin := flush != partition.FlushAsKafka
	rng := rand.New(rand.NewPCG(seed, 7))
	c := newClusterWithLag(t, ibp, flush, 300*time.Millisecond, 1, 1, 2, 3)
	acked := map[int64]string{}
	var mu sync.Mutex
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for k := range 4 {
		clients.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				value := fmt.Sprintf("%d-%d", k, i)
				if offset, ok := c.produce(value); ok {
					mu.Lock()
					if before, twice := acked[offset]; twice {
						t.Errorf("offset %d acknowledged for %s and %s", offset, before, value)
					}
					acked[offset] = value
					mu.Unlock()
				} else {
					<-time.After(2 * time.Millisecond)
				}
			}
		})
	}

	dead := map[int32]*vfstest.CrashFS{}
	pause := func() { <-time.After(time.Duration(5+rng.IntN(60)) * time.Millisecond) }
	for range 12 {
		pause()
		id := c.replicas[rng.IntN(3)]
		switch disk := dead[id]; {
		case disk != nil:
			c.revive(id, disk)
			delete(dead, id)
		case rng.IntN(4) == 0:
			c.moveLeadership(id)
		default:
			how := vfstest.Everything
			c.mu.Lock()
			others := c.leader != id || slices.ContainsFunc(c.isr, func(m int32) bool { return m != id && c.alive[m] })
			c.mu.Unlock()
			if !others && thin {
				c.awaitSoleLeaderFlush(id)
			}
			if (others || thin) && rng.IntN(2) == 0 {
				how = vfstest.Adversaries[rng.IntN(len(vfstest.Adversaries))]
			}
			dead[id] = c.die(id, how, rng.Uint64())
		}
	}
	for _, id := range c.replicas {
		if disk := dead[id]; disk != nil {
			c.revive(id, disk)
		}
	}
	pause()
	close(stop)
	clients.Wait()
	c.awaitReplicasInSync()

	require.Greater(t, len(acked), 20, "the run did its work")
	for _, id := range c.replicas {
		c.checkNoGaps(id, c.nodes[id].logs.Get(tp0))
	}
	want, raw := c.nodes[1].values(t)
	for offset, value := range acked {
		require.Less(t, offset, int64(len(want)), "acknowledged %s at %d is lost", value, offset)
		require.Equal(t, value, want[offset], "offset %d", offset)
	}
	for _, id := range c.replicas[1:] {
		_, other := c.nodes[id].values(t)
		require.Equal(t, raw, other, "replica %d differs", id)
	}
}

func TestPartitionsAreRedistributedWhenTheNumberOfFetchersChanges(t *testing.T) {
	c := newCluster(t, "3.9", partition.FlushAsKafka, 2, 1, 2)
	followed := c.nodes[2].fetchers
	for i, fetchers := range []int{2, 3, 5, 1, 0} {
		followed.Resize(fetchers)
		if fetchers > 0 {
			followed.mu.Lock()
			number := followed.mu.byPartition[tp0].loop.key.number
			followed.mu.Unlock()
			require.Zero(t, number, "of %d", fetchers)
		}
		_, ok := c.produce(fmt.Sprint(i))
		require.True(t, ok)
		c.awaitReplicasInSync()
		require.Equal(t, Counts{Fetchers: 1, Partitions: 1}, followed.Counts())
	}
}
