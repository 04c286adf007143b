package commitlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// Power failures during compaction. A script of appends, transactions, truncations, cleanings and
// restarts runs on a disk that records its operations, and a power failure is simulated after each
// one. The result is opened, and a read_committed consumer must find for each key what it would
// find in everything that was appended: the last value, or nothing after a tombstone.

// compactionScript is a crashScript on a compacted topic.
type compactionScript struct {
	crashScript
	maxStart  int64
	cleanings int
}

func compactionConfig() Config {
	c := compactedConfig()
	c.SegmentBytes, c.IndexInterval = 700, 200
	c.DeleteRetentionMs = 1000
	c.FileDeleteDelayMs = 500
	return c
}

func bootCompacted(fs vfs.FS, clk *clock) (*Manager, error) {
	return load(withoutPeriodicJobs(ManagerConfig{Dirs: []string{crashDir}, FS: fs, Default: compactionConfig()}, clk))
}

func (s *compactionScript) boot() { s.start(bootCompacted(s.fs, s.clock)) }

// produce appends a batch of keyed records; a third of the producers are transactional.
func (s *compactionScript) produce() {
	o := record.BuilderOptions{Codec: record.Codec(s.rng.IntN(5))}
	pid := int64(s.rng.IntN(5))
	if pid > 0 {
		o.Producer = &record.Producer{ID: pid, BaseSequence: s.next[pid], Transactional: pid >= 3}
	}
	b := record.NewBuilder(o)
	n := 1 + s.rng.IntN(4)
	for range n {
		key := fmt.Appendf(nil, "k%d", s.rng.IntN(12))
		var value []byte
		if s.rng.IntN(4) > 0 {
			value = fmt.Appendf(nil, "%d-%s", s.log.EndOffset(), bytes.Repeat([]byte("v"), s.rng.IntN(60)))
		}
		b.Append(s.clock.at.UnixMilli(), key, value)
	}
	s.clock.advance(20 * time.Millisecond)
	s.send(b, pid, n)
	s.recordState("produce %d by %d", n, pid)
}

func (s *compactionScript) endTransaction(pid int64) {
	if !hasOpenTxn(s.log, pid) {
		return
	}
	m := record.EndTxnMarker{Type: record.ControlType(s.rng.IntN(2))}
	batch := record.NewEndTxnBatch(m, pid, 0, s.clock.at.UnixMilli())
	_, err := s.log.AppendAsLeader(batch, s.epoch, AppendOptions{Origin: Coordinator})
	require.NoError(s.t, err)
	s.appended(batch)
	s.recordState("%s of %d", m.Type, pid)
}

func (s *compactionScript) clean() {
	s.clock.advance(time.Duration(s.rng.IntN(1500)) * time.Millisecond)
	if !s.m.cleanOnce() {
		return
	}
	s.cleanings++
	require.NoError(s.t, s.log.CleanerError())
	s.now.flushed = max(s.now.flushed, min(s.log.RecoveryPoint(), s.log.active().Base))
	s.now.created = true
	s.recordState("clean to %d", s.log.cleanerCheckpoint.Load())
}

func (s *compactionScript) step() {
	l := s.log
	switch n := s.rng.IntN(100); {
	case n < 50:
		s.produce()
	case n < 62:
		s.endTransaction(int64(3 + s.rng.IntN(2)))
	case n < 72:
		if s.rng.IntN(2) == 0 {
			s.endTransaction(3)
			s.endTransaction(4)
		}
		// Flush the log. After a power failure a follower would fetch lost committed records again,
		// but this test has only one replica.
		require.NoError(s.t, l.Flush())
		s.now.flushed, s.now.created = l.EndOffset(), true
		l.SetHighWatermark(l.EndOffset())
		s.recordState("high watermark")
	case n < 84:
		s.clean()
	case n < 88:
		s.truncate(l.HighWatermark() + s.rng.Int64N(l.EndOffset()-l.HighWatermark()+1))
	case n < 91:
		if room := (l.HighWatermark() - l.StartOffset()) / 4; room > 0 {
			_, err := l.AdvanceStartOffset(l.StartOffset()+1+s.rng.Int64N(room), "test")
			require.NoError(s.t, err)
			s.maxStart = max(s.maxStart, l.StartOffset())
			s.recordState("start %d", l.StartOffset())
		}
		require.NoError(s.t, l.applyRetention(s.clock.at.UnixMilli()))
		s.recordState("retention")
	case n < 94:
		s.now.maxCheckpointedHW = max(s.now.maxCheckpointedHW, l.HighWatermark())
		s.m.checkpointRecoveryPoints()
		s.m.checkpointStartOffsets()
		s.m.CheckpointHighWatermarks()
		s.now.durableStart = l.StartOffset()
		s.recordState("checkpoints")
	case n < 97:
		s.clock.advance(2 * time.Second)
		s.m.writeIdleIndexes()
		s.m.removeDue(s.clock.at)
		s.recordState("sweep")
	default:
		s.now.maxCheckpointedHW = max(s.now.maxCheckpointedHW, l.HighWatermark())
		require.NoError(s.t, s.m.Close())
		s.now.flushed, s.now.durableStart, s.now.created = l.EndOffset(), l.StartOffset(), true
		s.recordState("close")
		s.boot()
		s.recordState("open")
	}
}

// lastRecord is the last committed record of a key.
type lastRecord struct {
	offset int64
	value  string
	null   bool
}

// committedView returns the last record of each key that a read_committed consumer sees below
// stable. aborted reports whether a batch's transaction was aborted.
func committedView(t *testing.T, batches []record.Batch, stable int64, aborted func(record.Batch) bool) map[string]lastRecord {
	view := map[string]lastRecord{}
	for _, b := range batches {
		if b.LastOffset() >= stable || b.IsControl() || b.IsTransactional() && aborted(b) {
			continue
		}
		for r, err := range b.Records(record.Limits{}) {
			require.NoError(t, err)
			view[string(r.Key)] = lastRecord{r.Offset, string(r.Value), r.Value == nil}
		}
	}
	return view
}

// abortedByMarkers returns a function that reports whether the next marker of a batch's producer is
// an abort.
func abortedByMarkers(t *testing.T, batches []record.Batch) func(record.Batch) bool {
	return func(b record.Batch) bool {
		for _, m := range batches {
			if m.BaseOffset() > b.BaseOffset() && m.IsControl() && m.ProducerID() == b.ProducerID() {
				end, _, found, err := fileformat.EndTxnMarker(m)
				require.NoError(t, err)
				require.True(t, found)
				return end.Type == record.Abort
			}
		}
		return false
	}
}

// abortedByIndex is like abortedByMarkers, but decides as a consumer does: from the aborted
// transactions in the fetch response and the markers that it reads.
func abortedByIndex(t *testing.T, l *Log, batches []record.Batch) func(record.Batch) bool {
	list, err := abortedNow(l, l.StartOffset(), l.EndOffset())
	require.NoError(t, err)
	return func(b record.Batch) bool {
		for _, a := range list {
			if a.ProducerID != b.ProducerID() || a.FirstOffset > b.BaseOffset() {
				continue
			}
			ended := slices.ContainsFunc(batches, func(m record.Batch) bool {
				end, _, found, err := fileformat.EndTxnMarker(m)
				return m.IsControl() && m.ProducerID() == b.ProducerID() && err == nil && found && end.Type == record.Abort &&
					m.BaseOffset() > a.FirstOffset && m.BaseOffset() < b.BaseOffset()
			})
			if !ended {
				return true
			}
		}
		return false
	}
}

// compareWithAppended compares the remaining batches with everything that was appended, and returns
// the first difference.
func (s *compactionScript) compareWithAppended(l *Log, got []record.Batch, all []record.Batch) error {
	t, start, end := s.t, l.StartOffset(), l.EndOffset()
	var below []record.Batch
	original := map[int64]record.Batch{}
	for _, b := range all {
		if b.LastOffset() < end {
			below = append(below, b)
			original[b.BaseOffset()] = b
		}
	}
	for _, b := range got {
		o := original[b.BaseOffset()]
		if o == nil || o.LastOffset() != b.LastOffset() || o.LastSequence() != b.LastSequence() || o.PartitionLeaderEpoch() != b.PartitionLeaderEpoch() {
			return fmt.Errorf("batch %d-%d was never appended", b.BaseOffset(), b.LastOffset())
		}
	}
	sequences := map[int64]int32{}
	for _, b := range below {
		if b.HasProducerID() && !b.IsControl() {
			sequences[b.ProducerID()] = b.LastSequence()
		}
	}
	for _, p := range l.ProducerStates() {
		if want, ok := sequences[p.ProducerID]; ok && p.LastSequence != want {
			return fmt.Errorf("the last sequence of producer %d is %d, found %d", p.ProducerID, want, p.LastSequence)
		}
		delete(sequences, p.ProducerID)
	}
	if len(sequences) > 0 {
		return fmt.Errorf("producers are forgotten, with sequences %v", sequences)
	}
	stable := l.LastStableOffset()
	want := committedView(t, below, stable, abortedByMarkers(t, below))
	have := committedView(t, got, stable, abortedByIndex(t, l, got))
	for key, w := range want {
		h, ok := have[key]
		switch {
		case ok && h == w:
		case !ok && (w.null || w.offset < max(start, s.maxStart)):
		default:
			return fmt.Errorf("the last of %s is %+v, found %+v (%v)", key, w, h, ok)
		}
	}
	for key, h := range have {
		if w := want[key]; w != h {
			return fmt.Errorf("%s came back: %+v", key, h)
		}
	}
	return nil
}

func (s *compactionScript) checkPowerFailure(cut int, a vfstest.Adversary, imageSeed uint64, deep bool) {
	t := s.t
	c := &crashCase{script: &s.crashScript, seed: imageSeed >> 32, cut: cut, adversary: a}
	before, after := c.statesAroundFailure()
	clk := &clock{at: s.clock.at}
	disk := s.fs.Image(cut, a, imageSeed)
	m, err := bootCompacted(disk, clk)
	require.NoError(t, err, "%s", c)
	l := m.Get(tp0)
	if l == nil {
		require.False(t, before.created, "%s", c)
		return
	}
	if err := l.Err(); err != nil {
		require.NotEqual(t, vfstest.Everything, a, "%s: %v", c, err)
		require.Greater(t, max(before.maxCheckpointedHW, after.maxCheckpointedHW), min(before.flushed, after.flushed), "%s: %v", c, err)
		return
	}
	require.GreaterOrEqual(t, l.EndOffset(), min(before.flushed, after.flushed), "%s", c)
	l.SetHighWatermark(l.EndOffset())
	check := func(l *Log) {
		got := storedBatches(t, l, c)
		if err := s.compareWithAppended(l, got, before.batches); err != nil {
			if err2 := s.compareWithAppended(l, got, after.batches); err2 != nil {
				require.Failf(t, "records are lost or came back", "%v; %v: %s\nfound %s", err, err2, c, offsetsOf(got))
			}
		}
	}
	check(l)
	if !deep {
		return
	}
	clk.advance(5 * time.Second)
	for m.cleanOnce() {
		require.NoError(t, l.CleanerError(), "%s", c)
		check(l)
	}
	require.NoError(t, m.Close(), "%s", c)
	problems, err := Verify(disk, l.Dir())
	require.NoError(t, err, "%s", c)
	require.Empty(t, problems, "%s", c)
	m, err = bootCompacted(disk, clk)
	require.NoError(t, err, "%s", c)
	require.NoError(t, m.Get(tp0).Err(), "%s", c)
	m.Get(tp0).SetHighWatermark(m.Get(tp0).EndOffset())
	check(m.Get(tp0))
}

func TestH48APowerFailureDuringACleaningKeepsTheLastRecordOfEachKey(t *testing.T) {
	first, last := uint64(1), uint64(4)
	// BARNABAS_SEED is one seed, or a range of seeds such as "7-20".
	if s := os.Getenv("BARNABAS_SEED"); s != "" {
		_, err := fmt.Sscanf(s+"-"+s, "%d-%d", &first, &last)
		require.NoError(t, err)
	}
	cuts, cleanings := 0, 0
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprintf("seed-%d", seed), func(t *testing.T) {
			s := &compactionScript{crashScript: crashScript{
				t: t, rng: rand.New(rand.NewPCG(seed, 48)), fs: vfstest.NewCrashFS(), clock: newClock(), next: map[int64]int32{},
			}}
			s.boot()
			s.recordState("create")
			for range 120 {
				s.step()
			}
			cleanings += s.cleanings
			for _, cut := range powerFailurePoints(s.fs) {
				for k, a := range vfstest.Adversaries {
					if (cut+k)%3 != 0 {
						// To save time, each kind of data loss (vfstest.Adversary) is tried only at
						// every third failure point.
						continue
					}
					s.checkPowerFailure(cut, a, seed<<32|uint64(cut), (cut+k)%2 == 0)
					cuts++
				}
			}
		})
	}
	t.Logf("%d power cuts, %d cleanings", cuts, cleanings)
	require.Greater(t, cleanings, 3*int(last-first+1), "the scripts clean next to nothing")
}
