package backup

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

var prices = place{"prices", 0}

// load writes batches of every codec to events, values and tombstones to the compacted prices, and
// transactions to orders, of which it aborts every third. The group billing follows the committed orders.
type load struct {
	*site
	steps  atomic.Int64
	pauses chan chan struct{}
	stop   func()
	// prices has all that was written. It may be read after stop.
	prices map[int64]entry
}

func (s *site) startLoad() *load {
	s.createTopic("events", 2)
	s.createTopic("orders", 1)
	s.createTopic("prices", 1, "cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0")
	var clients []*kgo.Client
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		clients = append(clients, s.connect(kgo.ProducerBatchCompression(codec)))
	}
	till := s.connect(kgo.TransactionalID("load"), kgo.TransactionTimeout(patience))
	var running sync.WaitGroup
	stopping, stop := context.WithCancel(s.t.Context())
	l := &load{site: s, pauses: make(chan chan struct{}), prices: map[int64]entry{}, stop: func() { stop(); running.Wait() }}
	s.t.Cleanup(l.stop)
	running.Go(func() {
		for n := 0; stopping.Err() == nil; n++ {
			if err := l.step(n, clients[n%len(clients)], till); s.t.Context().Err() == nil && !assert.NoError(s.t, err, "the load") {
				return
			}
			l.steps.Add(1)
		}
	})
	l.awaitSteps(3)
	return l
}

func (l *load) step(n int, client, till *kgo.Client) error {
	ctx, value := l.t.Context(), []byte(strings.Repeat(fmt.Sprint("event ", n), 50))
	order := &kgo.Record{Topic: "orders", Value: fmt.Append(nil, "order-", n)}
	price := &kgo.Record{Topic: "prices", Key: fmt.Append(nil, "key-", n%5)}
	if n%7 != 0 {
		price.Value = fmt.Append(nil, n)
	}
	if err := client.ProduceSync(ctx, append(append(cluster.Records("events", 0, 5, value), cluster.Records("events", 1, 5, value)...), price)...).FirstErr(); err != nil {
		return err
	}
	l.prices[price.Offset] = entry{string(price.Key), string(price.Value)}
	if err := till.BeginTransaction(); err != nil {
		return err
	}
	if err := till.ProduceSync(ctx, order).FirstErr(); err != nil {
		return err
	}
	select {
	case resumed := <-l.pauses:
		select {
		case <-resumed:
		case <-ctx.Done():
		}
	case <-time.After(100 * time.Millisecond):
	}
	if err := till.EndTransaction(ctx, n%3 != 0); err != nil || n%3 != 1 {
		return err
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, order.Offset, -1)
	return l.admin.CommitAllOffsets(ctx, "billing", offsets)
}

// pause holds the load in the middle of a transaction.
func (l *load) pause() (resume func()) {
	resumed := make(chan struct{})
	select {
	case l.pauses <- resumed:
	case <-time.After(patience):
		l.t.Fatal("the load has stopped")
	}
	return func() { close(resumed) }
}

func (l *load) awaitSteps(n int64) {
	target := l.steps.Load() + n
	cluster.Eventually(l.t, patience, func() bool { return l.steps.Load() >= target || l.t.Failed() }, "the load")
	require.False(l.t, l.t.Failed())
}

func (s *site) deleteRecords(at place, offset int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(at.topic, at.partition, offset, -1)
	deleted, err := s.admin.DeleteRecords(lane.Patience(s.t), offsets)
	require.NoError(s.t, err)
	require.NoError(s.t, deleted.Error())
}
