package commitlog

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// What a log does about the files and batches below a resume point, which recovery has not read.

func newEmptyResumeRig(t *testing.T) *resumeRig {
	r := &resumeRig{idleRig: newIdleRig(t, DefaultConfig()), next: map[int64]int32{}}
	var err error
	r.log, err = r.GetOrCreate(tp0, topicref.TopicID{1}, false)
	require.NoError(t, err)
	return r
}

// killedWithTimeEntries returns the disk after a kill, with only the first entries of the time index.
func (r *resumeRig) killedWithTimeEntries(entries int) *vfstest.CrashFS {
	disk := r.killed()
	f, err := disk.OpenFile(r.log.segmentPath(0, fileformat.TimeIndexSuffix), os.O_RDWR, 0)
	require.NoError(r.t, err)
	require.NoError(r.t, f.Truncate(min(f.Size(), int64(entries*segmentindex.TimeEntryBytes))))
	require.NoError(r.t, f.Close())
	return disk
}

func TestAShortenedTimeIndexHidesNoRecord(t *testing.T) {
	const batches = 60
	for name, timeOf := range map[string]func(i int64) int64{
		"rising":               func(i int64) int64 { return i },
		"a peak in the middle": func(i int64) int64 { return min(i, batches-1-i) },
		"a replay of old data": func(i int64) int64 { return i % 55 },
	} {
		t.Run(name, func(t *testing.T) {
			r := newEmptyResumeRig(t)
			now := r.env.nowMs()
			for i := range int64(batches) {
				produce(t, r.log, batchSpec{size: 5000, ts: now + timeOf(i)})
			}
			r.wait()
			require.Zero(t, r.log.bytesAfterResumePoint())
			for _, entries := range []int{0, 1, 10, 28, 53, batches} {
				m, l, _ := r.start(r.killedWithTimeEntries(entries))
				for ts := now; ts <= now+batches; ts++ {
					want, _, _, wantFound, err := r.log.OffsetForTimestamp(ts)
					require.NoError(t, err)
					got, _, _, found, err := l.OffsetForTimestamp(ts)
					require.NoError(t, err)
					require.Equal(t, []any{want, wantFound}, []any{got, found}, "%d entries, time %d", entries, ts-now)
				}
				if entries == batches {
					require.Zero(t, m.env.damage.Rebuilt.Load(), "a whole index is kept")
				}

				_, l, _ = r.start(r.killedWithTimeEntries(entries))
				want, _, _, _, _ := r.log.MaxTimestampOffset()
				got, _, _, _, err := l.MaxTimestampOffset()
				require.NoError(t, err)
				require.Equal(t, want, got, "%d entries", entries)
			}
		})
	}
}

func TestAShortenedTimeIndexDoesNotExpireItsSegment(t *testing.T) {
	r := newEmptyResumeRig(t)
	now := r.env.nowMs()
	for i := range 60 {
		ts := now
		if i == 30 {
			ts += 48 * time.Hour.Milliseconds()
		}
		produce(t, r.log, batchSpec{size: 5000, ts: ts})
	}
	r.wait()
	_, l, _ := r.start(r.killedWithTimeEntries(1))
	require.Zero(t, l.recoveredBytes)
	l.SetHighWatermark(l.EndOffset())
	require.NoError(t, l.applyRetention(now+l.Config().RetentionMs+time.Hour.Milliseconds()))
	require.Zero(t, l.StartOffset())
}

func TestBatchesThatReplaceTruncatedOnesAreNoFaultOfTheTimeIndex(t *testing.T) {
	r := newResumeRig(t)
	r.wait()
	m, l, _ := r.start(r.killed())
	require.NoError(t, l.TruncateTo(100))
	late := r.env.nowMs() + 2*time.Hour.Milliseconds()
	produce(t, l, batchSpec{ts: late})
	offset, _, _, _, err := l.OffsetForTimestamp(late)
	require.NoError(t, err)
	require.EqualValues(t, 100, offset)
	require.Zero(t, m.env.damage.Rebuilt.Load())
}

func TestTheTransactionsBeforeAZeroedPageCanBeRead(t *testing.T) {
	r := newEmptyResumeRig(t)
	var starts []Position
	for i := range 20 {
		starts = append(starts, r.log.EndPosition())
		for range 10 {
			r.send(abortingProducer, 2000)
		}
		require.NoError(t, endTxn(t, r.log, abortingProducer, []record.ControlType{record.Abort, record.Commit}[i%2], 0))
	}
	r.wait()
	disk := r.killed()
	hit := starts[10]
	f, err := disk.OpenFile(r.log.segmentPath(0, fileformat.LogSuffix), os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt(make([]byte, 4096), hit.SegmentPos+10_000)
	require.NoError(t, errors.Join(err, f.Close()))
	_, l, _ := r.start(disk)
	require.Zero(t, l.recoveredBytes)

	readCommitted := func(upTo int64) ([]AbortedTxn, error) {
		res, err := l.Read(0, ReadOptions{MaxBytes: 1 << 20, UpTo: upTo})
		require.NoError(t, err)
		defer res.Range.Release()
		return res.AbortedTransactions(0, upTo)
	}
	for _, state := range []string{"found", "contained"} {
		_, err = readCommitted(l.EndOffset())
		undecided, ok := errors.AsType[undecidedError](err)
		require.True(t, ok, "%s: %v", state, err)
		require.Equal(t, hit.Offset, undecided.DecidedBelow(), state)
		aborted, err := readCommitted(hit.Offset)
		require.NoError(t, err, state)
		require.Len(t, aborted, 5, state)
		require.NoError(t, l.Contain())
	}
}

func TestAllFiveRetriedBatchesAreRecognizedAfterAKill(t *testing.T) {
	for name, between := range map[string]func(r *resumeRig){
		"alone":                 func(*resumeRig) {},
		"among other producers": func(r *resumeRig) { produce(t, r.log, batchSpec{size: 400_000, ts: r.env.nowMs()}) },
		"across segments":       func(r *resumeRig) { require.NoError(t, r.log.Roll()) },
	} {
		for _, afterPoint := range []int{0, 2} {
			r := newEmptyResumeRig(t)
			var sent []AppendInfo
			for i := range 7 + afterPoint {
				between(r)
				sent = append(sent, r.send(idempotentProducer, 30_000))
				if i == 6 {
					makeResumePoint(t, r.Manager, r.log)
				}
			}
			_, l, _ := r.start(r.killed())
			for seq, want := range sent {
				retry := batchSpec{size: 30_000, ts: r.env.nowMs(), pid: idempotentProducer, seq: int32(seq)}
				got, err := l.AppendAsLeader(retry.build(t), 0, AppendOptions{RequireV2: true})
				if seq < len(sent)-5 {
					require.ErrorIs(t, err, kerr.OutOfOrderSequenceNumber, name)
					continue
				}
				require.NoError(t, err, "%s, sequence %d", name, seq)
				require.True(t, got.Duplicate)
				require.Equal(t, want.FirstOffset, got.FirstOffset)
			}
		}
	}
}

func TestTheSearchForEarlierBatchesRunsOnceAndEndsAtANewEpoch(t *testing.T) {
	r := newEmptyResumeRig(t)
	spec := func(epoch int16, seq int32) batchSpec {
		return batchSpec{size: 5000, ts: r.env.nowMs(), pid: 1, epoch: epoch, seq: seq}
	}
	produce(t, r.log, spec(0, 4))
	follower := record.Batch(spec(1, 5).build(t)) // a leader would insist on sequence 0
	follower.SetBaseOffset(1)
	follower.SetPartitionLeaderEpoch(0)
	_, err := r.log.AppendAsFollower(follower)
	require.NoError(t, err)
	makeResumePoint(t, r.Manager, r.log)

	meter := &countingFS{FS: r.killed()}
	_, l := openWithoutGoroutines(t, meter, DefaultConfig(), r.clock)
	for _, searches := range []bool{true, false} {
		before := meter.reads.Load()
		_, err = l.AppendAsLeader(spec(1, 4).build(t), 0, AppendOptions{RequireV2: true})
		require.ErrorIs(t, err, kerr.OutOfOrderSequenceNumber)
		require.Equal(t, searches, meter.reads.Load() > before)
	}
}
