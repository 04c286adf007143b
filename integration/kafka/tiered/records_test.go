package tiered

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
)

// record is an acknowledged record.
type record struct {
	offset, timestamp int64
	value             string
	aborted           bool
}

// String is the line that the consumers in testdata print.
func (r record) String() string { return fmt.Sprintf("%d %d %s", r.offset, r.timestamp, r.value) }

// written holds the records that a topic must have, in the order of their offsets.
type written struct {
	c       *tieredCluster
	topic   string
	records []record
	// clock is the last record's timestamp. It runs ahead of the real time, so that a lookup by time
	// never finds a transaction marker.
	clock int64
}

func (c *tieredCluster) track(topic string) *written {
	return &written{c: c, topic: topic, clock: time.Now().Add(30 * time.Minute).UnixMilli()}
}

// producer returns an idempotent producer of small batches.
func (w *written) producer(options ...kgo.Opt) *kgo.Client {
	return w.c.client(append([]kgo.Opt{
		kgo.DefaultProduceTopic(w.topic), kgo.ProducerBatchMaxBytes(4 << 10), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, options...)...)
}

// recordsPerSegment is about how many of the records of send fill a segment.
const recordsPerSegment = 30

// send writes n records. The function that it returns waits for their acknowledgements.
func (w *written) send(producer *kgo.Client, n int, aborted bool) (wait func()) {
	batch := make([]*kgo.Record, n)
	for i := range batch {
		w.clock += 10
		batch[i] = &kgo.Record{Timestamp: time.UnixMilli(w.clock), Value: []byte(strings.Repeat(rand.Text(), 18))}
	}
	done := make(chan error, 1)
	go func() { done <- producer.ProduceSync(context.Background(), batch...).FirstErr() }()
	return func() {
		w.c.t.Helper()
		select {
		case err := <-done:
			require.NoError(w.c.t, err, "producing to %s", w.topic)
		case <-time.After(patience):
			w.c.t.Fatalf("records for %s are not acknowledged", w.topic)
		}
		for _, r := range batch {
			require.GreaterOrEqual(w.c.t, r.Offset, w.end(), "an offset of %s is used twice", w.topic)
			w.records = append(w.records, record{r.Offset, r.Timestamp.UnixMilli(), string(r.Value), aborted})
		}
	}
}

// write writes about as many segments as given.
func (w *written) write(producer *kgo.Client, segments int) {
	w.c.t.Helper()
	w.send(producer, segments*recordsPerSegment, false)()
}

// writeTransactions interleaves committed, aborted and plain records. Some transactions span
// several segments, and the last abort marker is in the active segment, long after its records.
func (w *written) writeTransactions() {
	t, ctx := w.c.t, lane.Patience(w.c.t)
	transactional := func(id string) *kgo.Client {
		return w.producer(kgo.TransactionalID(w.topic+id), kgo.TransactionTimeout(10*time.Minute))
	}
	plain, short, long := w.producer(kgo.ProducerBatchCompression(kgo.Lz4Compression())), transactional("-short"), transactional("-long")
	for _, abortLong := range []bool{true, false, true} {
		require.NoError(t, long.BeginTransaction())
		w.send(long, 10, abortLong)()
		for i := range 4 {
			abort := i%2 == 1
			require.NoError(t, short.BeginTransaction())
			w.send(short, recordsPerSegment, abort)()
			w.send(plain, 7, false)()
			require.NoError(t, short.EndTransaction(ctx, kgo.TransactionEndTry(!abort)))
		}
		require.NoError(t, long.EndTransaction(ctx, kgo.TransactionEndTry(!abortLong)))
	}
	// A transaction can begin only after the markers of the previous one are written.
	for _, producer := range []*kgo.Client{short, long} {
		require.NoError(t, producer.BeginTransaction())
		w.send(producer, 1, false)()
		require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))
	}
}

// end is the offset after the last record.
func (w *written) end() int64 {
	if len(w.records) == 0 {
		return 0
	}
	return w.records[len(w.records)-1].offset + 1
}

// from returns the records that a consumer gets from an offset on.
func (w *written) from(offset int64, committed bool) []record {
	return slices.DeleteFunc(slices.Clone(w.records), func(r record) bool { return r.offset < offset || committed && r.aborted })
}

// consumer returns a franz-go consumer that fails instead of resetting its offset.
func (w *written) consumer(at kgo.Offset, options ...kgo.Opt) *kgo.Client {
	return w.c.client(append([]kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.topic: {0: at}}), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxWait(500 * time.Millisecond),
	}, options...)...)
}

// expect requires that the consumer's next records are the given ones, and closes it.
func (w *written) expect(consumer *kgo.Client, want []record) {
	w.c.t.Helper()
	defer consumer.Close()
	ctx := lane.Patience(w.c.t)
	for len(want) > 0 {
		fetches := consumer.PollRecords(ctx, len(want))
		fetches.EachError(func(_ string, _ int32, err error) {
			// A restarted broker knows no topic id until it has a controller. franz-go retries, and
			// reports the sixth such response.
			if !errors.Is(err, kerr.UnknownTopicID) {
				require.NoError(w.c.t, err, "reading offset %d of %s", want[0].offset, w.topic)
			}
		})
		for _, r := range fetches.Records() {
			got := record{r.Offset, r.Timestamp.UnixMilli(), string(r.Value), want[0].aborted}
			require.Equal(w.c.t, want[0], got, "a record of %s", w.topic)
			want = want[1:]
		}
	}
}

// verify reads all records from an offset on, and then only the committed ones if any were aborted.
func (w *written) verify(offset int64) {
	w.c.t.Helper()
	all, committed := w.from(offset, false), w.from(offset, true)
	w.expect(w.consumer(kgo.NewOffset().At(offset)), all)
	if len(committed) < len(all) {
		w.expect(w.consumer(kgo.NewOffset().At(offset), kgo.FetchIsolationLevel(kgo.ReadCommitted())), committed)
	}
}

// verifyTimes looks up some records by their timestamps.
func (w *written) verifyTimes() {
	w.c.t.Helper()
	for i := 0; i < len(w.records); i += 1 + len(w.records)/12 {
		r := w.records[i]
		require.Equal(w.c.t, r.offset, w.c.offset(w.topic, r.timestamp-1), "the first offset of %s from %d ms on", w.topic, r.timestamp-1)
	}
}
