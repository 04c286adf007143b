package producer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/internal/storage/record"
)

// initProducerID gets the producer's identity.
func (p *Producer) initProducerID(ctx context.Context) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = p.config.TransactionalID, int32(p.config.TransactionTimeout.Milliseconds())
	resp, err := req.RequestWith(ctx, p.Client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.identity = &record.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch, Transactional: req.TransactionalID != nil}
	return nil
}

// addToTransaction begins a transaction if none is open.
func (p *Producer) addToTransaction(ctx context.Context, partitions []*partition) error {
	p.mu.Lock()
	req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: *p.config.TransactionalID, ProducerID: p.identity.ID, ProducerEpoch: p.identity.Epoch}
	p.mu.Unlock()
	ids := map[string][]int32{}
	for _, part := range partitions {
		ids[part.name] = append(ids[part.name], part.id)
	}
	for name := range ids {
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: name, Partitions: ids[name]})
	}
	err := afterPreviousTransaction(ctx, func() error {
		resp, err := req.RequestWith(ctx, p.Client)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, part := range t.Partitions {
				if part.ErrorCode != 0 && part.ErrorCode != kerr.OperationNotAttempted.Code {
					return kerr.ErrorForCode(part.ErrorCode)
				}
			}
		}
		return nil
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, part := range partitions {
		part.inTransaction = err == nil
	}
	return err
}

// afterPreviousTransaction repeats a request while the coordinator writes the markers of the previous
// transaction. That takes less than retry.backoff.ms.
func afterPreviousTransaction(ctx context.Context, request func() error) error {
	const pause = 10 * time.Millisecond
	for {
		err := request()
		if !errors.Is(err, kerr.ConcurrentTransactions) || !wait.For(ctx, pause) {
			return err
		}
	}
}

// Commit flushes and commits the records since the last call. If one of them has failed, it aborts the
// transaction, and the Producer must be closed. It must not run beside Produce.
func (p *Producer) Commit(ctx context.Context) error {
	if err := p.Flush(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	identity, failed := p.identity, p.transactionErr
	open := slices.ContainsFunc(p.partitions, func(part *partition) bool { return part.inTransaction })
	for _, part := range p.partitions {
		part.inTransaction = false
	}
	p.mu.Unlock()
	var err error
	if open {
		err = p.endTransaction(ctx, &kmsg.EndTxnRequest{TransactionalID: *p.config.TransactionalID,
			ProducerID: identity.ID, ProducerEpoch: identity.Epoch, Commit: failed == nil})
	}
	if failed != nil {
		return fmt.Errorf("the transaction was not committed, because a record has failed: %w", failed)
	}
	return err
}

// endTransaction leaves it to the client to retry at another coordinator.
func (p *Producer) endTransaction(ctx context.Context, req *kmsg.EndTxnRequest) error {
	return afterPreviousTransaction(ctx, func() error {
		resp, err := req.RequestWith(ctx, p.Client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}
