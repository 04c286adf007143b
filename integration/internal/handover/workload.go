package handover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
)

// lostKey is written once, to a segment in the middle of the log.
const lostKey = "kept-023"

// workload writes records, and is the model of what the topics must have.
type workload struct {
	test      *testing.T
	seeds     []string
	producer  *kgo.Client
	step      int
	committed map[string][]*kgo.Record
}

func newWorkload(t *testing.T, seeds []string) *workload {
	w := &workload{test: t, seeds: seeds, committed: map[string][]*kgo.Record{}}
	w.producer = w.newClient()
	return w
}

func (w *workload) newClient(opts ...kgo.Opt) *kgo.Client {
	const pace = 20 * time.Millisecond
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(w.seeds...), kgo.MetadataMinAge(pace), kgo.UnknownTopicRetries(-1),
		kgo.AlwaysRetryEOF(), kgo.RequestRetries(1<<20), kgo.RetryTimeout(patience), kgo.RetryBackoffFn(func(int) time.Duration { return pace }),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	require.NoError(w.test, err)
	w.test.Cleanup(client.Close)
	return client
}

// newRecord returns a record of which about seven fill a segment.
func newRecord(topic, key string, n int) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: fmt.Appendf(nil, "%0200d", n)}
}

type outcome int

const (
	value outcome = iota
	tombstone
	aborted
)

// write sends one batch with a key to each topic.
func (w *workload) write(client *kgo.Client, topics []string, key string, o outcome) {
	var records []*kgo.Record
	for _, topic := range topics {
		r := newRecord(topic, key, w.step)
		if o == tombstone {
			r.Value = nil
		}
		if records = append(records, r); o != aborted {
			w.committed[topic] = append(w.committed[topic], r)
		}
	}
	cluster.Produce(w.test, client, records...)
}

// writeValues alternates new keys with overwritten ones, so that compaction leaves records in each
// segment, and a gap after some.
func (w *workload) writeValues(topics []string, steps int) {
	for range steps {
		w.step++
		w.write(w.producer, topics, fmt.Sprintf("kept-%03d", w.step), value)
		w.write(w.producer, topics, fmt.Sprint("changing-", w.step%3), value)
	}
}

// writeRound also has tombstones and transactions. All replicas must be up, because the others may
// remove those before a stopped one has fetched them.
func (w *workload) writeRound(topics []string) {
	transactional := w.newClient(kgo.TransactionalID("handover"), kgo.TransactionTimeout(patience))
	for _, o := range []outcome{value, aborted} {
		w.writeValues(topics, 10)
		require.NoError(w.test, transactional.BeginTransaction())
		w.write(transactional, topics, fmt.Sprintf("kept-%03d", w.step-1), o)
		w.write(transactional, topics, "changing-0", o)
		require.NoError(w.test, transactional.EndTransaction(lane.Patience(w.test), o == value))
		w.write(w.producer, topics, fmt.Sprintf("kept-%03d", w.step/2), tombstone)
	}
	w.writeValues(topics, 10)
}

func (w *workload) lastOffset(topic string) int64 {
	return w.committed[topic][len(w.committed[topic])-1].Offset
}

// verify compares what a read_committed consumer gets with the model: each record of a plain topic,
// and the last value of each key of a compacted one.
func (w *workload) verify(topic string, mayBeShortened bool) {
	start := history.Offsets(w.test, kadm.NewClient(w.producer).ListStartOffsets, topic)[topic][0].Offset
	require.True(w.test, start == 0 || mayBeShortened && start < w.lastOffset(topic), "%s starts at offset %d", topic, start)
	apply := func(state map[string]string, r *kgo.Record) {
		switch {
		case r.Offset < start:
		case strings.HasPrefix(topic, "plain"):
			state[fmt.Sprint(r.Offset)] = string(r.Key) + "=" + strings.TrimLeft(string(r.Value), "0")
		case r.Value == nil:
			delete(state, string(r.Key))
		default:
			state[string(r.Key)] = fmt.Sprint(strings.TrimLeft(string(r.Value), "0"), " at offset ", r.Offset)
		}
	}
	want, got := map[string]string{}, map[string]string{}
	for _, r := range w.committed[topic] {
		apply(want, r)
	}
	history.ReadCommitted(w.test, w.seeds, topic, func(r *kgo.Record) { apply(got, r) })
	require.Equal(w.test, want, got, topic)
}
