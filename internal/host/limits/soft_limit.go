package limits

import (
	"runtime/debug"
	"sync"

	"barnabas/internal/host/memory"
)

// soft is the soft limit of a process that has called Follow or AtMost. Any other process may be an
// application's test, whose limit is left alone.
var soft struct {
	sync.Mutex
	limit   int64 // 0: not set by this package
	sockets int64
}

// setSoftLimit sizes the account of memory by the whole limit, whatever the sockets hold now.
func setSoftLimit(bytes int64) {
	soft.Lock()
	defer soft.Unlock()
	soft.limit = bytes
	debug.SetMemoryLimit(bytes)
	memory.Refit()
	debug.SetMemoryLimit(heapLimit(bytes, soft.sockets))
}

// AddSocketBytes reports a change of the memory that the kernel holds for sockets. A container pays for
// it, but Go does not see it, and would let garbage grow into the same space.
func AddSocketBytes(change int64) {
	soft.Lock()
	defer soft.Unlock()
	soft.sockets += change
	if change != 0 && soft.limit != 0 {
		debug.SetMemoryLimit(heapLimit(soft.limit, soft.sockets))
	}
}

// heapLimit takes at most a third from the limit. The live heap needs the rest, and collecting more
// often would not shrink it.
func heapLimit(limit, sockets int64) int64 {
	if limit == noLimit {
		return noLimit
	}
	return limit - min(sockets, limit/3)
}
