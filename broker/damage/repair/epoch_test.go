package repair

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

// fillEpochs appends a batch of one record for each leader epoch, stride offsets apart. Only the
// first replica learns that they are committed, so the others serve no copy.
func (c *cluster) fillEpochs(stride int64, epochs ...int32) *replica {
	for i, epoch := range epochs {
		c.now = c.now.Add(time.Millisecond)
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(c.now.UnixMilli(), fmt.Append(nil, i), make([]byte, 6000))
		data, err := b.Build()
		require.NoError(c.t, err)
		c.batches = append(c.batches, data)
		c.batches[i].SetBaseOffset(int64(i) * stride)
		c.batches[i].SetPartitionLeaderEpoch(epoch)
		for _, r := range c.replicas {
			_, err := r.log().AppendAsFollower(data)
			require.NoError(c.t, err)
		}
	}
	r := c.replicas[0]
	r.log().SetHighWatermark(c.end())
	require.NoError(c.t, r.log().Flush())
	c.wait(2 * time.Minute)
	return r
}

func TestALeaderEpochThatIsWrongIsRestoredWithoutACopy(t *testing.T) {
	epochs := []int32{8, 8, 8, 9, 10, 10, 11, 11}
	flips := []struct {
		name string
		at   int
		bit  byte
	}{{"negative", 12, 128}, {"raised", 12, 8}, {"lowered", 15, 8}}
	for _, flip := range flips {
		for i := range epochs {
			for variant := range 8 {
				replicas, compact, crash := 1+variant&1, variant&2 > 0, variant&4 > 0
				t.Run(fmt.Sprintf("%s/batch=%d/replicas=%d/compact=%t/crash=%t", flip.name, i, replicas, compact, crash), func(t *testing.T) {
					c := newCluster(t, 1, replicas, compact)
					r := c.fillEpochs(int64(1+variant&2), epochs...)
					c.flipBatch(r, c.batches[i].BaseOffset(), flip.at, flip.bit)
					if crash {
						r.disk = &badDisk{CrashFS: r.disk.Image(r.disk.Ops(), vfstest.Everything, 0)}
						c.open(r)
					}
					require.NoError(t, r.log().AssignEpochStart(12, c.end()))
					c.scrub(r)
					c.repair(10)
					require.Contains(t, r.output.String(), "from the leader epoch cache")
					c.requireWhole(r, 0)
				})
			}
		}
	}
}

func TestAWrongCheckpointDoesNotChangeABatch(t *testing.T) {
	for _, entry := range []string{"4 2", "6 2", "5 1"} {
		c := newCluster(t, 1, 1, false)
		r := c.fillEpochs(1, 3, 3, 5, 7, 7)
		require.NoError(t, r.logs.Close())
		c.edit(r, dir+"leader-epoch-checkpoint", func(data []byte) []byte {
			return bytes.Replace(data, []byte("5 2"), []byte(entry), 1)
		})
		c.runKafka(r)
		c.open(r)
		c.scrub(r)
		require.True(t, r.log().NeedsRepair())
		c.repair(3)
		c.requireWhole(r, 0)
	}
}

func TestALeaderEpochIsNotRestoredWhileAReplicaIsSilent(t *testing.T) {
	c := newCluster(t, 1, 2, false)
	r := c.fillEpochs(1, 3, 3, 3, 3)
	c.replicas[1].down = true
	c.flipBatch(r, 1, 12, 8)
	c.scrub(r)
	c.repair(10)
	require.Len(t, r.log().Damage(), 1)
	c.replicas[1].down = false
	c.repair(3)
	c.requireWhole(r, 0)
}

func TestAWrongLeaderEpochDoesNotBlockReadsOnAFullDisk(t *testing.T) {
	c := newCluster(t, 1, 1, false)
	r := c.fillEpochs(1, 3, 3, 3, 3)
	c.flipBatch(r, 1, 12, 8)
	c.batches[1][12] ^= 8
	r.disk.free = 1
	c.scrub(r)
	c.repair(3)
	_, err := c.read(r, 0)
	require.NoError(t, err)
}

func TestABatchThatMovesIntoADamagedRangeIsRepairedToo(t *testing.T) {
	const lastByteOfOffset = 7
	for _, contained := range []bool{false, true} {
		for _, moved := range []int64{2, 3} { // the flip exchanges these offsets
			c := newCluster(t, 1, 2, false)
			config := *c.replicas[0].log().Config()
			config.SegmentBytes = 1 << 20
			c.replicas[0].log().SetConfig(config)
			r := c.fillEpochs(1, 3, 3, 3, 3, 3, 3)
			c.replicas[1].log().SetHighWatermark(c.end())
			c.flipBatch(r, moved^1, 100, 1)
			if contained {
				c.scrub(r)
			}
			c.flipBatch(r, moved, lastByteOfOffset, 1)
			if !contained {
				c.scrub(r)
			}
			c.repair(10)
			c.requireWhole(r, 0)
		}
	}
}
