package txn

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// The tests in this file measure the heap, so they must not run in parallel with others.

const manyIDs = 1500

func heapBytes() (live, allocated int64) {
	runtime.GC()
	runtime.GC() // empties the sync.Pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc), int64(m.TotalAlloc)
}

// releaseCore drops the fixture's core, and returns the heap that it took.
func (s *fixture) releaseCore() int64 {
	with, _ := heapBytes()
	s.core = NewCore(s.core.cfg, s.core.epoch)
	without, _ := heapBytes()
	runtime.KeepAlive(s)
	return with - without
}

func leakedID(i int) string { return fmt.Sprintf("payment-job-%012d", i) }

// leakIDs commits one transaction with each of many ids.
func leakIDs(t *testing.T) *fixture {
	s := newFixture(t)
	for i := range manyIDs {
		id := leakedID(i)
		p := s.init(id, nil).Producer
		require.NoError(t, s.add(id, p, topicref.TopicPartition{Topic: "t", Partition: 0}))
		require.NoError(t, s.end(id, p, true))
		s.completeMarkers(nil)
	}
	return s
}

func TestAnIdleIDIsSmallAndIsLoadedWithoutCopies(t *testing.T) {
	s := leakIDs(t)
	check := func(when string) (heap int64) {
		estimate := s.core.footprint()
		heap = s.releaseCore()
		t.Logf("%s: %d bytes an id, estimated at %d", when, heap/manyIDs, estimate.Bytes/manyIDs)
		assert.EqualValues(t, manyIDs, estimate.Count)
		assert.LessOrEqual(t, heap/manyIDs, int64(230), when)
		assert.InEpsilon(t, heap, estimate.Bytes, 0.15, when)
		return heap
	}
	check("used")

	_, before := heapBytes()
	l := NewLoader(record.Limits{})
	for _, batch := range s.log {
		l.Add(record.Entry(batch))
	}
	s.core.Loaded(s.nowMs, l)
	_, after := heapBytes()
	live := check("loaded")
	lane.SkipUnlessOptimized(t)
	// All that a load allocates is an upper bound of its peak, whenever the garbage is collected.
	assert.LessOrEqual(t, float64(after-before), 1.3*float64(live))
}

func TestManyIDsExpireInStepsAndLeaveNoMemory(t *testing.T) {
	s := leakIDs(t)
	s.nowMs += s.core.cfg.IDExpirationMs
	s.held = true
	require.Equal(t, manyIDs, s.core.Expire(s.nowMs))
	s.runEffects()
	require.Len(t, s.appends, expiriesPerStep)

	// A failed step is the last of its run.
	s.fail = kerr.NotEnoughReplicas
	s.release()
	s.runEffects()
	require.Empty(t, s.appends)

	// An id that is used again before its step is kept.
	s.fail = nil
	require.Equal(t, manyIDs, s.core.Expire(s.nowMs))
	s.held = false
	used := leakedID(manyIDs - 1)
	require.NoError(t, s.init(used, nil).Err)
	assert.NoError(t, s.core.Describe(used).Err)
	assert.EqualValues(t, 1, s.core.footprint().Count)
	assert.EqualValues(t, transactionBytes+len(used), s.core.footprint().Bytes)
	assert.Less(t, s.releaseCore(), int64(20*manyIDs))
}
