package fetcher

// A follower that catches up always has a response to append. With as many such fetchers as cores,
// Go's scheduler polls the network only every 10 ms, and runs each request after all of them. So they
// take turns, and leave a core to the clients.

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

const (
	// A smaller response is appended in about the time of a client's request.
	catchUpBytes = 256 << 10

	// An append that takes longer waits for its disk. It uses no core, and must not hold up other disks.
	longestTurn = 100 * time.Millisecond
)

// catchUpTurns limits the fetchers that append a backlog at the same time.
type catchUpTurns struct{ taken chan struct{} }

func newCatchUpTurns(cores int) *catchUpTurns {
	return &catchUpTurns{taken: make(chan struct{}, max(1, cores-1))}
}

// take waits for a turn if the response needs one, or until ctx ends. end ends the turn.
func (t *catchUpTurns) take(ctx context.Context, resp *kmsg.FetchResponse) (end func()) {
	if !isBacklog(resp) {
		return func() {}
	}
	select {
	case t.taken <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	release := sync.OnceFunc(func() { <-t.taken })
	overdue := time.AfterFunc(longestTurn, release)
	return func() {
		overdue.Stop()
		release()
	}
}

// isBacklog reports whether a response is large, and has records only for replicas that lack committed
// ones. Producers may wait for the records of any other replica. resp may be nil.
func isBacklog(resp *kmsg.FetchResponse) bool {
	if resp == nil {
		return false
	}
	size := 0
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			first, _, err := record.NextEntry(p.RecordBatches)
			if err != nil {
				continue // no whole batch
			}
			if first.LastOffset() >= p.HighWatermark {
				return false
			}
			size += len(p.RecordBatches)
		}
	}
	return size >= catchUpBytes
}
