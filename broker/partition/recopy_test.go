package partition_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// absences are the ways in which a replica can miss the end of what it has begun.
var absences = map[string]struct {
	before, during func(*trio)
	table          map[string]string
}{
	"a tombstone": {
		before: func(c *trio) { c.write(0, "customer", "personal data") },
		during: func(c *trio) { c.write(0, "customer", "") },
		table:  map[string]string{},
	},
	"an abort marker": {
		before: func(c *trio) { c.write(1, "payment", "aborted") },
		during: func(c *trio) {
			c.endTxn(1, record.Abort)
			c.write(1, "other", "committed")
			c.endTxn(1, record.Commit)
		},
		table: map[string]string{"other": "committed"},
	},
	"a commit marker": {
		before: func(c *trio) { c.write(1, "balance", "old") },
		during: func(c *trio) {
			c.endTxn(1, record.Commit)
			c.write(0, "balance", "new")
			c.now = c.now.Add(48 * time.Hour) // the producer expires
			for _, id := range c.isr {
				c.brokers[id].logs.Work(c.now)
			}
		},
		table: map[string]string{"balance": "new"},
	},
}

// returnAfterPurge returns a cluster whose third broker is back, and has missed a record that the others have purged.
func returnAfterPurge(t *testing.T, topic, missed string, hold time.Duration) (*trio, *member) {
	c := newTrio(t, topic, hold)
	away := c.brokers[2]
	absences[missed].before(c)
	c.stop(away)
	absences[missed].during(c)
	c.now = c.now.Add(hold + maxLag)
	c.purge()
	require.Greater(t, c.purgedBelow(c.leader), int64(1))
	c.start(away)
	return c, away
}

func TestAReplicaThatReturnsServesWhatTheOthersServe(t *testing.T) {
	for missed, absence := range absences {
		for _, topic := range []string{"table", "__consumer_offsets", "__transaction_state"} {
			for _, hold := range []time.Duration{0, time.Hour} {
				t.Run(fmt.Sprint(missed, " ", topic, " ", hold), func(t *testing.T) {
					c, away := returnAfterPurge(t, topic, missed, hold)
					c.catchUp(away)
					c.elect(away)
					c.replicate()
					assert.Equal(t, absence.table, c.served(away))
					assert.Equal(t, c.logOf(away).EndOffset(), c.logOf(away).LastStableOffset())
					assert.Equal(t, 1, c.recopies)
				})
			}
		}
		t.Run(missed+" without a report", func(t *testing.T) {
			c, away := returnAfterPurge(t, "table", missed, 0)
			c.untagged = true
			c.catchUp(away)
			assert.NotEqual(t, absence.table, c.served(away), "the case shows the fault")
			assert.Zero(t, c.recopies)
		})
	}
}

func TestARollingRestartCopiesNothingAgain(t *testing.T) {
	c := newTrio(t, "table", time.Hour)
	for i, b := range c.brokers {
		c.write(0, "key", "value")
		c.purge()
		if b == c.leader {
			c.elect(c.brokers[(i+1)%3])
		}
		c.stop(b)
		c.write(0, "key", "")
		c.purge()
		c.start(b)
		c.catchUp(b)
		c.requireServes(b, map[string]string{})
	}
	assert.Zero(t, c.recopies)
	end := c.logOf(c.leader).EndOffset()
	c.write(0, "key", "")
	c.purge()
	assert.Greater(t, c.purgedBelow(c.leader), end, "the hold ends with a full ISR")
}

func TestAReplicaThatStaysAwayHoldsTombstonesOnlyForAWhile(t *testing.T) {
	c := newTrio(t, "table", time.Hour)
	c.stop(c.brokers[2])
	c.write(0, "key", "")
	c.now = c.now.Add(59 * time.Minute)
	c.elect(c.leader)
	c.purge()
	require.Zero(t, c.purgedBelow(c.leader))
	c.now = c.now.Add(2 * time.Minute)
	c.purge()
	assert.Positive(t, c.purgedBelow(c.leader))
}

func TestASlowFirstCopyEndsAndOutlastsRestarts(t *testing.T) {
	c := newTrio(t, "table", 0)
	slow, table := c.brokers[2], map[string]string{}
	c.stop(slow)
	for i := range 30 {
		table[fmt.Sprint(i)] = "value"
		c.write(0, fmt.Sprint(i), "value")
	}
	c.write(0, "deleted", "")
	c.purge()
	slow.disk = vfstest.NewCrashFS()
	c.start(slow)
	require.NoError(t, c.fetch(slow, 1))
	for i := 0; !c.inISR(slow); i++ {
		require.Less(t, i, 500)
		for range 3 {
			require.NoError(t, c.fetch(slow, 1))
		}
		c.write(0, "deleted", "")
		c.clean(c.leader, 1<<12)
		if i == 3 {
			c.stop(slow)
			c.start(slow)
		}
	}
	c.catchUp(slow)
	c.requireServes(slow, table)
	assert.Zero(t, c.recopies)
}

func TestTheOldLogStaysUntilItsNewCopyIsComplete(t *testing.T) {
	for name, end := range map[string]func(*trio, *member){
		"an election": func(c *trio, b *member) { c.elect(b) },
		"a restart": func(c *trio, b *member) {
			c.stop(b)
			c.start(b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, away := returnAfterPurge(t, "table", "a tombstone", 0)
			require.NoError(t, c.fetch(away, 1))
			require.NoError(t, c.fetch(away, 1))
			require.Equal(t, 1, c.recopies)
			end(c, away)
			require.NoError(t, c.logOf(away).Err())
			assert.Equal(t, int64(1), c.logOf(away).EndOffset())
			c.logOf(away).SetHighWatermark(1)
			assert.Equal(t, map[string]string{"customer": "personal data"}, c.served(away))
		})
	}
}

// A leader below min.insync.replicas cannot raise its high watermark, and may need the old log for a repair.
func TestTheOldLogServesWhatTheLeaderHasCompactedAsCommitted(t *testing.T) {
	c, away := returnAfterPurge(t, "table", "a tombstone", 0)
	require.Zero(t, c.logOf(away).HighWatermark())
	purges := c.logOf(c.leader).PurgesDuring(func() {})
	_, err := away.m.Partition("table", 0).AppendFetched(partition.Fetched{LeaderEpoch: c.epoch, Offset: 1, Purges: &purges})
	require.ErrorIs(t, err, partition.ErrPaused)
	assert.Equal(t, int64(1), c.logOf(away).HighWatermark())
}

func TestACrashAtAnyPointOfANewCopyLeavesAReplicaThatCatchesUp(t *testing.T) {
	for undone, ops := 0, 1; undone < ops; undone++ {
		c, away := returnAfterPurge(t, "table", "an abort marker", 0)
		before := away.disk.Ops()
		c.catchUp(away)
		ops = away.disk.Ops() - before
		c.kill(away, []vfstest.Adversary{vfstest.Everything, vfstest.Synced, vfstest.Prefix}[undone%3], undone)
		c.start(away)
		require.Zero(t, away.logs.DamageCounts(), "%d operations undone", undone)
		c.catchUp(away)
		c.requireServes(away, absences["an abort marker"].table)
	}
}

func TestPurgesByOtherProgramsAndADamagedFileAlsoCauseANewCopy(t *testing.T) {
	for name, spoil := range map[string]func(*vfstest.CrashFS, string) error{
		"missing": (*vfstest.CrashFS).Remove,
		"damaged": func(disk *vfstest.CrashFS, path string) error {
			f, err := disk.OpenFile(path, os.O_RDWR, 0)
			require.NoError(t, err)
			return f.Truncate(9)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, away := returnAfterPurge(t, "table", "a tombstone", 0)
			b := c.brokers[1]
			path := filepath.Join(c.logOf(b).Dir(), "purges")
			c.stop(b)
			require.NoError(t, spoil(b.disk, path))
			c.start(b)
			c.catchUp(b)
			c.elect(b)
			c.catchUp(away)
			c.requireServes(away, map[string]string{})
		})
	}
}

func TestAFollowerGetsBackValuesThatLostRecordsHadOverwritten(t *testing.T) {
	c := newTrio(t, "table", 0)
	behind := c.brokers[2]
	c.write(0, "key", "old")
	c.stop(behind)
	c.write(0, "key", "lost")
	c.purge()
	c.start(behind)
	c.elect(behind)
	for _, b := range c.brokers[:2] {
		require.NoError(t, c.fetch(b, 1)) // truncates
		c.stop(b)
		c.start(b)
		c.catchUp(b)
		c.requireServes(b, map[string]string{"key": "old"})
		assert.NotEmpty(t, c.logOf(b).LastCopies(), "the quarantine has the lost records")
	}
}

// A truncation can leave a log that ends with compacted offsets, and an unclean election can make it the leader's.
func TestFollowersJoinAnIdleLeaderWhoseLastOffsetsHaveNoBatch(t *testing.T) {
	c := newTrio(t, "table", 0)
	leader, other, blank := c.brokers[0], c.brokers[1], c.brokers[2]
	c.write(0, "kept", "value")
	c.elect(leader) // no batch of this epoch will be left
	c.write(0, "key", "old")
	c.write(0, "key", "lost")
	c.purge()
	c.stop(blank)
	c.stop(other)
	require.NoError(t, c.logOf(leader).TruncateTo(2))
	require.False(t, c.logOf(leader).HasBatchOfEpoch(1, 2))
	blank.disk = vfstest.NewCrashFS()
	for _, b := range []*member{other, blank} {
		c.start(b)
		c.catchUp(b)
		c.requireServes(b, map[string]string{"kept": "value"})
	}
	c.elect(other)
	c.write(0, "key", "new")
	for _, b := range c.brokers {
		c.catchUp(b)
		c.requireServes(b, map[string]string{"kept": "value", "key": "new"})
	}
}

func TestTheEmptyBatchConfirmsNoRecordAndNeedsNoConfirmation(t *testing.T) {
	c := newTrio(t, "table", time.Hour)
	c.shortTag = true // so that epochs start late
	first, second, third := c.brokers[0], c.brokers[1], c.brokers[2]
	c.write(0, "kept", "value")
	first.logs.CheckpointHighWatermarks()
	c.append(c.batch(0, "uncommitted", "value"))
	c.stop(third)
	c.leader = second
	c.stop(first)
	c.purge()
	third.disk = vfstest.NewCrashFS()
	c.start(third)
	c.catchUp(third)
	require.NoError(t, c.logOf(third).TruncateTo(2))
	c.elect(third)
	c.replaceDisk(second)

	// A follower that dropped the batch would fetch it again for as long as the high watermark stays below it.
	require.NoError(t, c.fetch(second, 1))
	require.NoError(t, c.fetch(second, 1))
	c.logOf(second).SetHighWatermark(1)
	require.Equal(t, int64(1), c.logOf(second).PresumedHighWatermark())
	s, err := second.m.Partition("table", 0).AppendFetched(partition.Fetched{LeaderEpoch: c.epoch, Offset: 2, Purges: &cleanup.Purges{Unconfirmed: true}})
	require.NoError(t, err)
	assert.Equal(t, int64(2), s.End)

	c.catchUp(second)
	c.elect(second)
	c.write(0, "key", "new")
	c.start(first)
	c.catchUp(first)
	c.requireServes(first, map[string]string{"kept": "value", "key": "new"})
}

func TestANewCopyOfAnIdleLogEndsAndHasTheLeadersArrivalTimes(t *testing.T) {
	c, away := returnAfterPurge(t, "table", "a tombstone", 0)
	late := c.batch(0, "late", "value")
	c.now = c.now.Add(24 * time.Hour)
	c.append(late)
	arrivedMs := c.now.UnixMilli()
	c.replicate()
	leader := c.logOf(c.leader)
	config := *leader.Config()
	config.MaxCompactionLagMs = 1
	leader.SetConfig(config)
	c.now = c.now.Add(time.Hour)
	c.leader.logs.Work(c.now)
	c.clean(c.leader, 1<<12)
	require.Equal(t, leader.EndOffset(), leader.CleanedOffset())

	c.catchUp(away)
	assert.Equal(t, 1, c.recopies)
	c.requireServes(away, map[string]string{"late": "value"})
	r, err := c.logOf(away).Read(leader.EndOffset()-1, commitlog.ReadOptions{MinOneBatch: true, UpTo: leader.EndOffset()})
	require.NoError(t, err)
	r.Range.Release()
	assert.Equal(t, arrivedMs, r.ArrivedMs())
}

func TestAFollowerDropsUncommittedRecordsThatALateEpochStartHides(t *testing.T) {
	c := newTrio(t, "table", time.Hour)
	c.shortTag = true
	first, second, third := c.brokers[0], c.brokers[1], c.brokers[2]
	c.write(0, "kept", "value")
	first.logs.CheckpointHighWatermarks()
	c.append(c.batch(0, "uncommitted", "value"))
	c.stop(third)
	c.leader = second
	c.stop(first)
	c.purge()
	third.disk = vfstest.NewCrashFS()
	c.start(third)
	c.catchUp(third)
	c.elect(third)
	c.start(first)
	c.catchUp(first)
	c.requireServes(first, map[string]string{"kept": "value"})
	assert.Zero(t, c.recopies)
}

func TestAMoveToAnotherLogDirectoryMissesNoTombstone(t *testing.T) {
	c := newTrio(t, "table", 0)
	c.write(0, "customer", "personal data")
	c.write(0, "filler", "x")
	require.False(t, c.move(c.leader))
	c.write(0, "customer", "")
	c.purge()
	require.Zero(t, c.purgedBelow(c.leader), "a move that advances holds tombstones")
	c.now = c.now.Add(time.Hour)
	c.purge()
	for !c.move(c.leader) {
	}
	assert.Empty(t, c.served(c.leader))
	assert.Positive(t, c.purgedBelow(c.leader))
}

var compactedSeeds = flag.Int("compacted", 60, "how many seeds TestCompactedReplicasAgreeWhateverHappens runs")

// The simulation has one log directory per broker, and no unclean elections beside compaction. This test
// has both, with crashes, power cuts and restored disks.
func TestCompactedReplicasAgreeWhateverHappens(t *testing.T) {
	recopies, gaps := 0, 0
	for seed := range uint64(*compactedSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &havoc{trio: newTrio(t, "table", 0), rand: rand.New(rand.NewPCG(seed, 0)), unclean: seed%2 == 1,
				table: map[string]string{}, open: map[int64]map[string]string{}}
			h.shortTag = seed%3 == 0
			h.steps = func() int { return h.rand.IntN(4) }
			for range 400 {
				h.step()
			}
			h.converge()
			recopies += h.recopies
			for range 3 { // most truncations end at a batch
				if h.electAfterTruncation() {
					gaps++
					break
				}
			}
			for range 40 {
				h.step()
			}
			h.converge()
		})
	}
	assert.Greater(t, recopies, *compactedSeeds/2)
	assert.Greater(t, gaps, *compactedSeeds/4, "idle leaders whose last offsets have no batch")
	t.Logf("%d new copies, %d idle leaders whose last offsets have no batch", recopies, gaps)
}

// havoc applies random events to a trio.
type havoc struct {
	*trio
	rand    *rand.Rand
	unclean bool
	table   map[string]string           // what is committed
	open    map[int64]map[string]string // the writes of each open transaction
	copies  [3]*vfstest.CrashFS
	values  int
}

func (h *havoc) step() {
	b := h.brokers[h.rand.IntN(3)]
	before := b.disk.Ops()
	switch n := h.rand.IntN(100); {
	case n < 45:
		h.writeAny()
	case !b.up && n < 49:
		h.start(b)
	case !b.up && n == 50 && h.copies[b.id] != nil && !h.unclean:
		b.disk, h.copies[b.id] = h.copies[b.id], nil
	case !b.up:
	case n < 65:
		h.clean(b, []int64{200, 1 << 12}[h.rand.IntN(2)])
	case n < 72:
		h.move(b)
	case b == h.leader:
		h.now = h.now.Add(2 * time.Minute) // the holds end
		b.logs.Work(h.now)
	case n < 92:
		for range 1 + h.rand.IntN(8) {
			require.NoError(h.t, h.fetch(b, 1+h.rand.Int32N(300)))
		}
	case n < 96 && h.inISR(b):
		h.elect(b)
	case n < 96 && h.unclean:
		h.electUncleanly(b)
		return
	case n < 97:
		h.copies[b.id] = b.disk.Image(before, vfstest.Everything, 0)
	default:
		h.stop(b)
	}
	if ops := b.disk.Ops() - before; b.up && b != h.leader && ops > 0 && h.rand.IntN(25) == 0 {
		h.crash(b, ops)
	}
}

// writeAny gives each producer keys of its own, so that the order of the commits does not matter.
func (h *havoc) writeAny() {
	producer := h.rand.Int64N(3)
	if h.open[producer] != nil && h.rand.IntN(2) == 0 {
		h.end(producer, []record.ControlType{record.Abort, record.Commit}[h.rand.IntN(2)])
		return
	}
	h.values++
	key, value := fmt.Sprint(producer, "-", h.rand.IntN(5)), []string{"", fmt.Sprint(h.values)}[h.rand.IntN(2)]
	h.write(producer, key, value)
	switch {
	case producer == 0:
		h.table[key] = value
	case h.open[producer] == nil:
		h.open[producer] = map[string]string{key: value}
	default:
		h.open[producer][key] = value
	}
}

func (h *havoc) end(producer int64, outcome record.ControlType) {
	h.endTxn(producer, outcome)
	if outcome == record.Commit {
		maps.Copy(h.table, h.open[producer])
	}
	delete(h.open, producer)
}

// electUncleanly makes the new leader's table the committed one. A replica that has copied only a part
// of the compacted offsets lacks values that no one can know of, so such an election is left out.
func (h *havoc) electUncleanly(leader *member) {
	for _, b := range h.brokers {
		if !b.up {
			h.start(b)
		}
	}
	for _, b := range h.brokers {
		if log := h.logOf(b); log.IsIncomplete() || log.PurgesDuring(func() {}).Compacted > log.EndOffset() {
			return
		}
	}
	h.elect(leader)
	h.adoptLeadersTable(leader)
}

// adoptLeadersTable aborts the transactions that are open on the uncleanly elected replica, and makes the rest committed.
func (h *havoc) adoptLeadersTable(elected *member) {
	clear(h.open)
	for _, p := range h.logOf(elected).OpenTransactions() {
		h.end(p.ProducerID, record.Abort)
	}
	h.table = h.served(h.leader)
	h.converge()
}

// electAfterTruncation makes two unclean elections in a trio that has converged. The first makes a replica
// truncate into offsets that it has compacted, and the second makes that replica the leader. The others must
// join its ISR without a write. It reports whether the leader's last offsets had no batch.
func (h *havoc) electAfterTruncation() (endsInGap bool) {
	order := h.rand.Perm(3)
	behind, truncated, third := h.brokers[order[0]], h.brokers[order[1]], h.brokers[order[2]]
	h.elect(third)
	for range h.rand.IntN(6) {
		h.writeAny()
	}
	h.stop(behind)
	for range h.rand.IntN(80) {
		h.writeAny()
	}
	h.now = h.now.Add(2 * time.Minute) // the holds end
	h.purge()
	if h.rand.IntN(2) == 0 { // with a short tag, its leader epochs then start late
		h.replaceDisk(truncated)
		h.catchUp(truncated)
	}
	h.start(behind)
	h.elect(behind)
	require.NoError(h.t, h.fetch(truncated, 1))
	h.elect(truncated)

	log := h.logOf(truncated)
	end := log.EndOffset()
	endsInGap = end > log.StartOffset() && len(h.batchesFrom(truncated, end-1)) == 0
	var keepLogs []*member // the followers that copy nothing again
	replace := map[*member]bool{behind: h.rand.IntN(3) > 0, third: h.rand.IntN(2) == 0}
	for _, b := range []*member{behind, third} {
		if replace[b] {
			h.replaceDisk(b)
		} else if h.logOf(b).PurgesDuring(func() {}).Compacted <= end {
			keepLogs = append(keepLogs, b)
		}
	}
	for range h.rand.IntN(30) {
		b := []*member{behind, third}[h.rand.IntN(2)]
		before := b.disk.Ops()
		require.NoError(h.t, h.fetch(b, 1+h.rand.Int32N(300)))
		if ops := b.disk.Ops() - before; ops > 0 && h.rand.IntN(8) == 0 {
			h.crash(b, ops)
			h.start(b)
		}
	}
	h.catchUp(behind)
	h.catchUp(third)
	require.Len(h.t, h.isr, 3)
	for _, b := range h.brokers {
		require.Equal(h.t, end, h.logOf(b).EndOffset(), "broker %d", b.id)
		require.Zero(h.t, b.logs.DamageCounts().Found)
	}
	// These may keep values that the leader has compacted away: "Compacted replicas differ" in docs/reference/limits.md.
	for _, b := range keepLogs {
		h.replaceDisk(b)
		h.catchUp(b)
	}
	for _, b := range []*member{behind, third} {
		batches := h.batchesFrom(b, 0)
		if endsInGap {
			require.Len(h.t, batches[len(batches)-1], record.HeaderSize, "broker %d", b.id)
			batches = batches[:len(batches)-1]
		}
		require.True(h.t, slices.Equal(h.batchesFrom(truncated, 0), batches), "broker %d has other batches than the leader", b.id)
	}
	h.elect(h.brokers[h.rand.IntN(3)])
	h.adoptLeadersTable(truncated)
	return endsInGap
}

// crash kills a follower during one of its last disk operations.
func (h *havoc) crash(b *member, ops int) {
	h.kill(b, []vfstest.Adversary{vfstest.Everything, vfstest.Synced, vfstest.Prefix}[h.rand.IntN(3)], h.rand.IntN(ops))
}

func (h *havoc) converge() {
	for producer := range int64(3) {
		if h.open[producer] != nil {
			h.end(producer, record.Commit)
		}
	}
	h.write(0, "filler", "x")
	maps.DeleteFunc(h.table, func(_, value string) bool { return value == "" })
	for _, b := range h.brokers {
		if !b.up {
			h.start(b)
		}
		if b != h.leader {
			h.catchUp(b)
		}
		h.requireServes(b, h.table)
		require.Zero(h.t, b.logs.DamageCounts().Found)
	}
}
