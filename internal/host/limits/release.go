package limits

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// Go lets the heap grow to twice its live size, and an idle process takes many minutes to return
// the garbage of a burst such as the creation of a large topic. It is returned sooner when the
// process has gone quiet. A busy process is left alone, since it would need the pages again at
// once.
const (
	quietPeriod  = 10 * time.Second
	quietBytes   = 2 << 20  // allocated in a period, at most
	releaseBytes = 32 << 20 // allocated since the last release, at least
	releasePause = 12       // periods between releases, at least; Go collects as often by itself

	// cleanupTime is left to the pools that give up their buffers in a cleanup after a collection.
	cleanupTime = 100 * time.Millisecond
)

var freed atomic.Uint64

// Freed reports that a cache has dropped memory. That garbage appears without any allocation, and
// maybe long after the release that followed its burst.
func Freed(bytes int64) { freed.Add(uint64(bytes)) }

// ReleaseWhenQuiet returns unused memory to the system after bursts, for the life of the process.
func ReleaseWhenQuiet() {
	go func() {
		var r releaser
		allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
		for range time.Tick(quietPeriod) {
			metrics.Read(allocated)
			if r.due(allocated[0].Value.Uint64(), freed.Swap(0)) {
				runtime.GC() // a pool keeps its buffers for one collection
				time.Sleep(cleanupTime)
				debug.FreeOSMemory()
			}
		}
	}()
}

type releaser struct {
	last    uint64 // bytes allocated at the last period's end
	garbage uint64 // bytes allocated or freed since the last release
	pause   int
}

// due is called once a period with the bytes allocated so far, and those freed in the period.
func (r *releaser) due(allocated, freed uint64) bool {
	quiet := allocated-r.last <= quietBytes
	r.garbage += allocated - r.last + freed
	r.last, r.pause = allocated, max(r.pause-1, 0)
	if !quiet || r.pause > 0 || r.garbage < releaseBytes {
		return false
	}
	r.garbage, r.pause = 0, releasePause
	return true
}
