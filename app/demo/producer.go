package demo

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/wait"
)

const (
	// writeInterval is the time between two batches of a partition.
	writeInterval = 200 * time.Millisecond
	// maxWaiting limits the records that the producer or a consumer holds in memory.
	maxWaiting = 3000
)

var (
	customers = [partitions][]string{{"acme", "globex", "hooli"}, {"initech", "umbrella", "stark"}, {"wayne", "wonka", "tyrell"}}
	items     = []string{"coffee", "tea", "cocoa", "bread", "cheese", "apples", "honey", "olives"}
)

func (d *Demo) startProducer(ctx context.Context) error {
	client, err := d.connect("demo-shop", kgo.DefaultProduceTopic(Topic), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	d.clients = append(d.clients, client)
	d.workers.Go(func() { d.produce(ctx, client) })
	return nil
}

// produce writes to every partition in every interval, so that a gap in the acknowledgements is the
// cluster's.
func (d *Demo) produce(ctx context.Context, client *kgo.Client) {
	done := func(r *kgo.Record, err error) {
		if err == nil {
			d.acks.add(r, time.Now())
		} else if ctx.Err() == nil {
			d.warn("write to "+Topic, err)
		}
	}
	began, number := time.Now(), 0
	for wait.For(ctx, writeInterval) {
		if client.BufferedProduceRecords() >= maxWaiting {
			continue
		}
		for partition := range int32(partitions) {
			for range batchSize(time.Since(began)) {
				number++
				client.Produce(context.Background(), order(number, partition), done)
			}
		}
	}
}

// batchSize is 3 on average and at least 1. It rises and falls, so that the charts have a shape.
func batchSize(elapsed time.Duration) int {
	const period = 45 * time.Second
	return int(3 + math.Sin(2*math.Pi*elapsed.Seconds()/period.Seconds()) + rand.Float64())
}

func order(number int, partition int32) *kgo.Record {
	customer := customers[partition][rand.IntN(len(customers[partition]))]
	value := fmt.Appendf(nil, `{"order":%d,"customer":%q,"item":%q,"quantity":%d,"price":%.2f}`,
		number, customer, items[rand.IntN(len(items))], 1+rand.IntN(5), 2+18*rand.Float64())
	return &kgo.Record{Partition: partition, Key: []byte(customer), Value: value, Timestamp: time.Now()}
}
