package measure

import (
	"sync/atomic"
	"time"
)

// replicasScrapeTimeout is how long a metrics scrape waits for the partitions' locks: half of
// Prometheus's default scrape timeout.
const replicasScrapeTimeout = 5 * time.Second

// readReplicasWithTimeout calls read, which takes the locks of partitions for a metrics scrape, and
// reports whether it returned in time. A write that hangs can hold such a lock, and the scrape must
// still report the stalled disk. While an earlier call of read is blocked no new one starts, so at
// most one goroutine waits.
func readReplicasWithTimeout[T any](reading *atomic.Bool, read func() T) (result T, ok bool) {
	if !reading.CompareAndSwap(false, true) {
		return result, false
	}
	done := make(chan T, 1)
	go func() {
		value := read()
		reading.Store(false)
		done <- value
	}()
	select {
	case result = <-done:
		return result, true
	case <-time.After(replicasScrapeTimeout):
		return result, false
	}
}
