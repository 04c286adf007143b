package connect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	smallestBatchLimit = 512 // the client takes no less
	// These are upper bounds for the bytes that the message format adds.
	batchOverhead  = 200
	recordOverhead = 40
	headerOverhead = 10

	// kafkaBatchSize is the Java producer's default. It applies if DescribeConfigs fails.
	kafkaBatchSize     = 16384
	limitLookupTimeout = 2 * time.Second
	limitLookups       = 2 // the client takes the brokers in turn, and one may hang
)

// recordBytes is at least what a record adds to a batch.
func recordBytes(r *kgo.Record) int64 {
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return int64(size)
}

// fitBatchesToTopic lowers the batch limit to the topic's max.message.bytes, before r is sent. The Java
// producer splits a batch that the broker refuses, but kgo fails all its records. The limit is looked up
// once, and only when records begin to share a batch. The caller holds sending.
func (p *Producer) fitBatchesToTopic(ctx context.Context, r *kgo.Record) error {
	waiting := p.Client.BufferedProduceRecords()
	batchBytes := batchOverhead + waiting*recordOverhead + p.Client.BufferedProduceBytes() + recordBytes(r)
	if p.fitted || waiting == 0 || batchBytes <= smallestBatchLimit {
		return nil
	}
	p.fitted = true
	topic := r.Topic
	if topic == "" {
		topic = p.Client.OptValue(kgo.DefaultProduceTopic).(string)
	}
	limit, err := lookUpBatchLimit(ctx, p.Client, topic)
	p.limitDenied.Store(errors.Is(err, kerr.TopicAuthorizationFailed))
	switch {
	case errors.Is(err, errLimitNotRequested):
		// If the topic cannot be reached, a flush would delay the failure of the later records.
		return nil
	case err != nil:
		limit = kafkaBatchSize
	}
	if limit >= p.Client.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)(topic) {
		return nil
	}
	if err := p.flush(ctx); err != nil {
		return err
	}
	return p.lowerBatchLimit(limit)
}

// lookUpBatchLimit prefers the error of DescribeConfigs, behind which a later Metadata request may wait.
func lookUpBatchLimit(ctx context.Context, client *kgo.Client, topic string) (_ int32, failure error) {
	for range limitLookups {
		lookup, cancel := context.WithTimeout(ctx, limitLookupTimeout)
		limit, err := ReadTopicLimit(lookup, client, topic)
		cancel()
		if err == nil || errors.Is(err, kerr.TopicAuthorizationFailed) {
			return limit.batchBytes(), err
		}
		if failure == nil || !errors.Is(err, errLimitNotRequested) {
			failure = err
		}
	}
	return 0, failure
}

// explainingLimit adds the remedy to the error of a record whose batch may have been too large.
func (p *Producer) explainingLimit(promise func(*kgo.Record, error)) func(*kgo.Record, error) {
	return func(r *kgo.Record, err error) {
		if errors.Is(err, kerr.MessageTooLarge) && p.limitDenied.Load() {
			err = fmt.Errorf("%w. To keep its batches within max.message.bytes, this command needs DescribeConfigs on the topic", err)
		}
		promise(r, err)
	}
}

// lowerBatchLimit replaces a client without buffered records. A record above the limit still goes to the
// broker, because it may fit once it is compressed.
func (p *Producer) lowerBatchLimit(limit int32) error {
	option := kgo.ProducerBatchMaxBytes(max(limit, smallestBatchLimit))
	lowered, err := kgo.NewClient(append(slices.Clip(p.Client.Opts()), option)...)
	if err != nil {
		return err
	}
	if p.large == nil {
		p.large = WrapProducer(p.Client, p.fallback)
	} else {
		p.Client.Close()
	}
	p.Client = lowered
	p.largeBytes = int64(limit) - batchOverhead
	if limit < smallestBatchLimit {
		p.largeBytes = 0 // each record needs a batch of its own
	}
	if fallback := p.fallback; fallback != nil {
		p.fallback = func(more ...kgo.Opt) (*kgo.Client, error) { return fallback(append(more, option)...) }
	}
	return nil
}
