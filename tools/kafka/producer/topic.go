package producer

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

// common is the state that all topics of a producer share.
type common struct {
	config        *Config
	identity      *record.Producer // nil until a broker has assigned it
	oldBrokers    bool             // from before Kafka 0.11
	staleMetadata bool

	// What the callbacks have not been told yet.
	finished []outcome
	retrying []retryNotice
}

// outcome is the final result of records that follow each other.
type outcome struct {
	records []pending
	offset  int64 // of the first record; negative if unknown
	err     error
}

type retryNotice struct {
	topic     string
	partition int32
	err       error
}

func (c *common) fail(records []pending, err error) {
	if len(records) > 0 {
		c.finished = append(c.finished, outcome{records, -1, err})
	}
}

// topic assigns records to partitions, and decides how large their batches are.
type topic struct {
	*common
	name    string
	topicID [16]byte
	chooser kgo.TopicPartitioner

	// partitions never shrinks. Only the first count of them exist, after the topic was created again.
	partitions []*partition
	count      int
	available  []*partition // those with a leader
	unassigned []pending    // until the partitions are known
	backlogs   backlogs

	lookupErr error // of the last lookup
	missing   int   // lookups in a row that have not found the topic

	oldFormat  bool    // its message format rules out idempotence
	batchLimit int     // before compression
	accepted   int     // the limit that refusals have shown
	ratio      float64 // of compressed to uncompressed bytes
}

func newTopic(c *common, name string) *topic {
	return &topic{common: c, name: name, chooser: c.config.Partitioner.ForTopic(name),
		batchLimit: c.config.BatchBytes, accepted: LargestRequest, ratio: 1}
}

func (t *topic) idempotent() bool {
	return t.config.Idempotence != NotIdempotent && !t.oldFormat
}

func (t *topic) lowerBatchLimit(bytes int) {
	t.accepted = min(t.accepted, bytes)
	t.batchLimit = min(t.batchLimit, t.accepted)
}

// onCompressed lets batch.size count compressed bytes, as in Kafka. The estimate improves slowly, since
// the next records may compress less.
func (t *topic) onCompressed(before, after int) {
	const step, margin = 0.005, 1.05
	t.ratio = min(max(t.ratio-step, margin*float64(after)/float64(before)), 1)
	expanded := int(min(float64(t.config.BatchBytes)/t.ratio, LargeBatch))
	t.batchLimit = min(max(t.config.BatchBytes, expanded), t.accepted)
}

// assign queues a record, and reports whether there is anything new to do.
func (t *topic) assign(r pending) bool {
	if t.count == 0 {
		t.unassigned = append(t.unassigned, r)
		return len(t.unassigned) == 1
	}
	choices := t.available
	if len(choices) == 0 || t.chooser.RequiresConsistency(r.record) {
		choices = t.partitions[:t.count]
	}
	var chosen int
	if adaptive, ok := t.chooser.(kgo.TopicBackupPartitioner); ok {
		t.backlogs = backlogs{partitions: choices}
		chosen = adaptive.PartitionByBackup(r.record, len(choices), &t.backlogs)
	} else {
		chosen = t.chooser.Partition(r.record, len(choices))
	}
	if chosen < 0 || chosen >= len(choices) {
		t.fail([]pending{r}, fmt.Errorf("partition %s-%d does not exist", t.name, chosen))
		return true
	}
	return choices[chosen].add(r)
}

// backlogs implements kgo.TopicBackupIter.
type backlogs struct {
	partitions []*partition
	next       int
}

func (b *backlogs) Rem() int { return len(b.partitions) - b.next }

func (b *backlogs) Next() (int, int64) {
	p := b.partitions[b.next]
	b.next++
	return b.next - 1, int64(len(p.again) + len(p.queue))
}

// onMetadata takes the topic's part of a Metadata response.
func (t *topic) onMetadata(m *kmsg.MetadataResponseTopic) {
	const lookupsUntilMissing = 5 // a broker may not have heard of a new topic yet
	t.lookupErr = kerr.ErrorForCode(m.ErrorCode)
	t.missing++
	if m.ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.missing = 0
	}
	if !isRetriable(t.lookupErr) || t.missing >= lookupsUntilMissing && !t.config.CreateTopics {
		t.failAll(t.lookupErr)
	}
	if t.lookupErr != nil || len(m.Partitions) == 0 {
		return
	}
	// For the same topic, fewer partitions are the view of a broker that lags behind.
	sameTopic := m.TopicID == t.topicID
	if !sameTopic || m.TopicID == [16]byte{} || len(m.Partitions) > t.count {
		t.topicID, t.count = m.TopicID, len(m.Partitions)
	}
	for len(t.partitions) < t.count {
		t.partitions = append(t.partitions, &partition{topic: t, id: int32(len(t.partitions)), leader: -1})
	}
	for _, described := range m.Partitions {
		if id := int(described.Partition); id >= 0 && id < t.count {
			t.partitions[id].leader = described.Leader
		}
	}
	for _, p := range t.partitions {
		p.confirmed = p.confirmed && sameTopic
	}
	for _, gone := range t.partitions[t.count:] {
		gone.leader = -1
		if gone.inFlight == 0 {
			t.unassigned = append(t.unassigned, gone.takeAll()...)
		}
	}
	t.available = slices.DeleteFunc(slices.Clone(t.partitions), func(p *partition) bool { return p.leader < 0 })
	waiting := t.unassigned
	t.unassigned = nil
	for _, r := range waiting {
		t.assign(r)
	}
}

// failAll fails the records that are not in flight.
func (t *topic) failAll(err error) {
	t.fail(t.unassigned, err)
	t.unassigned = nil
	for _, p := range t.partitions {
		p.failUntil(never, err)
	}
}

// expire fails the records whose delivery timeout has passed, and returns when the next one's does.
// cause is the producer's last error that concerns no single topic.
func (t *topic) expire(now time.Duration, cause error) time.Duration {
	timeout := t.config.DeliveryTimeout
	if timeout == 0 {
		return never
	}
	if t.lookupErr != nil {
		cause = t.lookupErr
	}
	oldest := never
	if n := producedUntil(t.unassigned, now-timeout); n > 0 {
		t.fail(t.unassigned[:n], expiredError(t.name, timeout, cause))
		t.unassigned = t.unassigned[n:]
	}
	if len(t.unassigned) > 0 {
		oldest = t.unassigned[0].at
	}
	for _, p := range t.partitions {
		if p.oldest() <= now-timeout {
			p.failUntil(now-timeout, expiredError(p.String(), timeout, p.obstacle(cause)))
		}
		oldest = min(oldest, p.oldest())
	}
	if oldest == never {
		return never
	}
	return oldest + timeout
}
