package mirror

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const (
	keys      = 5 // of prices
	loadPause = 100 * time.Millisecond
)

var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

func price(n int) *kgo.Record {
	return kgo.KeyStringRecord(fmt.Sprint("key-", n%keys), fmt.Sprint(n))
}

func to(topic string, r *kgo.Record) *kgo.Record {
	r.Topic = topic
	return r
}

// load writes batches of every codec to events, and transactions to orders and prices. It keeps no
// account of them, since the copy is compared with what the source has.
type load struct {
	site
	commits atomic.Int64
	stop    func()
}

func (s site) startLoad() *load {
	var writers sync.WaitGroup
	stopping, stop := context.WithCancel(s.t.Context())
	l := &load{site: s, stop: func() { stop(); writers.Wait() }}
	s.t.Cleanup(l.stop)
	writers.Go(func() { l.writeEvents(stopping) })
	writers.Go(func() { l.writeTransactions(stopping) })
	return l
}

func (l *load) writeEvents(stopping context.Context) {
	var clients []*kgo.Client
	for _, codec := range codecs {
		client := l.connect(kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer context.AfterFunc(l.t.Context(), client.Close)() // a batch in flight outlasts its context
		defer client.Close()
		clients = append(clients, client)
	}
	for n, ctx := 0, l.t.Context(); stopping.Err() == nil || n < len(clients) && ctx.Err() == nil; {
		value := []byte(strings.Repeat(fmt.Sprint("event ", n), 50))
		records := append(cluster.Records("events", 0, 5, value), cluster.Records("events", 1, 5, value)...)
		if clients[n%len(clients)].ProduceSync(ctx, records...).FirstErr() == nil {
			n++
		}
		time.Sleep(loadPause)
	}
}

// writeTransactions aborts every third transaction. After an error a new producer ends the open one.
func (l *load) writeTransactions(stopping context.Context) {
	ctx := l.t.Context()
	for n, done := 0, false; !done && ctx.Err() == nil; {
		client := l.connect(kgo.TransactionalID("load"), kgo.TransactionTimeout(patience))
		cancelClose := context.AfterFunc(ctx, client.Close)
		for err := error(nil); err == nil && !done; n++ {
			time.Sleep(loadPause)
			commit := kgo.TransactionEndTry(n%3 != 0)
			if err = client.BeginTransaction(); err == nil {
				err = client.ProduceSync(ctx, to("orders", kgo.StringRecord(fmt.Sprint("order-", n))), to("prices", price(n))).FirstErr()
			}
			if err == nil {
				err = client.EndTransaction(ctx, commit)
			}
			if err == nil && commit {
				l.commits.Add(1)
				done = stopping.Err() != nil
			}
		}
		cancelClose()
		client.Close()
	}
}

func (l *load) awaitProgress() {
	target := l.commits.Load() + 4
	cluster.Eventually(l.t, patience, func() bool { return l.commits.Load() >= target }, "transactions at the source")
}

// writeAs writes the first record of an idempotent producer to the topic ids.
func writeAs(s site, broker *kgo.Broker, producerID int64) {
	record := kmsg.Record{Value: []byte("source")}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	batch := (&kmsg.RecordBatch{Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: producerID, NumRecords: 1, Records: record.AppendTo(nil)}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "ids", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	cluster.Eventually(s.t, patience, func() error {
		resp, err := req.RequestWith(lane.Patience(s.t), broker)
		require.NoError(s.t, err)
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}
