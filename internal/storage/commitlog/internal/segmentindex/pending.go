package segmentindex

import (
	"runtime"
	"sync/atomic"

	"barnabas/internal/host/memory"
)

const (
	// spillBytes of pending entries cover more than a megabyte of batches at the default
	// index.interval.bytes, so writing them costs little beside the appends.
	spillBytes = 4 << 10
	// spillBytesWhenShort applies while the entries of all partitions use up their share of memory.
	spillBytesWhenShort = 256
)

// SpillDue reports whether so many entries are in memory that they should be written to the file.
func (x *Index) SpillDue() bool {
	pending := len(x.View.Load().Tail)
	if pending < spillBytesWhenShort {
		return false
	}
	pool := memory.Indexes.Pool()
	return pending >= spillBytes || pool.Used() >= pool.Bound()
}

// publish replaces the view, and counts the memory of its entries.
func (x *Index) publish(v *View) {
	x.View.Store(v)
	counted := x.counted.Load()
	if counted == nil {
		if cap(v.Tail) == 0 {
			return
		}
		counted = new(atomic.Int64)
		x.counted.Store(counted)
		// A segment that is deleted, or whose directory fails, never writes its entries.
		runtime.AddCleanup(x, func(counted *atomic.Int64) { recount(counted, 0) }, counted)
	}
	recount(counted, int64(cap(v.Tail)))
}

// recount changes the bytes that an index has in the account. Nothing waits for that pool.
func recount(counted *atomic.Int64, bytes int64) {
	if before := counted.Swap(bytes); before != bytes {
		memory.Indexes.Pool().Add(bytes - before)
	}
}
