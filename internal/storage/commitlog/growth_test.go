package commitlog

import (
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// These tests count allocations or operations at two sizes, to find costs that grow faster than the size.

func bytesAllocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// assertLinear compares a cost at a size with that at ten times the size.
func assertLinear(t *testing.T, size int, cost func(size int) uint64) {
	t.Helper()
	small, large := cost(size), cost(10*size)
	assert.Less(t, float64(large)/float64(small), 14.0, "%d at size %d, and %d at ten times that", small, size, large)
}

func logWithSegments(t *testing.T, fs vfs.FS, segments int) (*Driven, *Log) {
	t.Helper()
	d, _ := openWithoutGoroutines(t, fs, smallConfig(), newClock())
	l, err := d.GetOrCreate(tp0, topicref.TopicID{1}, false)
	require.NoError(t, err)
	for range segments {
		produce(t, l, batchSpec{size: 1, ts: 1})
		require.NoError(t, roll(l))
	}
	l.SetHighWatermark(l.EndOffset())
	return d, l
}

func TestAStartIsLinearInTheKeptLogs(t *testing.T) {
	assertLinear(t, 60, func(logs int) uint64 {
		disk := vfstest.NewCrashFS()
		d, _ := openWithoutGoroutines(t, disk, smallConfig(), newClock())
		var names []string
		for p := range int32(logs) {
			name, err := fileformat.DirName("t", p, fileformat.DeletedDir)
			require.NoError(t, err)
			require.NoError(t, disk.MkdirAll(filepath.Join("/data", name), 0o755))
			require.NoError(t, d.writeKept(filepath.Join("/data", name), &KeptLog{Version: keptVersion, Name: name, Partition: p, UntilMs: never}))
			names = append(names, name)
		}
		dir := d.dirs[0].instance.Load()
		d.foundDeleted(dir, names) // as before a Reopen
		defer func() { assert.Len(t, d.kept.list, logs) }()
		return bytesAllocatedBy(func() { d.foundDeleted(dir, names) })
	})
}

func TestListingARolledSegmentLooksOnlyAtThatSegment(t *testing.T) {
	_, l := logWithSegments(t, vfstest.NewCrashFS(), 50)
	next := func() int { return l.firstToList(l.segmentList(), l.ledger.Segments(), l.StartOffset()) }
	require.NoError(t, l.flushSealed())
	assert.Equal(t, 0, next())
	require.NoError(t, l.listSegments())
	assert.Equal(t, 50, next())

	require.NoError(t, l.ledger.Forget(20, 21))
	assert.Equal(t, 0, next(), "an earlier segment has no entry")
	require.NoError(t, l.listSegments())
	assert.Len(t, l.ledger.Segments(), 50)
}

func TestRollsAreLinearInTheSegments(t *testing.T) {
	assertLinear(t, 500, func(segments int) uint64 {
		_, l := logWithSegments(t, vfstest.NewCrashFS(), 1)
		s := l.active()
		return bytesAllocatedBy(func() {
			for range segments {
				l.addSegmentLocked(s)
			}
		}) + uint64(100*segments) // a slice grows in steps
	})
}

func TestASurveyHasALimitedNumberOfSteps(t *testing.T) {
	for _, segments := range []int{3000, 30000} {
		assert.LessOrEqual(t, segments/surveyStep(segments), 70)
	}
}

func TestAReadCommittedFetchSkipsSegmentsWithoutAbortedTransactions(t *testing.T) {
	for _, segments := range []int{20, 200} {
		_, l := logWithSegments(t, vfstest.NewCrashFS(), 0)
		produce(t, l, batchSpec{size: 1, pid: 7, txn: true})
		for range segments {
			require.NoError(t, roll(l))
			produce(t, l, batchSpec{size: 1})
		}
		visited := func() int { return len(slices.Collect(l.files.Aborted.From(l.segmentList(), 0))) }
		aborted := func() []AbortedTxn {
			list, err := abortedNow(l, 0, 1)
			require.NoError(t, err)
			return list
		}
		assert.Equal(t, 1, visited())
		assert.Empty(t, aborted())

		require.NoError(t, endTxn(t, l, 7, record.Abort, 0))
		assert.Equal(t, []AbortedTxn{{7, 0}}, aborted(), "in the active segment")
		marked := l.active()
		entries := *marked.Aborted.Load()
		require.NoError(t, roll(l))
		assert.Equal(t, 2, visited())
		assert.Equal(t, []AbortedTxn{{7, 0}}, aborted(), "in a sealed segment")

		marked.SetAborted(nil)
		assert.Empty(t, aborted())
		marked.SetAborted(entries)
		assert.Equal(t, []AbortedTxn{{7, 0}}, aborted(), "in a rebuilt index")
	}
}

// observedFS reports the files that are renamed.
type observedFS struct {
	vfs.FS
	renamed func(from string)
}

func (f *observedFS) Rename(from, to string) error {
	if f.renamed != nil {
		f.renamed(from)
	}
	return f.FS.Rename(from, to)
}

func TestDeletingManySegmentsHoldsTheLockForFewAtATime(t *testing.T) {
	assertLinear(t, 100, func(segments int) uint64 {
		disk := &observedFS{FS: vfstest.NewCrashFS()}
		_, l := logWithSegments(t, disk, segments)
		// The list of segments changes once each time that the deletion takes the lock.
		perHold := map[int]int{}
		disk.renamed = func(from string) {
			if strings.HasSuffix(from, fileformat.LogSuffix) {
				perHold[l.Segments()]++
			}
		}
		e, err := l.expire(l.env.nowMs() + month.Milliseconds())
		require.NoError(t, err)
		bytes := bytesAllocatedBy(func() { require.NoError(t, l.deleteExpired(e)) })
		assert.Equal(t, 1, l.Segments())
		for _, n := range perHold {
			assert.LessOrEqual(t, n, segmentsPerDeletion)
		}
		return bytes
	})
}
