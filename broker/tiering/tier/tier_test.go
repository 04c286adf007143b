package tier

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/purecore"
)

func TestTheCoreDoesNoIO(t *testing.T) { purecore.Check(t, ".") }

func idOf(n int) (id ID) {
	binary.BigEndian.PutUint64(id[:], uint64(n))
	return id
}

// segment has ten bytes per offset, and its end offset as its timestamp.
func segment(n int, start, end int64, epochs Epochs) Segment {
	return Segment{ID: idOf(n), Start: start, End: end, Size: int32(10 * (end - start)), MaxTimestamp: end, Epochs: epochs.Between(start, end)}
}

// record applies the records that bring a segment to each of the states.
func (s *Segments) record(segment Segment, states ...State) {
	for _, segment.State = range states {
		kind := UpdateSegment
		if segment.State == CopyStarted {
			kind = AddSegment
		}
		s.Apply(Record{Kind: kind, Segment: segment})
	}
}

func finished(segments ...Segment) *Segments {
	s := &Segments{}
	for _, segment := range segments {
		s.record(segment, CopyStarted, CopyFinished)
	}
	return s
}

var first = Epochs{{0, 0}}

func logOf(start, localStart, end int64, epochs Epochs, bounds ...int64) Log {
	l := Log{History: History{start, end, epochs}, LocalStart: localStart, Stable: end, LeaderEpoch: 5, RetentionMs: -1, RetentionBytes: -1}
	for _, next := range bounds {
		l.Sealed, localStart = append(l.Sealed, Local{Start: localStart, End: next, Size: 10 * (next - localStart), MaxTimestamp: next}), next
	}
	l.ActiveBytes = 10 * (end - localStart)
	return l
}

func notOwn(ID) (running, givenUp bool) { return false, false }

func cleaned(s *Segments, l Log, now int64) (ids []int) {
	for _, job := range s.Cleanup(l, now, notOwn) {
		ids = append(ids, int(binary.BigEndian.Uint64(job.Segment.ID[:])))
	}
	return ids
}

func TestAnUploadFollowsThePreviousOneOnlyWhileThatIsRecorded(t *testing.T) {
	l, previous := logOf(0, 0, 35, first, 10, 20, 30), segment(2, 10, 20, first)
	l.Sealed = l.Sealed[2:]
	next, found := finished(previous).UploadAfter(l, previous)
	require.True(t, found)
	assert.EqualValues(t, 20, next.Start)

	unfinished := &Segments{}
	unfinished.record(previous, CopyStarted)
	unstable, disabled := l, l
	unstable.Stable, disabled.CopyDisabled = 29, true
	for name, c := range map[string]struct {
		s *Segments
		l Log
	}{
		"both records are lost":     {&Segments{}, l},
		"the last record is lost":   {unfinished, l},
		"another leader has copied": {finished(previous, segment(3, 20, 30, first)), l},
		"a transaction is open":     {finished(previous), unstable},
		"uploads are turned off":    {finished(previous), disabled},
	} {
		_, found := c.s.UploadAfter(c.l, previous)
		assert.False(t, found, name)
	}
}

func TestTransitionsAreKafkas(t *testing.T) {
	valid := map[[2]State]bool{{CopyStarted, CopyFinished}: true, {CopyStarted, DeleteStarted}: true,
		{CopyFinished, DeleteStarted}: true, {DeleteStarted, DeleteFinished}: true}
	all, a := []State{CopyStarted, CopyFinished, DeleteStarted, DeleteFinished}, segment(1, 0, 10, first)
	for _, from := range all {
		for _, to := range all {
			s, want := &Segments{}, from
			s.record(a, all[:from+1]...)
			if s.record(a, to); valid[[2]State{from, to}] {
				want = to
			}
			got, live := s.Get(a.ID)
			assert.Equal(t, want == DeleteFinished, !live && s.Deleted(a.ID), "%d to %d", from, to)
			assert.True(t, !live || got.State == want, "%d to %d", from, to)
		}
	}
}

func TestRetention(t *testing.T) {
	s := finished(segment(1, 0, 10, first), segment(2, 10, 20, first), segment(3, 15, 30, first))
	s.record(segment(4, 30, 40, first), CopyStarted)
	for _, c := range []struct{ ms, bytes, stable, want int64 }{
		{-1, -1, 50, 0}, {91, -1, 50, 0}, {90, -1, 50, 10}, {0, -1, 50, 30}, {0, -1, 25, 20},
		// The log has 500 bytes: overlaps, local copies and the failed upload do not count again.
		{-1, 401, 50, 0}, {-1, 400, 50, 10}, {-1, 300, 50, 20}, {-1, 0, 50, 30},
	} {
		l := logOf(0, 20, 50, first, 30, 40)
		l.RetentionMs, l.RetentionBytes, l.Stable = c.ms, c.bytes, c.stable
		assert.Equal(t, c.want, s.NextStart(l, 100), "%+v", c)
		l.FollowsSource = true
		assert.Zero(t, s.NextStart(l, 100), "a copy: %+v", c)
	}
	assert.Equal(t, []int{1, 2}, cleaned(s, logOf(20, 20, 50, first), 100))
}

func TestTheStartPassesOnlyRecordedDeletions(t *testing.T) {
	l, a := logOf(0, 20, 30, first), segment(1, 0, 10, first)
	s := finished(segment(2, 10, 20, first))
	assert.Equal(t, Coverage{Copied: 20, MissingUntil: 10, End: 20, Segments: 1, Bytes: 100}, s.Coverage(l))
	assert.Zero(t, s.NextStart(l, 0))
	s.record(segment(3, 0, 10, Epochs{{1, 0}}), CopyStarted, CopyFinished, DeleteStarted)
	s.record(segment(4, 0, 10, first), CopyStarted, DeleteStarted)
	assert.Zero(t, s.NextStart(l, 0), "another history, and an unfinished upload")
	s.record(a, CopyStarted, CopyFinished, DeleteStarted, DeleteFinished)
	assert.EqualValues(t, 10, s.NextStart(l, 0))
	assert.EqualValues(t, 10, s.NextStart(logOf(0, 20, 30, Epochs{{0, 10}}), 0), "the epochs were checkpointed before the start")
	assert.Zero(t, s.NextStart(logOf(0, 0, 30, first), 0), "local records stay")
	assert.EqualValues(t, 20, s.LostFrom(logOf(0, 25, 30, first)))
	assert.EqualValues(t, 5, s.LostFrom(logOf(0, 5, 30, first)), "deleted offsets are not lost")
	assert.EqualValues(t, 25, s.LostFrom(logOf(0, 25, 25, nil)), "without epochs, no segment can be told from another")
}

func TestALostStartOffsetIsTakenFromAnUpload(t *testing.T) {
	trimmed := Epochs{{0, 12}}
	l, upload := logOf(0, 20, 30, trimmed), segment(1, 10, 20, first)
	assert.Zero(t, finished(upload).NextStart(l, 0), "the segment has epochs for earlier offsets")
	upload.Epochs = trimmed
	assert.EqualValues(t, 12, finished(upload).NextStart(l, 0))
	assert.Zero(t, finished(upload).NextStart(logOf(0, 20, 30, Epochs{{1, 12}}), 0), "another history")
	assert.Zero(t, finished(upload).NextStart(logOf(0, 0, 30, trimmed), 0), "local records stay")
	assert.Zero(t, finished(segment(2, 0, 10, nil), upload).NextStart(l, 0), "messages without epochs stay")
	assert.Zero(t, finished(segment(3, 12, 20, trimmed)).NextStart(l, 0), "the metadata of earlier segments may be lost")
	unfinished := &Segments{}
	unfinished.record(upload, CopyStarted)
	assert.Zero(t, unfinished.NextStart(l, 0))
}

func TestAfterAnUncleanElection(t *testing.T) {
	ours := Epochs{{0, 0}, {2, 15}}
	s := finished(segment(1, 0, 10, first), segment(2, 10, 20, first), segment(3, 20, 30, Epochs{{1, 20}}), segment(4, 0, 5, Epochs{{6, 0}}))
	s.record(segment(5, 30, 40, Epochs{{1, 20}}), CopyStarted)
	l := logOf(0, 12, 40, ours, 25)
	assert.EqualValues(t, 12, s.Coverage(l).Bound)
	next, _ := s.NextUpload(l)
	assert.Equal(t, Epochs{{0, 12}, {2, 15}}, next.Epochs)
	assert.Empty(t, cleaned(s, l, 100))
	assert.Equal(t, []int{5}, cleaned(s, l, staleUploadMs+1))
	l = logOf(15, 15, 40, Epochs{{2, 15}})
	l.RetentionMs = 65
	assert.Equal(t, []int{1, 2, 3}, cleaned(s, l, 100), "the newer epoch stays")
}

func TestUnfinishedUploads(t *testing.T) {
	a, b := segment(1, 0, 10, first), segment(2, 0, 12, first)
	s, l := &Segments{}, logOf(0, 0, 20, first, 10)
	s.record(a, CopyStarted)
	assert.Empty(t, cleaned(s, l, 0))
	jobs := s.Cleanup(l, 0, func(ID) (bool, bool) { return false, true })
	require.Len(t, jobs, 1)
	assert.True(t, s.Allows(Upload(a), RecordCopyFinished, l.History))
	assert.False(t, s.Allows(Upload(a), RecordCopyFinished, History{0, 9, first}))
	s.record(b, CopyStarted, CopyFinished)
	assert.False(t, s.Allows(Upload(a), RecordCopyFinished, l.History))
	assert.Equal(t, []int{1}, cleaned(s, l, 0))
	assert.Empty(t, s.Cleanup(l, 0, func(ID) (bool, bool) { return true, false }))

	s.record(a, CopyFinished) // Kafka now finds a instead of b.
	assert.False(t, s.Allows(jobs[0], RecordDeleteStarted, l.History))
	assert.Equal(t, []int{2, 1}, cleaned(s, l, 0))
	assert.Equal(t, []Step{CheckObjects, RepeatCopyFinished}, s.Cleanup(l, 0, notOwn)[0].Steps)
	assert.False(t, s.Orphan(a.ID, 10, 10))
	s.record(a, DeleteStarted, DeleteFinished)
	assert.True(t, s.Orphan(a.ID, 0, 0))
	assert.True(t, s.Orphan(idOf(9), 10, 10))
	assert.False(t, s.Orphan(idOf(9), 11, 10) || s.Orphan(idOf(9), 0, 10))
}

func TestEarlierEpochs(t *testing.T) {
	all := Epochs{{0, 0}, {1, 7}, {3, 20}, {4, 35}}
	s := finished(segment(1, 0, 10, all), segment(2, 10, 20, all), segment(3, 20, 30, all))
	assert.Equal(t, all[:3], s.EarlierEpochs(logOf(0, 30, 40, Epochs{{3, 30}, {4, 35}})))
	leaderless := logOf(0, 30, 30, nil)
	leaderless.LeaderEpoch = NoEpoch
	assert.Equal(t, all[:3], s.EarlierEpochs(leaderless))
	s.record(segment(4, 10, 20, Epochs{{2, 10}}), CopyStarted, CopyFinished)
	assert.Equal(t, all[2:3], s.EarlierEpochs(logOf(0, 30, 40, nil)), "two histories fit below 20")
}

// The model keeps the epoch of each offset, and compares offset by offset.
func TestLookupsAgreeWithANaiveModel(t *testing.T) {
	const size = 40
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 1))
		histories := []Epochs{first}
		for epoch := range int32(4) {
			at := 1 + r.Int64N(size-1)
			histories = append(histories, append(histories[r.IntN(len(histories))].Between(0, at), Epoch{epoch + 1, at}))
		}
		l := logOf(r.Int64N(10), 10+r.Int64N(10), 25+r.Int64N(16), histories[r.IntN(5)])
		s := &Segments{}
		var reach [size]int64 // how far the best segment with each offset is usable
		for n := range r.IntN(30) {
			start, theirs := r.Int64N(size-1), histories[r.IntN(5)]
			a, state := segment(n, start, min(size, start+1+r.Int64N(12)), theirs), []int{1, 2, 2, 2, 3, 4}[r.IntN(6)]
			s.record(a, []State{CopyStarted, CopyFinished, DeleteStarted, DeleteFinished}[:state]...)
			for o := max(start, l.Start); state == 2 && o < min(a.End, l.End); o++ {
				x, _ := theirs.At(o)
				if y, _ := l.Epochs.At(o); x != y {
					break
				}
				for i := max(start, l.Start); i <= o; i++ {
					reach[i] = max(reach[i], o+1)
				}
			}
		}
		var yielded [size]int
		for p := range s.Pieces(l.History, 0) {
			for o := p.From; o < p.Until; o++ {
				yielded[o]++
			}
		}
		after, bound := finished(), s.Coverage(l).Bound
		jobs := s.Cleanup(l, 0, notOwn)
		for a := range s.All() {
			if a.State == CopyFinished && !slices.ContainsFunc(jobs, func(j Job) bool { return j.Segment.ID == a.ID && slices.Contains(j.Steps, DeleteObjects) }) {
				after.record(a, CopyStarted, CopyFinished)
			}
		}
		for o := range int64(size) {
			p, _ := s.At(l.History, o)
			kept, _ := after.At(l.History, o)
			if p.Until != reach[o] || kept.Until != reach[o] || yielded[o] != int(min(1, reach[o])) || l.Start <= o && o < bound && reach[o] == 0 {
				t.Fatalf("seed %d, offset %d: want %d; found %d, after cleanup %d, yielded %d times, bound %d",
					seed, o, reach[o], p.Until, kept.Until, yielded[o], bound)
			}
		}
	}
}

// BenchmarkSegments loads the records of n segments, makes a leader's decisions and deletes half.
func BenchmarkSegments(b *testing.B) {
	for name, n := range map[string]int{"10000": 10_000, "100000": 100_000} {
		var values [][]byte
		for i := range n {
			job := Upload(segment(i, int64(i)*10, int64(i+1)*10, first))
			for _, step := range job.Steps {
				if r, ok := job.Record(step, Partition{Topic: "orders"}, 1, 0); ok {
					values = append(values, r.Encode())
				}
			}
		}
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				s, end := &Segments{}, int64(n)*10
				for _, value := range values {
					r, _ := Decode(value)
					s.Apply(r)
				}
				l := logOf(0, end, end, first)
				l.RetentionBytes = s.Coverage(l).Bytes / 2
				l.Start = s.NextStart(l, 0)
				for _, job := range s.Cleanup(l, 0, notOwn) {
					s.record(job.Segment, DeleteStarted, DeleteFinished)
				}
				require.Equal(b, n/2, s.Len())
			}
		})
	}
}

func TestWrongLeaderEpochsAreCorrectedFromRemoteSegments(t *testing.T) {
	right := Epochs{{0, 0}, {2, 12}, {4, 25}}
	s := finished(segment(1, 0, 10, right), segment(2, 10, 20, right), segment(3, 20, 30, right), segment(4, 30, 40, right))
	for _, c := range []struct {
		known, want   Epochs
		stored, until int64
	}{
		{right, nil, 30, 0},
		{Epochs{{1, 0}, {2, 12}, {4, 25}}, Epochs{{0, 0}, {2, 12}}, 30, 20},
		{Epochs{{0, 0}, {2, 16}, {4, 25}}, Epochs{{2, 12}}, 30, 20},
		{Epochs{{0, 0}, {3, 12}, {4, 25}}, Epochs{{2, 12}, {4, 25}}, 30, 30},
		{Epochs{{0, 0}, {3, 12}, {4, 25}}, Epochs{{2, 12}, {4, 25}}, 27, 27},
		{Epochs{{0, 0}, {2, 12}, {4, 40}}, Epochs{{4, 25}}, 40, 40}, // No usable piece follows.
		{Epochs{{0, 0}, {2, 12}, {5, 25}}, nil, 40, 0},
		{Epochs{{0, 0}, {3, 12}, {4, 25}}, nil, 22, 0}, // The local batches must correct the log first.
	} {
		got, until := s.CorrectedEpochs(logOf(0, c.stored, 50, c.known), c.stored)
		assert.Equal(t, c.want, got, "%+v", c)
		assert.Equal(t, c.until, until, "%+v", c)
	}

	// An abandoned segment replaces neither a lost local segment nor a deleted remote one.
	s = finished(segment(1, 0, 10, right), segment(2, 10, 20, first))
	l := logOf(0, 20, 50, right)
	got, _ := s.CorrectedEpochs(l, 20)
	assert.Empty(t, got)
	s.record(segment(3, 10, 20, right), CopyStarted, CopyFinished, DeleteStarted, DeleteFinished)
	s.record(segment(4, 20, 30, right), CopyStarted, CopyFinished)
	got, _ = s.CorrectedEpochs(l, 20)
	assert.Empty(t, got)
}

func TestWithoutUploadsRetentionContinuesOverLocalSegments(t *testing.T) {
	s, l := finished(segment(1, 0, 10, first), segment(2, 10, 25, first)), logOf(0, 20, 55, first, 30, 40, 50)
	l.CopyDisabled = true
	_, uploads := s.NextUpload(l)
	require.False(t, uploads)
	require.Zero(t, s.Coverage(l).LagBytes)
	for limit, want := range map[int64]int64{-1: 0, 451: 0, 450: 10, 300: 25, 250: 30, 150: 40, 0: 50} {
		l.RetentionBytes = limit
		require.Equal(t, want, s.NextStart(l, 0), limit)
	}
	l.RetentionBytes, l.RetentionMs = -1, 100
	require.EqualValues(t, 40, s.NextStart(l, 145))
	require.Zero(t, (&Segments{}).NextStart(l, 145), "offsets whose metadata is missing are not skipped")
	l.CopyDisabled = false
	require.EqualValues(t, 25, s.NextStart(l, 145))
}

func TestSegmentsOfARestartedLogAreSuperseded(t *testing.T) {
	old := Epochs{{1, 0}, {2, 15}}
	s := finished(segment(1, 0, 10, old), segment(2, 10, 20, old))
	for name, c := range map[string]struct {
		log  Log
		want bool
	}{
		"its own log":           {logOf(0, 20, 25, old), false},
		"attached":              {logOf(0, 20, 20, Epochs{{1, 0}, {2, 15}, {5, 20}}), false},
		"expired":               {logOf(20, 20, 25, Epochs{{5, 20}}), false},
		"lost epoch checkpoint": {logOf(0, 20, 25, Epochs{{5, 20}}), false},
		"empty":                 {logOf(0, 0, 0, nil), true},
		"restarted and longer":  {logOf(0, 30, 40, Epochs{{5, 0}}), true},
	} {
		epoch, found := s.Superseded(c.log)
		assert.Equal(t, c.want, found, name)
		assert.Equal(t, c.want, epoch == 2, name)
	}
}
