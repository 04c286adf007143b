package connect

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// largeRecordBytes is just below the client's batch limit, which fits the default max.message.bytes.
const largeRecordBytes = 999_000

// Producer writes to one topic, idempotently unless the topic's message format is older than 0.11.
// Brokers reject every idempotent batch for such a topic, so the records are sent again, in order,
// by a client without idempotence. That needs no permission to read the topic's config.
type Producer struct {
	sending  sync.Mutex // held to use or replace client
	Client   *kgo.Client
	fallback clientFactory // nil: there is none, or it is in use
	// large, if set, sends each large record in its own batch. It is a second client because a client
	// has one size limit for records and batches.
	large      *Producer
	largeBytes int64 // the size from which a record is large
	fitted     bool  // the topic's max.message.bytes has been looked up

	limitDenied atomic.Bool // ACLs forbid that lookup

	mu       sync.Mutex // promises take this one only, since they run while sending is held
	rejected []rejectedRecord
}

type clientFactory = func(more ...kgo.Opt) (*kgo.Client, error)

type rejectedRecord struct {
	ctx     context.Context
	record  *kgo.Record
	promise func(*kgo.Record, error)
}

// NewProducer connects as [FromFile] does. It leaves it to the broker to refuse a record for its size.
func NewProducer(server, file, name string, more ...kgo.Opt) (*Producer, error) {
	client, err := FromFile(server, file, name, more...)
	if err != nil {
		return nil, err
	}
	limit := kgo.ProducerBatchMaxBytes(client.OptValue(kgo.BrokerMaxWriteBytes).(int32))
	large, err := kgo.NewClient(append([]kgo.Opt{limit}, client.Opts()...)...) // a limit in more takes precedence
	if err != nil {
		client.Close()
		return nil, err
	}
	p := withFallback(client)
	p.large = withFallback(large)
	p.largeBytes = largeRecordBytes
	return p, nil
}

func withFallback(client *kgo.Client) *Producer {
	return WrapProducer(client, func(more ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(slices.Concat(client.Opts(), more, []kgo.Opt{kgo.DisableIdempotentWrite()})...)
	})
}

// WrapProducer makes a Producer of a client. fallback creates the client without idempotence, or
// is nil if idempotence is required.
func WrapProducer(client *kgo.Client, fallback clientFactory) *Producer {
	return &Producer{Client: client, fallback: fallback}
}

// Produce sends a record, and calls promise once with the final result.
func (p *Producer) Produce(ctx context.Context, r *kgo.Record, promise func(*kgo.Record, error)) {
	p.sending.Lock()
	defer p.sending.Unlock()
	p.resend()
	if err := p.fitBatchesToTopic(ctx, r); err != nil {
		promise(r, err)
		return
	}
	if p.large != nil && recordBytes(r) >= p.largeBytes {
		p.produceLarge(ctx, r, promise)
		return
	}
	promise = p.explainingLimit(promise)
	if p.fallback == nil {
		p.Client.Produce(ctx, r, promise)
		return
	}
	p.Client.Produce(ctx, r, func(r *kgo.Record, err error) {
		if !errors.Is(err, kerr.UnsupportedForMessageFormat) {
			promise(r, err)
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.rejected = append(p.rejected, rejectedRecord{ctx, r, promise})
		if len(p.rejected) == 1 {
			go func() { // the next record may not come soon
				p.sending.Lock()
				defer p.sending.Unlock()
				p.resend()
			}()
		}
	})
}

// produceLarge keeps the records in order by flushing before and after the large one. The caller holds
// sending.
func (p *Producer) produceLarge(ctx context.Context, r *kgo.Record, promise func(*kgo.Record, error)) {
	if err := p.flush(ctx); err != nil {
		promise(r, err)
		return
	}
	p.large.Produce(ctx, r, promise)
	_ = p.large.Flush(ctx) // it fails only when ctx has ended, which the caller sees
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

// resend changes to the fallback client if records were rejected. The caller holds sending.
func (p *Producer) resend() {
	p.mu.Lock()
	var first []rejectedRecord
	if len(p.rejected) > 0 {
		first = p.rejected[:1]
	}
	p.mu.Unlock()
	if first == nil || p.fallback == nil {
		return
	}
	// The records in flight are rejected too. The flush fails only when their context has ended,
	// and then they fail with its error.
	_ = p.Client.Flush(first[0].ctx)
	client, err := p.fallback()
	p.fallback = nil
	if err == nil {
		p.Client.Close()
		p.Client = client
	}
	p.mu.Lock()
	rejected := p.rejected
	p.rejected = nil
	p.mu.Unlock()
	for _, r := range rejected {
		if err != nil {
			r.promise(r.record, err)
		} else {
			p.Client.Produce(r.ctx, r.record, r.promise)
		}
	}
}

// Flush waits until every record has its final result.
func (p *Producer) Flush(ctx context.Context) error {
	p.sending.Lock()
	defer p.sending.Unlock()
	return p.flush(ctx)
}

func (p *Producer) flush(ctx context.Context) error {
	if err := p.Client.Flush(ctx); err != nil {
		return err
	}
	p.resend()
	return p.Client.Flush(ctx)
}

// Close ends the connections; records that were not flushed fail.
func (p *Producer) Close() {
	p.sending.Lock()
	defer p.sending.Unlock()
	p.fallback = nil
	p.Client.Close()
	if p.large != nil {
		p.large.Close()
	}
}
