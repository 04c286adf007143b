package commitlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

// Power failures. A script of operations runs on a disk that records them. A power failure is then
// simulated after each write, sync, rename and truncation, and each vfstest.Adversary decides which
// unsynced data survives. Every resulting disk is opened, and must have:
//
//   - everything that was flushed, and nothing but whole batches that were appended, in
//     order;
//   - nothing that was truncated, once the truncation had returned;
//   - epochs, timestamps and producers that agree with the batches, and indexes that pass Verify;
//   - a log that can be appended to, closed and opened again.
//
// Some disks get a second power failure during their recovery.

// crashState is what is known of the log when an operation has returned.
type crashState struct {
	ops  int // number of file system operations so far
	what string
	// All batches that were appended and not truncated, including those below the log start offset.
	batches           []record.Batch
	end               int64
	start             int64
	created           bool  // the log's creation is durable
	flushed           int64 // all offsets below this one are durable
	durableStart      int64 // the highest log start offset that is durable
	maxCheckpointedHW int64 // the highest high watermark that the checkpoint file may contain
	// The operation is a full truncation: until it returns, any part of the log may be gone.
	emptied bool
}

// crashScript runs random operations and remembers the state after each of them.
type crashScript struct {
	t                *testing.T
	rng              *rand.Rand
	fs               *vfstest.CrashFS
	clock            *clock
	m                *Manager
	log              *Log
	epoch            int32
	next             map[int64]int32 // the next sequence number, by producer id
	now              crashState
	states           []crashState
	resumed          int  // how many recoveries began at a resume point
	capHighWatermark bool // if set, the script keeps the high watermark at or below the flushed offset
}

const crashDir = "/data"

func crashConfig() Config {
	c := smallConfig()
	c.SegmentBytes, c.SegmentIndexBytes, c.IndexInterval = 1500, 64, 300
	c.RetentionMs = -1
	return c
}

// bootOn opens the directory as a broker would, but without background work, so that a seed is
// deterministic.
func bootOn(fs vfs.FS, clk *clock) (*Manager, error) {
	return load(withoutPeriodicJobs(ManagerConfig{Dirs: []string{crashDir}, FS: fs, Default: crashConfig()}, clk))
}

func (s *crashScript) boot() { s.start(bootOn(s.fs, s.clock)) }

// start continues the script with a manager that was just opened.
func (s *crashScript) start(m *Manager, err error) {
	require.NoError(s.t, err)
	s.m = m
	s.log, err = m.GetOrCreate(tp0, topicref.TopicID{7}, false)
	require.NoError(s.t, err)
}

func (s *crashScript) recordState(what string, args ...any) {
	s.now.ops, s.now.what = s.fs.Ops(), fmt.Sprintf(what, args...)
	s.now.end, s.now.start = s.log.EndOffset(), s.log.StartOffset()
	s.now.flushed = min(s.now.flushed, s.now.end)
	s.now.durableStart = min(s.now.durableStart, s.now.start)
	s.now.batches = slices.Clip(s.now.batches)
	s.states = append(s.states, s.now)
	s.now.emptied = false
}

func (s *crashScript) produce() {
	o := record.BuilderOptions{Codec: record.Codec(s.rng.IntN(5))}
	pid := int64(s.rng.IntN(4))
	if pid > 0 {
		// Producer 3 is transactional, the others are only idempotent.
		o.Producer = &record.Producer{ID: pid, BaseSequence: s.next[pid], Transactional: pid == 3}
	}
	b := record.NewBuilder(o)
	n := 1 + s.rng.IntN(4)
	for range n {
		value := make([]byte, s.rng.IntN(120))
		for i := range value {
			value[i] = byte('a' + s.rng.IntN(26))
		}
		b.Append(s.clock.at.UnixMilli()+s.rng.Int64N(50), nil, value)
	}
	s.clock.advance(10 * time.Millisecond)
	s.send(b, pid, n)
	s.recordState("produce %d by %d", n, pid)
}

// send appends a batch of n records from producer pid; pid 0 means no producer id.
func (s *crashScript) send(b *record.Builder, pid int64, n int) {
	batch, err := b.Build()
	require.NoError(s.t, err)
	_, err = s.log.AppendAsLeader(batch, s.epoch, AppendOptions{RequireV2: true})
	require.NoError(s.t, err)
	if pid > 0 {
		s.next[pid] += int32(n)
	}
	s.appended(batch)
}

func (s *crashScript) appended(batch record.Batch) {
	s.now.batches = append(s.now.batches, batch)
	s.now.created = true
}

func (s *crashScript) endTransaction() {
	if !hasOpenTxn(s.log, 3) {
		return
	}
	m := record.EndTxnMarker{Type: record.ControlType(s.rng.IntN(2))}
	batch := record.NewEndTxnBatch(m, 3, 0, s.clock.at.UnixMilli())
	_, err := s.log.AppendAsLeader(batch, s.epoch, AppendOptions{Origin: Coordinator})
	require.NoError(s.t, err)
	s.appended(batch)
	s.recordState("%s", m.Type)
}

// fetch appends several batches at once, as a follower does.
func (s *crashScript) fetch() {
	var all []byte
	at := s.log.EndOffset()
	for range 1 + s.rng.IntN(3) {
		batch := record.Batch(batchSpec{count: 2, size: s.rng.IntN(100), ts: s.clock.at.UnixMilli()}.build(s.t))
		batch.SetBaseOffset(at)
		batch.SetPartitionLeaderEpoch(s.epoch)
		at = batch.NextOffset()
		all = append(all, batch...)
		s.appended(batch)
	}
	_, err := s.log.AppendAsFollower(all)
	require.NoError(s.t, err)
	s.recordState("fetch to %d", at)
}

func (s *crashScript) truncate(to int64) {
	require.NoError(s.t, s.log.TruncateTo(to))
	s.dropTruncated()
	s.recordState("truncate to %d", to)
}

// dropTruncated drops the truncated batches from the state, and reloads the producers' sequence
// numbers.
func (s *crashScript) dropTruncated() {
	end := s.log.EndOffset()
	for len(s.now.batches) > 0 && s.now.batches[len(s.now.batches)-1].LastOffset() >= end {
		s.now.batches = s.now.batches[: len(s.now.batches)-1 : len(s.now.batches)-1]
	}
	s.next = map[int64]int32{}
	for _, p := range s.log.ProducerStates() {
		s.next[p.ProducerID] = nextSequence(p.LastSequence)
	}
}

func (s *crashScript) step() {
	l := s.log
	switch n := s.rng.IntN(100); {
	case n < 45:
		s.produce()
	case n < 52:
		s.endTransaction()
	case n < 58:
		s.fetch()
	case n < 64:
		require.NoError(s.t, l.Flush())
		s.now.flushed = l.EndOffset()
		s.now.created = true
		s.recordState("flush")
	case n < 69:
		s.m.dirs[0].flusher.work(false)
		s.now.flushed = max(s.now.flushed, min(l.RecoveryPoint(), l.active().Base))
		s.recordState("background flush")
	case n < 74:
		to := l.EndOffset()
		if s.capHighWatermark {
			to = s.now.flushed
		}
		if to > l.HighWatermark() {
			l.SetHighWatermark(l.HighWatermark() + 1 + s.rng.Int64N(to-l.HighWatermark()))
		}
		s.recordState("high watermark")
	case n < 80:
		// The truncation offset is never below the high watermark, which is at a batch boundary.
		s.truncate(l.HighWatermark() + s.rng.Int64N(l.EndOffset()-l.HighWatermark()+1))
	case n < 84:
		if l.HighWatermark() > l.StartOffset() {
			_, err := l.AdvanceStartOffset(l.StartOffset()+1+s.rng.Int64N(l.HighWatermark()-l.StartOffset()), "test")
			require.NoError(s.t, err)
			s.recordState("start %d", l.StartOffset())
		}
		require.NoError(s.t, l.applyRetention(s.clock.at.UnixMilli()))
		s.recordState("retention")
	case n < 90:
		s.now.maxCheckpointedHW = max(s.now.maxCheckpointedHW, l.HighWatermark())
		s.m.checkpointRecoveryPoints()
		s.m.checkpointStartOffsets()
		s.m.CheckpointHighWatermarks()
		s.now.durableStart = l.StartOffset()
		s.recordState("checkpoints")
	case n < 93:
		s.epoch++
		require.NoError(s.t, l.AssignEpochStart(s.epoch, l.EndOffset()))
		s.recordState("epoch %d", s.epoch)
	case n < 96:
		s.clock.advance(2 * time.Second)
		s.m.writeIdleIndexes()
		s.m.removeDue(s.clock.at)
		s.recordState("sweep")
	case n < 98:
		s.restart()
	case n < 99:
		at := l.EndOffset() + s.rng.Int64N(20)
		require.NoError(s.t, l.TruncateFullyAndStartAt(at, -1))
		s.now.batches, s.now.emptied = nil, true
		s.next = map[int64]int32{}
		s.recordState("begin anew at %d", at)
	}
}

func (s *crashScript) restart() {
	s.now.maxCheckpointedHW = max(s.now.maxCheckpointedHW, s.log.HighWatermark())
	require.NoError(s.t, s.m.Close())
	s.now.flushed, s.now.durableStart, s.now.created = s.log.EndOffset(), s.log.StartOffset(), true
	s.recordState("close")
	s.boot()
	s.recordState("open")
}

// crashCase is one power failure.
type crashCase struct {
	script    *crashScript
	seed      uint64
	cut       int
	adversary vfstest.Adversary
	again     string // describes a second power failure, during recovery
}

func (c *crashCase) String() string {
	from := max(0, c.cut-6)
	var ops []string
	for _, o := range c.script.fs.History(from)[:c.cut-from] {
		ops = append(ops, o.String())
	}
	before, after := c.statesAroundFailure()
	return fmt.Sprintf("seed %d, cut behind operation %d, %s%s; in %q, after %q; disk: %s",
		c.seed, c.cut, c.adversary, c.again, after.what, before.what, strings.Join(ops, "; "))
}

// statesAroundFailure returns the states before and after the operation that the power failure
// interrupted. They are equal if it came between two operations.
func (c *crashCase) statesAroundFailure() (before, after crashState) {
	states := c.script.states
	i := 0
	for i < len(states) && states[i].ops <= c.cut {
		i++
	}
	if i > 0 {
		before = states[i-1]
	}
	after = before
	if i < len(states) && before.ops < c.cut {
		after = states[i]
	}
	return before, after
}

// storedBatches reads what a log holds, from its start.
func storedBatches(t *testing.T, l *Log, c *crashCase) []record.Batch {
	t.Helper()
	var out []record.Batch
	for from := l.StartOffset(); from < l.EndOffset(); {
		r, err := readPastGaps(t, l, from, ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: l.EndOffset()})
		require.NoError(t, err, "%s", c)
		data, err := r.Range.ReadAll()
		require.NoError(t, err, "%s", c)
		r.Range.Release()
		require.NotEmpty(t, data, "nothing to read at offset %d of %d: %s", from, l.EndOffset(), c)
		for len(data) > 0 {
			b, rest, err := record.Next(data)
			require.NoError(t, err, "%s", c)
			require.NoError(t, b.CheckCRC(), "%s", c)
			out, data, from = append(out, b), rest, b.NextOffset()
		}
	}
	return out
}

// recoverAndCheck opens the disk as the power failure left it, and checks the guarantees listed at
// the top of this file. It returns a nil log if the log's creation was not durable yet, or if the
// log is offline for a valid reason.
func (c *crashCase) recoverAndCheck(disk *vfstest.CrashFS, clk *clock) (*Manager, *Log) {
	t := c.script.t
	before, after := c.statesAroundFailure()
	m, err := bootOn(disk, clk)
	require.NoError(t, err, "%s", c)
	l := m.Get(tp0)
	if l == nil {
		require.False(t, before.created, "the log is gone: %s", c)
		return m, nil
	}
	flushed, durableStart := min(before.flushed, after.flushed), min(before.durableStart, after.durableStart)
	if after.emptied && after.ops != before.ops {
		flushed, durableStart = 0, 0
	}
	if err := l.Err(); err != nil {
		// The power failure left a hole in records that were committed but not flushed. The replica
		// reports an error, and would have to be fetched again from the leader.
		require.NotEqual(t, vfstest.Everything, c.adversary, "%s: %v", c, err)
		require.Greater(t, max(before.maxCheckpointedHW, after.maxCheckpointedHW), flushed, "%s: %v", c, err)
		return m, nil
	}
	if l.recovered.Ran && l.resumePoint.Load() != nil {
		c.script.resumed++
	}
	start, end := l.StartOffset(), l.EndOffset()
	require.GreaterOrEqual(t, end, flushed, "flushed records are gone: %s", c)
	require.GreaterOrEqual(t, start, durableStart, "the start went back: %s", c)
	require.LessOrEqual(t, start, max(before.start, after.start), "the start ran ahead: %s", c)
	require.True(t, start <= l.LastStableOffset() && l.LastStableOffset() <= l.HighWatermark() && l.HighWatermark() <= end, "%s", c)

	got := storedBatches(t, l, c)
	if !sameLog(got, start, end, &before) && !sameLog(got, start, end, &after) {
		require.Failf(t, "the log matches neither the state before the operation nor the one after it",
			"%s\nfound %s from %d to %d\nbefore %s to %d\nafter %s to %d", c,
			offsetsOf(got), start, end, offsetsOf(before.batches), before.end, offsetsOf(after.batches), after.end)
	}
	if c.adversary == vfstest.Everything && before.ops == c.cut {
		require.Equal(t, before.end, end, "a killed process loses nothing: %s", c)
	}
	return m, l
}

// sameLog reports whether got equals the batches that state s has between offsets start and end.
func sameLog(got []record.Batch, start, end int64, s *crashState) bool {
	if end > s.end {
		return false
	}
	if start == end {
		return len(got) == 0 // the log starts at start, and no record from there on reached the disk
	}
	last := start
	for _, b := range s.batches {
		if b.LastOffset() < start || b.BaseOffset() >= end {
			continue
		}
		if len(got) == 0 || !bytes.Equal(got[0], b) {
			return false
		}
		got, last = got[1:], b.NextOffset()
	}
	return len(got) == 0 && (last == end || end == s.end)
}

func offsetsOf(batches []record.Batch) string {
	var s []string
	for _, b := range batches {
		s = append(s, fmt.Sprintf("%d-%d", b.BaseOffset(), b.LastOffset()))
	}
	return "[" + strings.Join(s, " ") + "]"
}

// checkDerivedState checks that the log's leader epochs, timestamp lookups and producer state agree
// with its batches.
func (c *crashCase) checkDerivedState(l *Log) {
	t := c.script.t
	start := l.StartOffset()
	got := storedBatches(t, l, c)
	type at struct{ offset, ts int64 }
	var all []at
	for _, b := range got {
		epoch, ok := l.EpochAt(max(b.BaseOffset(), start))
		require.True(t, ok, "no epoch of offset %d: %s", b.BaseOffset(), c)
		require.Equal(t, b.PartitionLeaderEpoch(), epoch, "epoch of offset %d: %s", b.BaseOffset(), c)
		for r, err := range b.Records(record.Limits{}) {
			require.NoError(t, err)
			if r.Offset >= start {
				all = append(all, at{r.Offset, r.Timestamp})
			}
		}
	}
	for range 3 {
		if len(all) == 0 {
			break
		}
		ts := all[c.script.rng.IntN(len(all))].ts
		want := all[slices.IndexFunc(all, func(a at) bool { return a.ts >= ts })]
		offset, stamp, _, found, err := l.OffsetForTimestamp(ts)
		require.NoError(t, err, "%s", c)
		require.True(t, found, "%s", c)
		require.Equal(t, want, at{offset, stamp}, "first record at or after time %d: %s", ts, c)
	}
	// A producer that retries its last batch gets the original offset.
	newest := map[int64]record.Batch{}
	for _, b := range got {
		if b.HasProducerID() && !b.IsControl() {
			newest[b.ProducerID()] = b
		}
	}
	for pid, b := range newest {
		if b.BaseOffset() < start {
			continue
		}
		repeat := bytes.Clone(b)
		record.Batch(repeat).SetBaseOffset(0)
		info, err := l.AppendAsLeader(repeat, 1<<20, AppendOptions{RequireV2: true})
		require.NoError(t, err, "repeat by producer %d: %s", pid, c)
		require.True(t, info.Duplicate, "the last batch of producer %d, at offset %d, was appended again: %s", pid, b.BaseOffset(), c)
		require.Equal(t, b.BaseOffset(), info.FirstOffset, "%s", c)
	}
}

// checkUsable appends, closes and reopens the log, and runs Verify on the directory.
func (c *crashCase) checkUsable(disk *vfstest.CrashFS, clk *clock, m *Manager, l *Log) {
	t := c.script.t
	info, err := l.AppendAsLeader(batchSpec{count: 2, size: 50, ts: 5}.build(t), 1<<20, AppendOptions{RequireV2: true})
	require.NoError(t, err, "%s", c)
	require.Equal(t, l.EndOffset(), info.LastOffset+1)
	want := storedBatches(t, l, c)
	require.NoError(t, m.Close(), "%s", c)
	problems, err := Verify(disk, crashDir+"/"+tp0.String())
	require.NoError(t, err, "%s", c)
	require.Empty(t, problems, "%s", c)

	again, err := bootOn(disk, clk)
	require.NoError(t, err, "%s", c)
	l = again.Get(tp0)
	require.NotNil(t, l)
	require.NoError(t, l.Err(), "%s", c)
	require.False(t, l.Recovery().Ran, "%s", c)
	require.Equal(t, want, storedBatches(t, l, c), "%s", c)
}

// run simulates one power failure, sometimes two, and returns how many disks were opened.
func (c *crashCase) run(imageSeed uint64, deep, twice bool) (opened int) {
	clk := &clock{at: c.script.clock.at}
	disk := c.script.fs.Image(c.cut, c.adversary, imageSeed)
	m, l := c.recoverAndCheck(disk, clk)
	opened++
	recovery := disk.Ops()
	if twice && recovery > 0 {
		at := c.script.rng.IntN(recovery + 1)
		a := vfstest.Adversaries[c.script.rng.IntN(len(vfstest.Adversaries))]
		c.again = fmt.Sprintf(", and again behind operation %d of its recovery, %s", at, a)
		second := *c
		if second.adversary == vfstest.Everything {
			second.adversary = a
		}
		second.recoverAndCheck(disk.Image(at, a, imageSeed+1), clk)
		c.again = ""
		opened++
	}
	if l != nil && deep {
		c.checkDerivedState(l)
		c.checkUsable(disk, clk, m, l)
	}
	return opened
}

// powerFailureStride returns the number of disk operations from one simulated power failure to the
// next. A short run simulates fewer failures, since more would not help the race detector. Its
// stride is a prime, so that the checks made only at every second, third or fourth operation still
// run.
func powerFailureStride() int {
	if !lane.FullSize() {
		return 11
	}
	return 1
}

// powerFailurePoints returns the disk operations after which a power failure is simulated.
func powerFailurePoints(fs *vfstest.CrashFS) (points []int) {
	for cut := 0; cut <= fs.Ops(); cut += powerFailureStride() {
		points = append(points, cut)
	}
	return points
}

func TestRecoveryAfterAnyPowerFailureKeepsTheDurabilityGuarantees(t *testing.T) {
	var seeds []uint64
	first, last, leastPoints := uint64(1), uint64(30), 10_000
	if !lane.FullSize() {
		last, leastPoints = 8, 400
	}
	// BARNABAS_SEED is one seed, or a range of seeds such as "7-20".
	if s := os.Getenv("BARNABAS_SEED"); s != "" {
		_, err := fmt.Sscanf(s+"-"+s, "%d-%d", &first, &last)
		require.NoError(t, err)
		leastPoints = 100 / powerFailureStride()
	} else {
		// Each of these seeds once found a bug.
		seeds = append(seeds, 41, 70, 110, 159, 167, 220, 291, 975, 1041)
	}
	all, rotates := len(seeds)+int(last-first+1), lane.FullSize() && os.Getenv("BARNABAS_SEED") == ""
	for seed := first; seed <= last; seed++ {
		if lane.Include(t, !rotates || lane.InTurn(int(seed), 6)) {
			seeds = append(seeds, seed)
		}
	}
	leastPoints = leastPoints * len(seeds) / all
	points, cuts, disks := 0, 0, 0
	for _, seed := range seeds {
		t.Run(fmt.Sprintf("seed-%d", seed), func(t *testing.T) {
			s := &crashScript{t: t, rng: rand.New(rand.NewPCG(seed, 9)), fs: vfstest.NewCrashFS(), clock: newClock(), next: map[int64]int32{}, capHighWatermark: seed%2 == 0}
			s.boot()
			s.recordState("create")
			for range 80 {
				s.step()
			}
			for _, cut := range powerFailurePoints(s.fs) {
				points++
				for k, a := range vfstest.Adversaries {
					if (cut+k)%2 == 1 && a != vfstest.Synced {
						// To save time, each kind of data loss (vfstest.Adversary) is tried only at
						// every other failure point.
						continue
					}
					c := &crashCase{script: s, seed: seed, cut: cut, adversary: a}
					disks += c.run(seed<<32|uint64(cut), (cut+k)%4 == 0, (cut+k)%6 == 0)
					cuts++
				}
			}
		})
	}
	t.Logf("%d power cuts at %d points, %d disks recovered", cuts, points, disks)
	if !t.Failed() {
		require.GreaterOrEqual(t, points, leastPoints, "the scripts do too little")
	}
}
