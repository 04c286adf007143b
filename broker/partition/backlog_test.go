package partition

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// newBacklogWorld leads a committed log that starts at offset 1: an aborted record with its marker, a
// record at 3, an open transaction at 4, and a record at 5.
func newBacklogWorld(t *testing.T) *drivenWorld {
	w := newDrivenWorld(t)
	w.store(6, stored{}.batch(), stored{offset: 1, producer: 7, transactional: true}.batch(), abortOf(7, 2, 0),
		stored{offset: 3}.batch(), stored{offset: 4, producer: 8, transactional: true}.batch(), stored{offset: 5}.batch())
	w.deleteBelow(1)
	w.lead([]int32{1}, []int32{1})
	return w
}

func TestABacklogBeginsAtTheFirstRecordToConsume(t *testing.T) {
	for name, c := range map[string]struct {
		committed, first int64
		read, scanned    bool
	}{
		"below the log start":         {committed: 0, first: 1},
		"before aborted records":      {committed: 1, read: true, first: 3, scanned: true},
		"at a record":                 {committed: 3, read: true, first: 3, scanned: true},
		"at an open transaction":      {committed: 4, first: 4, scanned: true},
		"past the last stable offset": {committed: 5, first: 5},
		"past it, with a read":        {committed: 5, read: true, first: 5, scanned: true},
		"beyond the end":              {committed: 9, first: 6, scanned: true},
	} {
		w := newBacklogWorld(t)
		for range 2 { // the second result is from the cache
			b := w.m.Backlog("a", 0, c.committed, c.read)
			assert.Equal(t, []int64{c.first, 4, 6}, []int64{b.First, b.Stable, b.End}, name)
			assert.Equal(t, c.scanned, b.Scanned, name)
		}
	}
}

func TestAScanOfMarkersAloneResumesWhenTheLogGrows(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(2, stored{producer: 7, transactional: true}.batch(), abortOf(7, 1, 0))
	w.lead([]int32{1}, []int32{1})
	b := w.m.Backlog("a", 0, 0, true)
	require.True(t, b.Scanned)
	require.EqualValues(t, 2, b.First)
	w.store(4, stored{offset: 2, epoch: 1, producer: 8, transactional: true}.batch(), abortOf(8, 3, 1))
	require.EqualValues(t, 4, w.m.Backlog("a", 0, 0, true).First)
}

func TestTheCacheOfScansIsBoundedAndExpires(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead([]int32{1}, []int32{1})
	w.write(100)
	cache := &w.replica().writeTimes
	for committed := range int64(maxScans) {
		w.m.Backlog("a", 0, committed, true)
	}
	require.Len(t, cache.scans, maxScans)
	w.m.Backlog("a", 0, 98, true)
	require.Len(t, cache.scans, 1)
	cache.scannedMs -= scansKeptMs + 1
	w.m.Backlog("a", 0, 99, true)
	require.Equal(t, map[int64]consumableScan{99: {next: 99, found: true}}, cache.scans)
}

func TestFollowersAreSampledButOnlyALeaderHasABacklog(t *testing.T) {
	w := newDrivenWorld(t)
	require.Nil(t, w.m.Backlog("a", 0, 0, true))
	w.follow(everyReplica)
	require.Nil(t, w.m.Backlog("a", 0, 0, true))
	p := w.replica()
	p.role.Lock()
	w.m.SampleArrivals()
	p.role.Unlock()
	require.False(t, p.writeTimes.sampled, "it does not wait for a lock")
	w.m.SampleArrivals()
	require.True(t, p.writeTimes.sampled)
}
