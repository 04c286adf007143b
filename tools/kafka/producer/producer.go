package producer

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Config says how a Producer creates its clients.
type Config struct {
	// Open creates a client. The options in more must override its own.
	Open func(more ...kgo.Opt) (*kgo.Client, error)
	// BatchBytes limits batches until a record is larger. 0 means the client's limit.
	BatchBytes int32
	// LargestRecord limits a record in a batch of its own. 0 means the client's batch limit.
	LargestRecord int32
	// RequireIdempotence forbids sending without it to a topic with a message format before 0.11.
	RequireIdempotence bool
	// Retries limits the attempts after a refusal. With nil, only the client's limits apply.
	Retries *Retries
}

// Producer sends records in order, and at most once if its client is idempotent.
//
// A franz-go client cannot change its batch limit or its idempotence, and it fails all buffered
// records of a partition when one batch is refused. So after a refusal that a change can remedy:
//
//  1. The client stops sending, before it has handled the response (see sender).
//  2. The records that it fails are held, in their order.
//  3. A client with the changed options sends the held records to the same partitions, and then
//     the later records.
type Producer struct {
	// Client sends the records that share batches. It may be replaced during any call.
	Client *kgo.Client

	config Config

	mu         sync.Mutex // held to use or replace the senders; promises never take it
	shared     *sender
	alone      *sender // for records above the batch limit; nil until the first one
	limits     batchLimits
	idempotent bool // false once a topic's message format has ruled it out
	closed     bool

	refusals *refusals
}

// pending is a record without its final result.
type pending struct {
	ctx     context.Context
	record  *kgo.Record
	promise func(*kgo.Record, error)
}

// New creates a Producer. It connects with the first record.
func New(config Config) (*Producer, error) {
	p := &Producer{config: config, idempotent: true, refusals: newRefusals(config.Retries)}
	client, err := config.Open()
	if err != nil {
		return nil, err
	}
	most := client.OptValue(kgo.ProducerBatchMaxBytes).(int32)
	client.Close()
	p.limits = newBatchLimits(config.BatchBytes, most)
	p.config.LargestRecord = max(config.LargestRecord, most)
	if err := p.replaceSenders(); err != nil {
		return nil, err
	}
	return p, nil
}

// Produce sends a record, and calls promise once with the final result.
func (p *Producer) Produce(ctx context.Context, r *kgo.Record, promise func(*kgo.Record, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.Topic == "" {
		r.Topic = p.shared.defaultTopic
	}
	if !p.shared.holding.Load() && p.limits.fits(r) {
		p.shared.send(pending{ctx, r, promise})
		return
	}
	p.sendLocked([]pending{{ctx, r, promise}})
}

// sendLocked sends the held records, and then those of the queue.
func (p *Producer) sendLocked(queue []pending) {
	for {
		if held := p.recoverLocked(); held != nil {
			queue = slices.Concat(held, queue)
		}
		if len(queue) == 0 {
			return
		}
		if p.trySendLocked(queue[0]) {
			queue = queue[1:]
		}
	}
}

// trySendLocked returns false if the record has to wait for held records or for a new batch limit.
func (p *Producer) trySendLocked(next pending) bool {
	if p.closed || p.shared.transactional || p.limits.fits(next.record) {
		p.shared.send(next)
		return true
	}
	// Another client takes the record, so the earlier ones have to be stored first.
	err := p.shared.flush(next.ctx)
	switch {
	case err != nil:
	case p.shared.holding.Load():
		return false
	case p.limits.growFor(next.record):
		if err = p.replaceSenders(); err == nil {
			return false
		}
	default:
		if err = p.sendAloneLocked(next); err == nil {
			return true
		}
	}
	next.promise(next.record, err)
	return true
}

// sendAloneLocked sends a record in a batch of its own, and waits for the result. The broker decides
// on its size, because it may fit once it is compressed.
func (p *Producer) sendAloneLocked(next pending) error {
	if p.alone == nil {
		alone, err := p.newSender(func(string) int32 { return p.config.LargestRecord })
		if err != nil {
			return err
		}
		alone.splits = false
		p.alone = alone
	}
	p.alone.send(next)
	_ = p.alone.flush(next.ctx) // the promise gets the context's error too
	return nil
}

// recoverLocked remedies what made a sender hold records, and returns those records.
func (p *Producer) recoverLocked() []pending {
	stopped := p.shared
	if p.alone != nil && p.alone.holding.Load() {
		stopped = p.alone
	}
	if !stopped.holding.Load() {
		return nil
	}
	held := stopped.settle()
	var again []pending
	refusedBytes := map[string]int64{}
	for _, h := range held {
		switch {
		case isSizeRefusal(h.reason):
			refusedBytes[h.record.Topic] += recordBytes(h.record)
		case errors.Is(h.reason, kerr.UnsupportedForMessageFormat):
			p.idempotent = false
		}
		if !errors.Is(h.reason, kerr.UnknownTopicID) { // a new topic may have other partitions
			h.ctx = pin(h.ctx)
		}
		h.record.Context = nil
		again = append(again, h.pending)
	}
	for topic, bytes := range refusedBytes {
		p.limits.halve(topic, bytes)
	}
	if err := p.replaceSenders(); err != nil {
		for _, failed := range again {
			failed.promise(failed.record, err)
		}
		return nil
	}
	return again
}

// resumeLater is for a promise that has held a record: the next call may not come soon.
func (p *Producer) resumeLater() {
	go func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.sendLocked(nil)
	}()
}

// replaceSenders applies the current options. The old senders have no buffered records.
func (p *Producer) replaceSenders() error {
	if p.closed {
		return kgo.ErrClientClosed
	}
	shared, err := p.newSender(p.limits.snapshot())
	if err != nil {
		return err
	}
	p.closeSenders()
	p.shared, p.alone, p.Client = shared, nil, shared.client
	return nil
}

func (p *Producer) closeSenders() {
	for _, s := range []*sender{p.shared, p.alone} {
		if s != nil {
			s.client.Close()
		}
	}
}

// ProduceSync sends a record at once and waits for its result.
func (p *Producer) ProduceSync(r *kgo.Record) error {
	result := make(chan error, 1)
	p.Produce(context.Background(), r, func(_ *kgo.Record, err error) { result <- err })
	if err := p.Flush(context.Background()); err != nil {
		return err
	}
	return <-result
}

// Flush waits until every record has its final result.
func (p *Producer) Flush(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		p.sendLocked(nil)
		if err := p.shared.flush(ctx); err != nil {
			return err
		}
		if !p.shared.holding.Load() {
			return nil
		}
	}
}

// Request sends a request with the current client. Unlike Client, it is safe beside other calls.
func (p *Producer) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	p.mu.Lock()
	client := p.Client
	p.mu.Unlock()
	return client.Request(ctx, req)
}

// OnRetry sets a function that is called when a partition begins to refuse batches with a retriable
// error. Call it before the first record.
func (p *Producer) OnRetry(notify func(topic string, partition int32, err error)) {
	p.refusals.onFirst = notify
}

// Retrying returns the error with which a partition refuses a batch that is still being retried,
// such as NOT_ENOUGH_REPLICAS, or nil.
func (p *Producer) Retrying() error { return p.refusals.latest() }

// Close ends the connections; records that were not flushed fail.
func (p *Producer) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.closeSenders()
	_ = p.Client.Flush(context.Background()) // only waits for the promises
}
