package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The commands of this file write records that a mirror copies, watch the copy grow, and check it.

var (
	byteRate = fs.Float64("byte-rate", 0, "orders, write-all: bytes of batches per second; by default no limit")
	records  = fs.Int64("records", 0, "orders, checksum, watch-end: records in all partitions together")
)

const (
	ordersPerBatch = 100
	// Batches repeat only after many more bytes than a copying producer compresses together.
	distinctBatches = 256
)

// order returns the key and the JSON value, of about 600 bytes, of a shop's event.
func order(rnd *rand.Rand) (key, value []byte) {
	pick := func(from ...string) string { return from[rnd.IntN(len(from))] }
	key = fmt.Appendf(nil, "customer-%07d", rnd.IntN(5e6))
	value = fmt.Appendf(nil, `{"event_id":"%016x%016x","type":"order.%s","time":%q,"customer":{"id":%q,"tier":%q,"locale":%q},`+
		`"shipping":{"method":%q,"postal_code":"%05d"},"payment":{"method":%q,"currency":%q,"total":%.2f},"client":{"platform":%q,"version":"4.%d.%d"},"items":[`,
		rnd.Uint64(), rnd.Uint64(), pick("created", "paid", "packed", "shipped", "returned"),
		time.UnixMilli(1.7e12+rnd.Int64N(6e4)).UTC().Format(time.RFC3339Nano), key, pick("basic", "plus", "business"), pick("en-US", "de-DE", "fr-FR", "ja-JP"),
		pick("standard", "express", "pickup"), rnd.IntN(1e5), pick("card", "invoice", "wallet"), pick("USD", "EUR", "JPY"), 500*rnd.Float64(),
		pick("web", "ios", "android"), rnd.IntN(20), rnd.IntN(4))
	for range 1 + rnd.IntN(4) {
		value = fmt.Appendf(value, `{"sku":"SKU-%06d","category":%q,"quantity":%d,"unit_price":%.2f,"warehouse":%q},`,
			rnd.IntN(2e5), pick("books", "garden", "kitchen", "toys", "audio"), 1+rnd.IntN(3), 100*rnd.Float64(), pick("eu-west-1", "us-east-2", "ap-north-1"))
	}
	return key, append(value[:len(value)-1], "]}"...)
}

type orderBatch struct {
	encoded []byte
	content []byte // each key and value
}

func orderBatches() []orderBatch {
	rnd, batches := rand.New(rand.NewPCG(1, 2)), make([]orderBatch, distinctBatches)
	for i := range batches {
		var recs, content []byte
		for delta := range int32(ordersPerBatch) {
			r := kmsg.Record{OffsetDelta: delta}
			r.Key, r.Value = order(rnd)
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			recs, content = r.AppendTo(recs), append(append(content, r.Key...), r.Value...)
		}
		batches[i] = orderBatch{sealed(recs, ordersPerBatch, *codec), content}
	}
	return batches
}

// orders writes -records, the same number to each partition, and prints each partition's checksum.
func orders() {
	batches, lead := orderBatches(), readyLeaders(*addr, *topic)
	rounds := int(*records) / ordersPerBatch / len(lead)
	if int64(rounds*ordersPerBatch*len(lead)) != *records {
		die("-records must be a multiple of %d", ordersPerBatch*len(lead))
	}
	sums := make([]uint32, len(lead))
	var content, wire int
	var wg sync.WaitGroup
	conns, slots := make([]*rc, len(lead)), make([]chan bool, len(lead))
	for p, broker := range lead {
		c, err := dial(broker)
		check(err)
		conns[p], slots[p] = c, make(chan bool, *flight)
		wg.Go(func() {
			for range rounds {
				check(c.produced())
				<-slots[p]
			}
		})
	}
	t0 := time.Now()
	for round := range rounds {
		for p, c := range conns {
			if *byteRate > 0 {
				time.Sleep(time.Duration(float64(wire) / *byteRate * 1e9) - time.Since(t0))
			}
			b := batches[(round+p*len(batches)/len(conns))%len(batches)]
			slots[p] <- true
			check(c.send(produceReq(*topic, int32(p), int16(*acks), b.encoded)))
			sums[p] = crc32.Update(sums[p], castagnoli, b.content)
			content, wire = content+len(b.content), wire+len(b.encoded)
		}
	}
	wg.Wait()
	out(map[string]any{"seconds": time.Since(t0).Seconds(), "records": *records,
		"gb": float64(content) / 1e9, "wire_gb": float64(wire) / 1e9, "checksums": sums})
}

// checksum reads the last -records of a topic, the same number from each partition, and prints what
// orders printed for them. It fails if a batch does not have -codec.
func checksum() {
	ctx, cancel := context.WithTimeout(context.Background(), *dur)
	defer cancel()
	ends, err := kadm.NewClient(client()).ListEndOffsets(ctx, *topic)
	check(err)
	check(ends.Error())
	from := map[int32]kgo.Offset{}
	ends.Each(func(o kadm.ListedOffset) {
		from[o.Partition] = kgo.NewOffset().At(o.Offset - *records/int64(len(ends[*topic])))
	})
	wanted := uint8(slices.Index([]string{"none", "gzip", "snappy", "lz4", "zstd"}, *codec))
	cl, sums := client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{*topic: from})), make([]uint32, len(from))
	for left := *records; left > 0; {
		fetches := cl.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Attrs.CompressionType() != wanted {
				die("offset %d of %s-%d does not have the codec %s", r.Offset, r.Topic, r.Partition, *codec)
			}
			sums[r.Partition] = crc32.Update(crc32.Update(sums[r.Partition], castagnoli, r.Key), castagnoli, r.Value)
			left--
		})
	}
	out(map[string]any{"checksums": sums})
}

// watchEnd polls one broker for the sum of a topic's end offsets until that is -records, and prints
// the Unix time of each change with the new sum. The broker may be a follower, or lack the topic yet.
func watchEnd() {
	c, err := dial(*addr)
	check(err)
	q := kmsg.NewPtrListOffsetsRequest()
	q.SetVersion(2)
	q.ReplicaID = -2 // Kafka's id for debugging, to which any replica responds
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: *topic}}
	for p := range int32(*parts) {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, Timestamp: -1})
	}
	var changes [][2]float64
	for last := int64(-1); ; time.Sleep(10 * time.Millisecond) {
		resp := q.ResponseKind().(*kmsg.ListOffsetsResponse)
		check(c.do(q, resp))
		var sum int64
		var refused error
		for _, p := range resp.Topics[0].Partitions {
			if sum += max(0, p.Offset); p.ErrorCode != 0 {
				refused = kerr.ErrorForCode(p.ErrorCode)
			}
		}
		if sum > last {
			last, changes = sum, append(changes, [2]float64{float64(time.Now().UnixMicro()) / 1e6, float64(sum)})
		}
		if sum == *records {
			out(map[string]any{"changes": changes})
			return
		}
		if sum > *records || time.Since(start) > *dur {
			die("%s has %d records of %s instead of %d (error: %v)", *addr, sum, *topic, *records, refused)
		}
	}
}

func partitionName(topic string, partition int32) string { return fmt.Sprint(topic, "-", partition) }

// writeEach writes each partition's name to it, with an idempotent producer. The topics are those
// of create-topics.
func writeEach() {
	var all []*kgo.Record
	for _, name := range topicNames() {
		for p := range int32(*parts) {
			all = append(all, &kgo.Record{Topic: name, Partition: p, Value: []byte(partitionName(name, p))})
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), *dur)
	defer cancel()
	cl := client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))
	check(cl.ProduceSync(ctx, all...).FirstErr())
	out(map[string]any{"records": len(all)})
}

// writeAll writes -bytes in records of -size to the same partitions, in turn.
func writeAll() {
	cl, names, value := producer(kgo.RecordPartitioner(kgo.ManualPartitioner())), topicNames(), make([]byte, *size)
	count, t0 := int(*total) / *size, time.Now()
	for i := range count {
		if *byteRate > 0 {
			time.Sleep(time.Duration(float64(i**size) / *byteRate * 1e9) - time.Since(t0))
		}
		r := &kgo.Record{Topic: names[i%len(names)], Partition: int32(i / len(names) % *parts), Value: value}
		cl.Produce(context.Background(), r, func(_ *kgo.Record, err error) { check(err) })
	}
	check(cl.Flush(context.Background()))
	out(map[string]any{"records": count, "gb": float64(count**size) / 1e9})
}

// readEach waits until it has read the first record of writeEach from every partition.
func readEach() {
	ctx, cancel := context.WithTimeout(context.Background(), *dur)
	defer cancel()
	cl := client(kgo.ConsumeTopics(topicNames()...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for left := *n * *parts; left > 0; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			die("%d partitions lack their record: %v", left, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset == 0 && string(r.Value) == partitionName(r.Topic, r.Partition) {
				left--
			}
		})
	}
	out(map[string]any{})
}
