package partial

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/peer"
	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

const (
	metadataInterval = 250 * time.Millisecond
	writeInterval    = 100 * time.Millisecond // the pause after an acknowledgement or an error
	requestTimeout   = 30 * time.Second       // the default of Java's producer
	// firstWriterProducerNumber is the producer number in the history.Name of the records that a
	// writer sends to partition 0. It is higher than the producer numbers that history.Load uses.
	firstWriterProducerNumber = 1000
)

// writer is an idempotent acks=all producer. It polls every broker for metadata, trusts the highest
// leader epoch, and cancels a request in flight when the leader changes. So gaps in its
// acknowledgements measure the cluster's recovery, not a client's timeouts.
type writer struct {
	testCluster *testCluster
	topic       string
	stop        func()

	mu         sync.Mutex
	partitions []writtenPartition
	acks       []history.Ack
	failures   []error // the errors of Produce requests, all of which were retried
}

type writtenPartition struct {
	leader, epoch int32
	abandon       context.CancelFunc // cancels the requests to that leader
	acked         []time.Time
	lastOffset    int64
}

func startWriter(t *testing.T, s *testCluster, topic string, partitions int) *writer {
	t.Helper()
	var producer *kmsg.InitProducerIDResponse
	cluster.Eventually(t, waitTimeout, func() bool {
		resp, err := s.nodes[0].request(kmsg.NewPtrInitProducerIDRequest())
		producer, _ = resp.(*kmsg.InitProducerIDResponse)
		return err == nil && producer.ErrorCode == 0
	}, "a producer id is granted")
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w := &writer{testCluster: s, topic: topic, stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(func() {
		if w.stop(); t.Failed() {
			t.Logf("the writer's leaders: %v; its last errors: %v", w.leaders(), w.failures[max(0, len(w.failures)-3):])
		}
	})
	w.partitions = slices.Repeat([]writtenPartition{{leader: -1, epoch: -1, abandon: func() {}}}, partitions)
	for _, n := range s.nodes {
		running.Go(func() { w.followMetadata(ctx, n) })
	}
	for p := range partitions {
		running.Go(func() { w.write(ctx, p, producer) })
	}
	cluster.Eventually(t, waitTimeout, w.ackedMore(10), "the first writes are acknowledged")
	return w
}

func connect(n *node, timeout time.Duration) *peer.Line {
	quiet := logrus.New()
	quiet.SetLevel(logrus.PanicLevel)
	return peer.NewLine(peer.Config{Addr: n.Addr, ClientID: "writer", Timeout: timeout, BackoffMax: writeInterval, Log: logrus.NewEntry(quiet)})
}

func (w *writer) followMetadata(ctx context.Context, n *node) {
	conn := connect(n, 2*time.Second)
	defer conn.Close()
	for sleep(ctx, metadataInterval) {
		resp, err := conn.Do(ctx, &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &w.topic}}})
		if err != nil {
			continue
		}
		w.mu.Lock()
		for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
			for _, told := range topic.Partitions {
				if p := &w.partitions[told.Partition]; told.Leader >= 0 && told.LeaderEpoch > p.epoch {
					if told.Leader != p.leader {
						p.abandon()
					}
					p.leader, p.epoch = told.Leader, told.LeaderEpoch
				}
			}
		}
		w.mu.Unlock()
	}
}

// write sends one record at a time to a partition, each until it is acknowledged.
func (w *writer) write(ctx context.Context, partition int, producer *kmsg.InitProducerIDResponse) {
	p, sequence := &w.partitions[partition], int32(0)
	for sleep(ctx, time.Millisecond) {
		term, abandon := context.WithCancel(ctx)
		w.mu.Lock()
		leader := p.leader
		p.abandon = abandon
		w.mu.Unlock()
		if leader < 0 {
			<-term.Done()
			continue
		}
		conn := connect(w.testCluster.nodes[leader-1], requestTimeout)
		for ok := true; ok; ok = sleep(term, writeInterval) {
			name := history.Name{Producer: uint32(firstWriterProducerNumber + partition), Number: uint64(sequence) + 1}
			offset, err := w.sendBatch(term, conn, int32(partition), batchOf(producer, sequence, name.AppendTo(nil)))
			w.mu.Lock()
			if err == nil {
				sequence++
				p.acked, p.lastOffset = append(p.acked, time.Now()), offset
				w.acks = append(w.acks, history.Ack{Name: name, Partition: int32(partition), Offset: offset})
			} else if ctx.Err() == nil {
				w.failures = append(w.failures, fmt.Errorf("partition %d at broker %d: %w", partition, leader, err))
			}
			w.mu.Unlock()
		}
		_ = conn.Close()
	}
}

func (w *writer) sendBatch(ctx context.Context, conn *peer.Line, partition int32, batch []byte) (offset int64, err error) {
	resp, err := conn.Do(ctx, &kmsg.ProduceRequest{
		Version: 8, Acks: -1, TimeoutMillis: int32(requestTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: w.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}},
	})
	if err != nil {
		return 0, err
	}
	result := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
}

func batchOf(producer *kmsg.InitProducerIDResponse, sequence int32, value []byte) []byte {
	record := kmsg.Record{Value: value}
	// The length does not include the one byte of the length field.
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	batch := (&kmsg.RecordBatch{
		Magic: 2, PartitionLeaderEpoch: -1, FirstTimestamp: now, MaxTimestamp: now, NumRecords: 1, Records: record.AppendTo(nil),
		ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, FirstSequence: sequence,
	}).AppendTo(nil)
	// The batch's length and its CRC each cover the bytes that follow their field.
	const lengthAt, crcAt = 8, 17
	binary.BigEndian.PutUint32(batch[lengthAt:], uint32(len(batch)-lengthAt-4))
	binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

// perPartition calls value for each of the writer's partitions and returns the results.
func perPartition[T any](w *writer, value func(writtenPartition) T) (values []T) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.partitions {
		values = append(values, value(p))
	}
	return values
}

func (w *writer) leaders() []int {
	return perPartition(w, func(p writtenPartition) int { return int(p.leader) })
}

// ackedMore returns a function that reports whether each partition has had n more acknowledgements
// since ackedMore was called.
func (w *writer) ackedMore(n int) func() bool {
	count := func(p writtenPartition) int { return len(p.acked) }
	before := perPartition(w, count)
	return func() bool {
		return slices.EqualFunc(before, perPartition(w, count), func(then, now int) bool { return now >= then+n })
	}
}

// longestGap is the longest time for which a partition had no acknowledgement, among the gaps that
// end after a given time or are still open.
func (w *writer) longestGap(after time.Time) time.Duration {
	return slices.Max(perPartition(w, func(p writtenPartition) (longest time.Duration) {
		end := time.Now()
		for i := len(p.acked) - 1; i >= 0 && end.After(after); i-- {
			longest, end = max(longest, end.Sub(p.acked[i])), p.acked[i]
		}
		return longest
	})).Round(10 * time.Millisecond)
}

func (w *writer) failed() []error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.failures)
}

// finish stops the writer and returns what is lost, doubled or reordered in its topic. others are
// the acknowledgements of other producers, which must have ended.
func (w *writer) finish(t *testing.T, others ...history.Ack) []string {
	t.Helper()
	w.stop()
	return history.Judge(append(others, w.acks...), history.ReadAll(t, w.testCluster.Seeds(), w.topic), history.Promise{Idempotent: true})
}
