package repair

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// table is a compacted log on all replicas of a cluster, with a model of its keys.
type table struct {
	*cluster
	live     map[string]string
	sequence int32
	writes   int
}

func newTable(t *testing.T, seed uint64, replicas int) *table {
	c := newCluster(t, seed, replicas, true)
	c.config.MinCleanableDirtyRatio = 0.001
	for _, r := range c.replicas {
		c.restart(r, func() {})
	}
	return &table{cluster: c, live: map[string]string{}}
}

func (c *cluster) restart(r *replica, meanwhile func()) {
	require.NoError(c.t, r.logs.Close())
	meanwhile()
	c.open(r)
}

func (c *table) append(data []byte, origin commitlog.Origin) { c.appendIn(0, data, origin) }

func (c *table) appendIn(epoch int32, data []byte, origin commitlog.Origin) {
	_, err := c.replicas[0].log().AppendAsLeader(data, epoch, commitlog.AppendOptions{Origin: origin, RequireV2: true})
	require.NoError(c.t, err)
	for _, r := range c.replicas {
		if r.id > 0 {
			_, err := r.log().AppendAsFollower(data)
			require.NoError(c.t, err)
		}
		r.log().SetHighWatermark(r.log().EndOffset())
	}
}

// write appends batches with new keys, updates and tombstones, some in transactions that abort.
func (c *table) write(batches int) {
	for range batches {
		o, changes := record.BuilderOptions{}, map[string]string{}
		transactional, aborts := c.rng.IntN(4) == 0, c.rng.IntN(2) == 0
		if transactional {
			o.Producer = &record.Producer{ID: 1, BaseSequence: c.sequence, Transactional: true}
			c.sequence += 3
		}
		b := record.NewBuilder(o)
		for range 3 {
			c.writes++
			key, value := fmt.Sprint(c.writes), fmt.Appendf(nil, "%300d", c.writes)
			if c.rng.IntN(2) == 0 {
				key = fmt.Sprint(c.rng.IntN(c.writes))
			}
			if c.rng.IntN(5) == 0 {
				value = nil
			}
			b.Append(c.now.UnixMilli(), []byte(key), value)
			changes[key] = string(value)
		}
		data, err := b.Build()
		require.NoError(c.t, err)
		c.append(data, commitlog.Client)
		if transactional {
			marker := record.EndTxnMarker{Type: map[bool]record.ControlType{true: record.Abort, false: record.Commit}[aborts]}
			c.append(record.NewEndTxnBatch(marker, 1, 0, c.now.UnixMilli()), commitlog.Coordinator)
		}
		if !transactional || !aborts {
			maps.Copy(c.live, changes)
		}
	}
	maps.DeleteFunc(c.live, func(_, value string) bool { return value == "" })
	c.wait(2 * time.Minute)
}

// cleanForDays compacts some replicas until they have dropped tombstones and markers.
func (c *table) cleanForDays(cleaned ...*replica) {
	for range 3 {
		c.write(35)
		for _, r := range cleaned {
			require.True(c.t, r.logs.Clean(commitlog.CleanerConfig{DedupeBytes: 1 << 20}), &r.output)
		}
		c.wait(25 * time.Hour)
	}
}

// keys returns what a read_committed consumer makes of a replica.
func (c *table) keys(r *replica) (map[string]string, error) {
	l, keys := r.log(), map[string]string{}
	for from := l.StartOffset(); from < l.LastStableOffset(); {
		got, err := l.Read(from, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: l.LastStableOffset()})
		if err != nil || got.Bytes == 0 {
			return keys, err
		}
		aborted, err := got.AbortedTransactions(from, l.LastStableOffset())
		data, readErr := got.Range.ReadAll()
		got.Range.Release()
		if err := errors.Join(err, readErr); err != nil {
			return keys, err
		}
		from, err = eachRecord(data, from, l.Limits(), func(b record.Batch, rec record.Record) {
			isAborted := func(a commitlog.AbortedTxn) bool {
				return a.ProducerID == b.ProducerID() && a.FirstOffset <= rec.Offset
			}
			if !b.IsControl() && !slices.ContainsFunc(aborted, isAborted) {
				keys[string(rec.Key)] = string(rec.Value)
			}
		})
		require.NoError(c.t, err)
	}
	maps.DeleteFunc(keys, func(_, value string) bool { return value == "" })
	return keys, nil
}

func (c *table) requireKeys(replicas ...*replica) {
	for _, r := range replicas {
		require.False(c.t, r.log().NeedsRepair(), "%v\n%s", r.log().Damage(), &r.output)
		require.Empty(c.t, r.logs.GapChecks())
		keys, err := c.keys(r)
		require.NoError(c.t, err, &r.output)
		require.Equal(c.t, slices.Sorted(maps.Keys(c.live)), slices.Sorted(maps.Keys(keys)), &r.output)
		require.True(c.t, maps.Equal(c.live, keys), &r.output)
		c.restart(r, func() {
			problems, err := commitlog.VerifyReplica(r.disk, strings.TrimSuffix(dir, "/"))
			require.NoError(c.t, err)
			require.Empty(c.t, problems, &r.output)
		})
	}
}

// loseSegment removes all files of the i'th segment that has records.
func (c *cluster) loseSegment(r *replica, i int) {
	name := strings.TrimSuffix(c.files(r, ".log")[i], ".log")
	for _, suffix := range []string{".log", ".index", ".timeindex", ".txnindex", ".snapshot"} {
		_ = r.disk.Remove(name + suffix) // a segment need not have them all
	}
}

// runKafka does to the list of segments what loading the log in Kafka does.
func (c *cluster) runKafka(r *replica) { require.NoError(c.t, r.disk.Remove(dir+".ledger.deleted")) }

func TestALostSegmentOfACompactedLogIsRepairedHoweverFarEachReplicaIsCleaned(t *testing.T) {
	for seed := range uint64(12) {
		c := newTable(t, seed, 2)
		victim, other := c.replicas[0], c.replicas[1]
		c.write(60)
		c.cleanForDays([][]*replica{nil, {victim}, {other}, c.replicas}[seed%4]...)
		c.write(60)
		c.restart(victim, func() { c.loseSegment(victim, c.rng.IntN(len(c.files(victim, ".log"))-1)) })
		if seed%3 == 0 {
			victim.disk.free = 60_000 // less than a copy of the log needs
		}
		_, err := c.keys(victim)
		require.Error(t, err, "seed %d: no consumer passes the lost offsets", seed)

		other.down = true
		c.repair(8)
		require.NotEmpty(t, victim.log().Damage(), "a replica that is down settles nothing")
		require.False(t, victim.log().Damage()[0].NoCopy)
		other.down = false
		c.repair(2)
		c.requireKeys(victim)
		victim.disk.free = 0
		c.cleanForDays(victim)
		c.requireKeys(victim)
	}
}

func TestReplicasThatAreAllDamagedRepairEachOtherWithoutRestoringAKey(t *testing.T) {
	for seed := range uint64(12) {
		c := newTable(t, seed, 2+int(seed%2))
		c.write(150)
		c.cleanForDays(c.replicas[:seed%3]...)
		for i, r := range c.replicas {
			files := c.files(r, ".log")
			c.edit(r, files[i*(len(files)-2)/(len(c.replicas)-1)], func(data []byte) []byte { data[len(data)/(2+i)] ^= 0x40; return data })
			c.scrub(r)
			require.True(t, r.log().NeedsRepair(), "seed %d\n%s", seed, &r.output)
		}
		c.repair(8)
		c.requireKeys(c.replicas...)
	}
}

func TestAnAbortedTombstoneDoesNotOutliveItsLostMarker(t *testing.T) {
	c := newTable(t, 1, 2)
	c.write(10)
	key := slices.Min(slices.Collect(maps.Keys(c.live)))
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 2, Transactional: true}})
	b.Append(c.now.UnixMilli(), []byte(key), nil)
	data, err := b.Build()
	require.NoError(t, err)
	c.append(data, commitlog.Client)
	c.write(30)
	c.append(record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Abort}, 2, 0, c.now.UnixMilli()), commitlog.Coordinator)
	victim := c.replicas[0]
	withMarker := victim.log().Segments() - 1
	require.Positive(t, withMarker)
	b = record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 2, BaseSequence: 1, Transactional: true}})
	c.write(30)
	b.Append(c.now.UnixMilli(), []byte("later"), []byte("value"))
	data, err = b.Build()
	require.NoError(t, err)
	c.append(data, commitlog.Client)
	c.append(record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Commit}, 2, 0, c.now.UnixMilli()), commitlog.Coordinator)
	c.live["later"] = "value"
	c.cleanForDays(c.replicas[1])
	c.restart(victim, func() { c.loseSegment(victim, withMarker) })
	c.repair(2)
	c.requireKeys(victim)
}

func TestARepairWithoutAnySpaceSaysSo(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		c := newCluster(t, 1, 2, compacted)
		c.fill(200)
		victim := c.replicas[0]
		c.restart(victim, func() { c.loseSegment(victim, 1) })
		victim.disk.free = 20_001
		c.repair(5)
		require.True(t, victim.log().Damage()[0].NoSpace)
		require.False(t, victim.log().Damage()[0].NoCopy)
		victim.disk.free = 0
		c.repair(2)
		c.requireWhole(victim, 0)
	}
}

// A replica that was down for longer than delete.retention.ms still has deleted keys.
func TestARepairTakesNoValueThatThisReplicaHasCompactedAway(t *testing.T) {
	c := newTable(t, 1, 2)
	victim, other := c.replicas[0], c.replicas[1]
	put := func(value []byte) []byte {
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(c.now.UnixMilli(), []byte("deleted"), value)
		data, err := b.Build()
		require.NoError(t, err)
		return data
	}
	c.append(put([]byte("old")), commitlog.Client)
	_, err := victim.log().AppendAsLeader(put(nil), 0, commitlog.AppendOptions{RequireV2: true})
	require.NoError(t, err)
	c.cleanForDays(victim)
	keys, err := c.keys(other)
	require.NoError(t, err)
	require.Contains(t, keys, "deleted")
	c.restart(victim, func() { c.loseSegment(victim, 2) })
	c.repair(2)
	c.requireKeys(victim)
}

func TestARangeIsRepairedThoughTheDamageFileWasDeleted(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		c := newCluster(t, 1, 2, compacted)
		c.fill(60)
		victim := c.replicas[0]
		// The last record of its key, so that a comparison of keys shows its loss.
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(c.now.UnixMilli(), []byte("only"), []byte("value"))
		data, err := b.Build()
		require.NoError(t, err)
		keyed := &table{cluster: c}
		epoch, _ := victim.log().LatestEpoch()
		for range 2 {
			keyed.appendIn(epoch, data, commitlog.Client)
			c.batches = append(c.batches, slices.Clone(data))
			b = record.NewBuilder(record.BuilderOptions{})
			b.Append(c.now.UnixMilli(), []byte("next"), []byte("value"))
			data, err = b.Build()
			require.NoError(t, err)
		}
		c.wait(time.Minute)
		c.flipBatch(victim, c.end()-2, 70, 1)
		c.scrub(victim)
		c.restart(victim, func() { require.NoError(t, victim.disk.Remove(dir+"damage")) })
		c.repair(3)
		c.requireWhole(victim, 0)
	}
}

func TestIntactRecordsAreKeptThoughNoOtherReplicaHasThem(t *testing.T) {
	c := newCluster(t, 4, 2, false)
	c.fill(200)
	r, other := c.replicas[0], c.replicas[1]
	c.restart(other, func() { c.loseSegment(other, 0) })
	other.disk.free = 25_000
	c.flipBatch(r, 20, 70, 1)
	c.scrub(r)
	c.repair(5)
	require.Zero(t, r.log().StartOffset())
}

func TestAnInterruptedCopyChangesNothingAndIsResumed(t *testing.T) {
	for _, away := range []int{1, 6} { // rounds of 11 s
		c := newTable(t, 1, 2)
		victim, other := c.replicas[0], c.replicas[1]
		c.write(100)
		c.cleanForDays(other)
		c.restart(victim, func() { c.loseSegment(victim, 2) })
		before, fetches := c.files(victim, ".log"), 0
		other.throttle = func(*kmsg.FetchRequest) int32 {
			fetches++
			other.down = fetches == 5
			return 0
		}
		c.repair(away)
		require.Subset(t, c.files(victim, ".log"), before)
		require.Len(t, victim.log().Damage(), 1)
		_, err := victim.log().Read(0, commitlog.ReadOptions{UpTo: 1})
		require.NoError(t, err, "intact offsets are served during a copy")
		other.down = false
		c.repair(1)
		require.Equal(t, min(away, 2), strings.Count(victim.output.String(), "Copying the compacted log"))
		require.Empty(t, c.files(victim, ".tmp"))
		c.requireKeys(victim)
	}
}

// The source may be Kafka, which by default keeps tombstones for one day.
func TestAnInterruptedCopyIsResumedOnlyWhileTheSourceSurelyHasItsTombstones(t *testing.T) {
	for unset, copies := range map[bool]int{false: 1, true: 2} {
		c := newTable(t, 1, 2)
		victim, other := c.replicas[0], c.replicas[1]
		c.write(100)
		c.cleanForDays(other)
		c.config.DeleteRetentionMs, c.config.DeleteRetentionUnset = 7*commitlog.KafkaDeleteRetentionMs, unset
		c.restart(victim, func() { c.loseSegment(victim, 2) })
		fetches := 0
		other.throttle = func(*kmsg.FetchRequest) int32 {
			fetches++
			if fetches == 3 {
				c.now = c.now.Add(25 * time.Hour)
			}
			other.down = fetches == 5
			return 0
		}
		c.repair(2) // the first attempt ends with the jump in time
		require.True(t, other.down)
		other.down = false
		c.repair(2)
		require.Equal(t, copies, strings.Count(victim.output.String(), "Copying the compacted log"))
		c.requireKeys(victim)
	}
}

func TestAPowerCutDuringAReplacementLosesNothing(t *testing.T) {
	t.Run("at once", func(t *testing.T) { cutPowerDuringReplacement(t, 0) })
	t.Run("by segment", func(t *testing.T) { cutPowerDuringReplacement(t, 60_000) })
}

func cutPowerDuringReplacement(t *testing.T, free int64) {
	c := newTable(t, 2, 2)
	victim := c.replicas[0]
	c.write(40)
	c.cleanForDays(c.replicas[1])
	c.restart(victim, func() { c.loseSegment(victim, 1) })
	disk := victim.disk
	first := disk.Ops()
	disk.free = free
	c.repair(1)
	require.False(t, victim.log().NeedsRepair())
	for op, last := first, disk.Ops(); op <= last; op += 1 + c.rng.IntN(3) {
		victim.disk = &badDisk{CrashFS: disk.Image(op, vfstest.Adversaries[op%len(vfstest.Adversaries)], uint64(op))}
		victim.output.Reset()
		c.open(victim)
		if keys, err := c.keys(victim); err == nil {
			require.True(t, maps.Equal(c.live, keys), "operation %d\n%s", op, &victim.output)
		}
		c.repair(3)
		c.requireKeys(victim)
	}
}

func TestGapsThatAnotherBrokerLeftAreComparedByTheirKeys(t *testing.T) {
	for seed := range uint64(12) {
		c := newTable(t, seed, 3)
		victim, loses := c.replicas[0], seed%2 == 0
		c.write(60)
		c.cleanForDays(c.replicas[:1+seed%3]...)
		c.write(60)
		c.restart(victim, func() {
			if c.runKafka(victim); loses {
				c.loseSegment(victim, 1+c.rng.IntN(len(c.files(victim, ".log"))-2))
			}
		})
		c.replicas[2].down = true
		c.wait(time.Second)
		c.repair(3)
		_, err := c.keys(victim)
		require.NoError(t, err, "it serves what Kafka would")
		require.Equal(t, loses, len(victim.logs.GapChecks()) > 0, "a loss needs the word of all replicas")
		c.replicas[2].down = false
		c.restart(victim, func() {})
		c.repair(3)
		require.Equal(t, loses, victim.logs.DamageCounts().Found > 0, "seed %d\n%s", seed, &victim.output)
		c.requireKeys(victim)
	}
}

func TestALogStartsAfterFirstSegmentsThatNoReplicaHas(t *testing.T) {
	for replicas := 1; replicas <= 3; replicas++ {
		for _, running := range []bool{false, true} {
			c := newCluster(t, 4, replicas, false)
			c.fill(200)
			var start int64
			for _, r := range c.replicas {
				remove := func() { c.loseSegment(r, 0); c.loseSegment(r, 0) }
				if running {
					c.restart(r, func() {}) // closes the files
					got, err := r.log().Read(0, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: c.end()})
					require.NoError(t, err)
					got.Range.Release() // only the first one is open
					remove()
					c.scrub(r)
				} else {
					c.restart(r, remove)
				}
				start = cmp.Or(start, r.log().FirstStored()) // the first replica has the smallest segments
			}
			require.Positive(t, start)
			if last := c.replicas[replicas-1]; replicas > 1 {
				last.down = true
				c.repair(5)
				require.Zero(t, c.replicas[0].log().StartOffset(), "a replica that is down may have them")
				last.down = false
			}
			c.repair(3)
			for _, r := range c.replicas {
				require.Contains(t, r.output.String(), "no other replica has them; the log now starts at offset")
				c.requireWhole(r, start)
			}
		}
	}
}

func TestFirstSegmentsAreNotFetchedIntoAFullDisk(t *testing.T) {
	c := newCluster(t, 4, 2, false)
	c.fill(200)
	r := c.replicas[0]
	c.restart(r, func() { c.loseSegment(r, 0); c.loseSegment(r, 0) })
	r.disk.free = 45_000 // what the two segments have freed, and a little more
	c.repair(5)
	require.Len(t, r.log().Damage(), 1)
	require.True(t, r.log().Damage()[0].NoSpace)
	require.Contains(t, r.output.String(), "not fetched again while that would fill the disk")
	r.disk.free = 0
	c.repair(1)
	c.requireWhole(r, 0)
}
