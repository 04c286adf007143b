package repair

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

var seeds = flag.Uint64("seeds", 150, "seeds of TestAnyOneFileIsRepaired")

// damage harms one file of a replica, and says how.
func (c *cluster) damage(r *replica) string {
	suffixes := []string{".log", ".log", ".log", ".log", ".index", ".timeindex", ".txnindex", ".snapshot", "leader-epoch-checkpoint", "log-start-offset-checkpoint"}
	var paths []string
	for len(paths) == 0 {
		paths = c.files(r, suffixes[c.rng.IntN(len(suffixes))])
	}
	path := paths[c.rng.IntN(len(paths))]
	info, err := r.disk.Stat(path)
	require.NoError(c.t, err)
	at := c.rng.Int64N(info.Size())
	switch kind := c.rng.IntN(8); {
	case kind < 2 && strings.HasSuffix(path, ".log"):
		b, at, bit := c.batches[c.rng.IntN(len(c.batches))], []int{5, 6, 7, 7, 7, 9, 10, 11, 12, 15, 15, 16, 26, 42}[c.rng.IntN(14)], byte(1)<<c.rng.IntN(8)
		c.flipBatch(r, b.BaseOffset(), at, bit)
		return fmt.Sprintf("bit %#x of byte %d of the batch at %d", bit, at, b.BaseOffset())
	case kind < 3:
		c.edit(r, path, func(data []byte) []byte { data[at] ^= 1 << c.rng.IntN(8); return data })
		return fmt.Sprint("a bit of ", path, " at ", at)
	case kind == 3:
		c.edit(r, path, func(data []byte) []byte { clear(data[at:min(at+4096, info.Size())]); return data })
		return fmt.Sprint("zeros in ", path, " at ", at)
	case kind == 4:
		c.edit(r, path, func(data []byte) []byte { return data[:at] })
		return fmt.Sprint(path, " truncated to ", at)
	case kind == 5:
		r.disk.name, r.disk.at = path, at
		return fmt.Sprint("a read error in ", path, " at ", at)
	case kind == 6 && strings.HasSuffix(path, ".log"):
		for _, suffix := range []string{".index", ".timeindex", ".txnindex", ".snapshot"} {
			_ = r.disk.Remove(strings.TrimSuffix(path, ".log") + suffix) // a segment need not have them all
		}
		require.NoError(c.t, r.disk.Remove(path))
		return "all files of " + path + " removed"
	}
	require.NoError(c.t, r.disk.Remove(path))
	return path + " removed"
}

func TestAnyOneFileIsRepaired(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newCluster(t, seed, 2, seed%5 == 0)
			c.fill(110)
			start := int64(0)
			if seed%2 == 0 {
				start = 1 + c.rng.Int64N(c.end()/2)
				for _, r := range c.replicas {
					_, err := r.log().AdvanceStartOffset(start, "test")
					require.NoError(t, err)
				}
				c.repair(1)
			}
			victim := c.replicas[c.rng.IntN(2)]
			when := []string{"running", "stopped", "killed"}[seed%3]
			switch when {
			case "stopped":
				require.NoError(t, victim.logs.Close())
			case "killed":
				victim.disk = &badDisk{CrashFS: victim.disk.Image(victim.disk.Ops(), vfstest.Everything, 0)}
			}
			t.Log(when, c.damage(victim), "start", start)
			if when != "running" {
				c.open(victim)
			}
			require.LessOrEqual(t, victim.log().StartOffset(), start, "a leader would pass this on\n%s", &victim.output)
			require.LessOrEqual(t, victim.log().EndOffset(), c.end())
			require.Equal(t, victim.log().EndOffset() < c.end(), victim.log().LacksCommitted(), &victim.output)

			for range 5 {
				c.lookUpTimes(victim, start, false)
				_, _ = c.read(victim, start+c.rng.Int64N(c.end()-start)) // it may fail, but not be wrong
			}
			c.repair(2)
			c.catchUp(victim)
			c.scrub(victim)
			c.repair(2)
			c.requireWhole(victim, start)
			require.Zero(t, c.replicas[1-victim.id].logs.DamageCounts())
		})
	}
}

func TestTwoDamagedReplicasRepairEachOther(t *testing.T) {
	c := newCluster(t, 1, 2, false)
	c.fill(110)
	for i, b := range c.batches {
		if i%3 < 2 { // in turns, also side by side
			c.flipBatch(c.replicas[i%3], b.BaseOffset(), len(b)-1, 1)
		}
	}
	for _, r := range c.replicas {
		c.scrub(r)
	}
	c.repair(3)
	for _, r := range c.replicas {
		require.Equal(t, 1, r.handOver)
		c.requireWhole(r, 0)
	}
}

func TestOnlyTheOverlapOfTwoReplicasDamageIsLost(t *testing.T) {
	c := newCluster(t, 2, 2, false)
	c.fill(110)
	both := c.batches[5]
	for _, b := range c.batches[2:9] {
		c.flipBatch(c.replicas[0], b.BaseOffset(), len(b)-1, 1)
	}
	c.flipBatch(c.replicas[1], both.BaseOffset(), len(both)-1, 1)
	c.scrub(c.replicas[0])
	c.repair(6)
	for _, r := range c.replicas {
		damage := r.log().Damage()
		require.Len(t, damage, 1)
		require.Equal(t, []any{both.BaseOffset(), both.LastOffset() + 1, true}, []any{damage[0].From, damage[0].To, damage[0].NoCopy})
		require.Equal(t, 1, strings.Count(r.output.String(), "No replica has a good copy"))
	}
}

func TestAReplicaThatIsDownMayHaveACopy(t *testing.T) {
	c := newCluster(t, 3, 3, false)
	c.fill(110)
	for _, r := range c.replicas[:2] {
		c.flipBatch(r, 20, 70, 1)
	}
	c.replicas[2].down = true
	c.scrub(c.replicas[0])
	c.repair(8)
	require.Len(t, c.replicas[0].log().Damage(), 1)
	require.False(t, c.replicas[0].log().Damage()[0].NoCopy)
	c.replicas[2].down = false
	c.repair(1)
	for _, r := range c.replicas {
		c.requireWhole(r, 0)
	}
}

func TestARepairWaitsOutAThrottle(t *testing.T) {
	c := newCluster(t, 3, 2, false)
	c.fill(110)
	c.flipBatch(c.replicas[0], 20, 70, 1)
	c.scrub(c.replicas[0])

	c.replicas[1].throttle = func(*kmsg.FetchRequest) int32 { return 1000 }
	c.repair(2 * 12)
	require.False(t, c.replicas[0].log().Damage()[0].NoCopy)
	require.Equal(t, 1, strings.Count(c.replicas[0].output.String(), "a consumer quota throttles the repair"))

	var until time.Time
	c.replicas[1].throttle = func(req *kmsg.FetchRequest) int32 {
		require.False(t, c.now.Before(until), "a request during the throttle")
		if req.MaxBytes < 1<<20 {
			return 0
		}
		until = c.now.Add(20 * time.Second)
		return 20_000
	}
	c.repair(2 * 12)
	c.requireWhole(c.replicas[0], 0)
}

func TestRecordsOfAnotherLeaderEpochAreNotTaken(t *testing.T) {
	c := newCluster(t, 4, 2, false)
	c.fill(110)
	other, first := c.replicas[1].log(), c.batches[0]
	require.NoError(t, other.TruncateTo(0))
	diverged := append([]byte(nil), first...)
	_, err := other.AppendAsLeader(diverged, 50, commitlog.AppendOptions{Origin: commitlog.Replication})
	require.NoError(t, err)
	other.SetHighWatermark(other.EndOffset())
	c.flipBatch(c.replicas[0], 0, 70, 1)
	c.scrub(c.replicas[0])
	c.repair(6)
	require.Len(t, c.replicas[0].log().Damage(), 1)
	require.True(t, c.replicas[0].log().Damage()[0].NoCopy)
}

// Imported leader epochs may be incomplete, so a later epoch is accepted at the log's end.
func TestProducersAreDerivedAgainAfterARepairWithALaterEpoch(t *testing.T) {
	c := newCluster(t, 4, 2, false)
	c.fill(3)
	victim, end := c.replicas[0], c.end()
	epoch, _ := victim.log().LatestEpoch()
	for _, r := range c.replicas {
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 10 + int64(r.id)}})
		b.Append(c.now.UnixMilli(), nil, []byte("diverged"))
		data, err := b.Build()
		require.NoError(t, err)
		_, err = r.log().AppendAsLeader(data, epoch+r.id, commitlog.AppendOptions{RequireV2: true})
		require.NoError(t, err)
		r.log().SetHighWatermark(r.log().EndOffset())
		if r == victim {
			c.batches = append(c.batches, data)
		}
	}
	victim.disk = &badDisk{CrashFS: victim.disk.Image(victim.disk.Ops(), vfstest.Everything, 0)}
	c.runKafka(victim)
	c.open(victim)
	c.flipBatch(victim, end, 70, 1)
	c.scrub(victim)
	c.repair(3)
	require.False(t, victim.log().NeedsRepair(), &victim.output)
	require.ElementsMatch(t, c.replicas[1].log().ProducerStates(), victim.log().ProducerStates())
}

func TestOffsetsThatAllOtherReplicasHaveDeletedAreNotDamage(t *testing.T) {
	c := newCluster(t, 5, 2, false)
	c.fill(110)
	r := c.replicas[0]
	require.NoError(t, r.logs.Close())
	require.NoError(t, r.disk.Remove(c.files(r, ".log")[0]))
	c.open(r)
	stored := r.log().FirstStored()
	require.Less(t, stored, int64(100))
	_, err := c.replicas[1].log().AdvanceStartOffset(100, "test")
	require.NoError(t, err)
	c.repair(2)
	require.Zero(t, r.logs.DamageCounts().Found)
	c.requireWhole(r, stored) // it keeps the records that it has
}

func TestAPartitionDirectoryThatIsRemovedWhileRunningComesBack(t *testing.T) {
	c := newCluster(t, 6, 2, false)
	c.fill(110)
	c.wait(2 * 60e9) // closes the idle files
	r := c.replicas[0]
	require.NoError(t, r.disk.RemoveAll(strings.TrimSuffix(dir, "/")))
	_, _ = c.read(r, 0)
	c.scrub(r)
	c.repair(3)
	c.requireWhole(r, 0)
}

func TestTheSearchAsksLogarithmicallyOften(t *testing.T) {
	for _, firstGood := range []int64{101, 102, 5000, 999_999, 1_000_000} {
		s := search{replicas: []int32{1, 2}}
		s.want(100, 1_000_000)
		for requests := 0; ; requests++ {
			require.Less(t, requests, 100)
			replica, offset, done := s.next()
			if done != nil {
				require.Equal(t, missingRange{upTo: firstGood}, *done)
				break
			}
			if replica == 2 && offset >= firstGood {
				s.found()
			} else {
				s.lacks()
			}
		}
	}
}

// loseUnlistedFirstSegment leaves the leader epoch checkpoint as the only sign of offsets 0 to 2.
func (c *cluster) loseUnlistedFirstSegment() *replica {
	r := c.fillEpochs(1, 0, 0, 0, 0)
	require.NoError(c.t, r.logs.Close())
	for _, name := range []string{"ledger", "00000000000000000000.log", "00000000000000000000.index", "00000000000000000000.timeindex"} {
		require.NoError(c.t, r.disk.Remove(dir+name))
	}
	c.open(r)
	return r
}

func TestALostFirstSegmentWaitsForACopyAboveTheHighWatermark(t *testing.T) {
	for _, other := range []struct{ start, highWatermark, end int64 }{{0, 0, 4}, {0, 0, 3}, {1, 1, 4}, {0, 1, 4}, {0, 1, 2}} {
		t.Run(fmt.Sprintf("%+v", other), func(t *testing.T) {
			c := newCluster(t, 1, 2, false)
			r, l := c.loseUnlistedFirstSegment(), c.replicas[1].log()
			require.NoError(t, l.TruncateTo(other.end))
			l.SetHighWatermark(other.highWatermark)
			_, err := l.AdvanceStartOffset(other.start, "test")
			require.NoError(t, err)
			c.repair(10)
			stopped, err := c.read(r, other.start)
			require.ErrorIs(t, err, kerr.KafkaStorageError)
			require.Equal(t, other.highWatermark, stopped)
			c.catchUp(c.replicas[1])
			c.repair(3)
			c.requireWhole(r, other.start)
		})
	}
}

func TestALostFirstSegmentDoesNotWaitForAReplicaThatEndsWithinIt(t *testing.T) {
	for end := range int64(3) {
		c := newCluster(t, 1, 2, false)
		r := c.loseUnlistedFirstSegment()
		require.NoError(t, c.replicas[1].log().TruncateTo(end))
		c.repair(10)
		c.requireWhole(r, 3)
	}
}

func TestACopyAboveTheHighWatermarkCountsForALimitedTime(t *testing.T) {
	for _, otherEnd := range []int64{1, 2, 4} {
		c := newCluster(t, 1, 2, false)
		r := c.fillEpochs(1, 0, 0, 0, 0)
		require.NoError(t, c.replicas[1].log().TruncateTo(otherEnd))
		c.flipBatch(r, 1, 70, 1)
		c.scrub(r)
		c.repair(inconclusiveAttempts + 3)
		require.Equal(t, otherEnd == 1, r.log().Damage()[0].NoCopy, "the other log ends at %d", otherEnd)
		for range 5 {
			c.repair(1)
			require.True(t, r.log().Damage()[0].NoCopy)
		}
		c.catchUp(c.replicas[1])
		c.repair(2)
		c.requireWhole(r, 0)
	}
}
