package connect

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin/cluster"
)

const (
	smallestBatchLimit = 512 // the client takes no less
	// These are upper bounds for the bytes that the message format adds.
	batchOverhead  = 200
	recordOverhead = 40
	headerOverhead = 10

	limitLookupTimeout = 2 * time.Second
)

// MaxMessageBytes returns a topic's max.message.bytes, if it can be read. It sends no request that ACLs
// would deny, since the broker would report that client.
func MaxMessageBytes(ctx context.Context, client *kgo.Client, topic string) (limit int32, known bool) {
	req := kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return 0, false
	}
	allowed := resp.Topics[0].AuthorizedOperations // negative if the broker is too old to report them
	if allowed >= 0 && allowed&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		return 0, false
	}
	configs, _ := cluster.New(client).TopicConfig(ctx, topic) // none after an error
	for _, c := range configs {
		if c.Name == "max.message.bytes" && c.Value != nil {
			n, err := strconv.ParseInt(*c.Value, 10, 32)
			return int32(n), err == nil
		}
	}
	return 0, false
}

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
	lookup, cancel := context.WithTimeout(ctx, limitLookupTimeout)
	defer cancel()
	limit, known := MaxMessageBytes(lookup, p.Client, topic)
	if !known || limit >= p.Client.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)(topic) {
		return nil
	}
	if err := p.flush(ctx); err != nil {
		return err
	}
	return p.lowerBatchLimit(limit)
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
	if fallback := p.fallback; fallback != nil {
		p.fallback = func(more ...kgo.Opt) (*kgo.Client, error) { return fallback(append(more, option)...) }
	}
	return nil
}
