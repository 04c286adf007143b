package segmentindex

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/memory"
)

func indexThatIsDue() *Index {
	x := &Index{EntryBytes: TimeEntryBytes}
	x.View.Store(&View{})
	for !x.SpillDue() {
		x.Append(make([]byte, TimeEntryBytes))
	}
	return x
}

func TestPendingEntriesOfManyIndexesKeepToTheirShareOfMemory(t *testing.T) {
	const bound, count = 64 << 10, 200
	pool := memory.Indexes.Pool()
	pool.SetBound(bound)
	t.Cleanup(memory.Refit)
	var all []*Index
	held := 0
	for range count {
		x := indexThatIsDue()
		all = append(all, x)
		held += cap(x.View.Load().Tail)
	}
	require.InDelta(t, 4<<10, len(all[0].View.Load().Tail), TimeEntryBytes)
	require.Less(t, held, bound+count*512)
	require.EqualValues(t, held, pool.Used())

	runtime.KeepAlive(all)
	require.Eventually(t, func() bool {
		runtime.GC()
		return pool.Used() == 0
	}, time.Minute, time.Millisecond, "the entries of discarded indexes still count")
}
