// Package producerids allocates the ids of idempotent and transactional producers.
package producerids

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/zkstate"
	"barnabas/zkstate/zkstamp"
)

// Allocator allocates producer ids from blocks that it claims in ZooKeeper by compare-and-set.
// From inter.broker.protocol.version 3.0 on, Kafka's brokers request blocks from the controller,
// which claims them from the same znode in the same way. So both methods can coexist, and this one
// needs no controller.
type Allocator struct {
	// OnBlock, if set, is called after a block was claimed.
	OnBlock func()

	zk       *zkstate.Client
	brokerID int32

	mu struct {
		sync.Mutex
		next, last int64 // the unused part of the block; empty if next > last
	}
}

// New returns an Allocator, which claims its first block at the first request.
func New(zk *zkstate.Client, brokerID int32) *Allocator {
	p := &Allocator{zk: zk, brokerID: brokerID}
	p.mu.next, p.mu.last = 0, -1
	return p
}

// Next implements api.ProducerIDs.
func (p *Allocator) Next(ctx context.Context) (int64, error) {
	if id, ok := p.takeID(); ok {
		return id, nil
	}
	// The lock is not held during the ZooKeeper call. So two callers may each claim a block, and
	// the remaining ids of one of the blocks are then never used.
	block, err := p.zk.AllocateProducerIDs(ctx, p.brokerID)
	if err != nil {
		return 0, asRetriableError(err)
	}
	if p.OnBlock != nil {
		p.OnBlock()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.next, p.mu.last = block.First+1, block.Last
	return block.First, nil
}

// asRetriableError maps a ZooKeeper outage to the retriable error that Kafka returns while it has
// no block (KIP-730). An unknown error would be fatal to the producer.
func asRetriableError(err error) error {
	for _, passing := range []error{zkstate.ErrConnectionLoss, zkstate.ErrSessionExpired, zkstate.ErrKRaftController, zkstamp.ErrBehind,
		context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, passing) {
			return fmt.Errorf("%w: %w", kerr.CoordinatorLoadInProgress, err)
		}
	}
	return err
}

func (p *Allocator) takeID() (int64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.next > p.mu.last {
		return 0, false
	}
	p.mu.next++
	return p.mu.next - 1, true
}
