package tiering

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/record"
)

// errUnknown is the error for a partition whose metadata this broker has not yet read.
var errUnknown = fmt.Errorf("the broker has not yet caught up with %s", tier.MetadataTopic)

// topicLookup is the operation that finds or creates the metadata topic.
var topicLookup operation

// shard is what this broker has read of one partition of the metadata topic. It is read on demand:
// before each round of a task and after each write.
type shard struct {
	index   int32
	topicID topicref.TopicID

	turn     chan struct{} // holds a token while a goroutine reads the topic; guards the next fields
	syncedAt time.Time     // when the last successful read began
	next     int64
	lastCRC  uint32 // of the batch that ends at next; 0 before the first one
	epoch    int32  // the leader epoch in which that batch was last seen
	notLocal bool   // the leader lacked the first offset when this broker last began to read
	start    int64  // the log start offset at that time
	saved    int64  // next in the last snapshot
	restored bool   // the snapshot has been tried

	mu         sync.RWMutex
	known      bool
	partitions map[tier.Partition]*tier.Segments
}

func (s *shard) name() tier.Partition {
	return tier.Partition{Topic: tier.MetadataTopic, Index: s.index}
}

// failed adds the partition to the error of a request, and the remedy if an ACL is missing.
func (s *shard) failed(action string, err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("%s %s: the brokers' principal needs ACLs that allow Read and Write on the topic: %w", action, s.name(), err)
	}
	return fmt.Errorf("%s %s: %w", action, s.name(), err)
}

// shardOf returns the shard with the records of a partition, or nil without a metadata topic.
func (m *Manager) shardOf(p tier.Partition) *shard {
	t := m.cfg.Cluster.Load().Topic(tier.MetadataTopic)
	m.mu.Lock()
	defer m.mu.Unlock()
	if t == nil || len(m.mu.shards) == 0 || m.mu.shards[0].topicID != t.ID {
		return nil
	}
	return m.mu.shards[p.MetadataPartition(int32(len(m.mu.shards)))]
}

// openTopic returns the shards of the metadata topic. The partition count comes from ZooKeeper,
// because the cluster's metadata may list only some partitions of a new topic.
func (m *Manager) openTopic(ctx context.Context, create bool) ([]*shard, error) {
	m.opening.Lock()
	defer m.opening.Unlock()
	t := m.cfg.Cluster.Load().Topic(tier.MetadataTopic)
	m.mu.Lock()
	shards := m.mu.shards
	m.mu.Unlock()
	if t != nil && len(shards) > 0 && shards[0].topicID == t.ID {
		return shards, nil
	}
	if t == nil && !create {
		return nil, nil
	}
	znode, err := m.cfg.LookupTopic(ctx, tier.MetadataTopic)
	if err == nil && znode.Partitions == 0 && create {
		if err = m.cfg.CreateTopic(ctx); err == nil {
			znode, err = m.cfg.LookupTopic(ctx, tier.MetadataTopic)
		}
	}
	if err != nil {
		return nil, err
	}
	if len(shards) == 0 || shards[0].topicID != znode.ID {
		shards = make([]*shard, znode.Partitions)
		for i := range shards {
			shards[i] = &shard{index: int32(i), topicID: znode.ID, turn: make(chan struct{}, 1)}
		}
		m.mu.Lock()
		m.mu.shards = shards
		m.mu.Unlock()
	}
	return shards, nil
}

// view calls f with the remote segments of a partition, which f must not keep.
func (m *Manager) view(p tier.Partition, f func(*tier.Segments)) error {
	return m.shardOf(p).view(p, f)
}

func (s *shard) view(p tier.Partition, f func(*tier.Segments)) error {
	if s == nil {
		return errUnknown
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.known {
		return errUnknown
	}
	segments := s.partitions[p]
	if segments == nil {
		segments = &tier.Segments{}
	}
	f(segments)
	return nil
}

// catchUp reads all records of a partition that were committed before the call.
func (m *Manager) catchUp(ctx context.Context, p tier.Partition) error {
	s := m.shardOf(p)
	if s == nil {
		if _, err := m.openTopic(ctx, true); err != nil {
			return m.metadataHealth.note(ctx, topicLookup, err)
		}
		s = m.shardOf(p)
		if s == nil {
			return m.metadataHealth.note(ctx, topicLookup, errUnknown)
		}
	}
	_ = m.metadataHealth.note(ctx, topicLookup, nil)
	return m.read(ctx, s)
}

func (m *Manager) read(ctx context.Context, s *shard) error {
	wanted := time.Now()
	if err := acquire(ctx, s.turn); err != nil {
		return err
	}
	defer func() { <-s.turn }()
	if s.syncedAt.After(wanted) {
		return nil
	}
	began := time.Now()
	err := m.readToEnd(ctx, s)
	if err == nil {
		s.syncedAt = began
	} else {
		err = s.failed("reading", err)
	}
	return m.metadataHealth.note(ctx, operation{partition: s.name()}, err)
}

// errDiverged means that the metadata topic no longer has records that this broker has read.
var errDiverged = errors.New("the partition has lost records and is read again from its start")

func (m *Manager) readToEnd(ctx context.Context, s *shard) error {
	leader, err := m.leaderOf(s)
	if err != nil {
		return err
	}
	end, err := m.listOffset(ctx, leader, wire.LatestTimestamp)
	if err == nil && s.partitions == nil {
		err = m.begin(ctx, s, leader)
	}
	for err == nil && (s.next != end || s.epoch != leader.LeaderEpoch) {
		if end < s.next {
			err = errDiverged
		} else if err = m.fetch(ctx, s, leader); err == nil {
			end = max(end, s.next)
		}
	}
	switch {
	case errors.Is(err, errDiverged) || errors.Is(err, kerr.OffsetOutOfRange):
		s.notLocal = s.lastCRC == 0
		s.update(func() { s.known, s.partitions = false, nil })
		return errDiverged
	case err == nil && !s.known:
		s.update(func() { s.known = true })
	}
	return err
}

// begin prepares a shard that has no state for its first fetch.
func (m *Manager) begin(ctx context.Context, s *shard, leader *metadata.Partition) error {
	start, err := m.listOffset(ctx, leader, wire.EarliestTimestamp)
	if err != nil {
		return err
	}
	if s.start = start; m.restore(s) {
		return nil
	}
	s.update(func() { s.partitions = map[tier.Partition]*tier.Segments{} })
	s.next, s.saved, s.epoch, s.lastCRC = 0, 0, leader.LeaderEpoch, 0
	if start > 0 || s.notLocal {
		if err := m.readUploaded(ctx, s); err != nil {
			s.update(func() { s.partitions = nil })
			return err
		}
	}
	if s.next < start {
		s.next, s.lastCRC = start, 0
	}
	return nil
}

func (s *shard) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (m *Manager) leaderOf(s *shard) (*metadata.Partition, error) {
	if p := m.cfg.Cluster.Load().Partition(tier.MetadataTopic, s.index); p != nil && p.Leader >= 0 {
		return p, nil
	}
	return nil, kerr.LeaderNotAvailable
}

// errMalformed is the error for a response that does not describe exactly the requested partition.
var errMalformed = errors.New("the response lacks the partition")

func (m *Manager) listOffset(ctx context.Context, leader *metadata.Partition, timestamp int64) (int64, error) {
	req := wire.NewListOffsets(wire.ConsumerReplicaID, timestamp, wire.NewTarget(tier.MetadataTopic, leader.ID, leader.LeaderEpoch))
	resp, err := m.cfg.Read(ctx, leader.Leader, req, 5)
	if err != nil {
		return 0, err
	}
	p := wire.OnlyOffset(resp)
	if p == nil {
		return 0, errMalformed
	}
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// fetch applies the next records. After a leader change it reads the last known batch again, to
// notice an unclean election.
func (m *Manager) fetch(ctx context.Context, s *shard, leader *metadata.Partition) error {
	recheck := s.epoch != leader.LeaderEpoch
	if recheck && s.lastCRC == 0 {
		s.epoch = leader.LeaderEpoch
		return nil
	}
	offset := s.next
	if recheck {
		offset--
	}
	target := wire.NewTarget(tier.MetadataTopic, s.index, leader.LeaderEpoch)
	req := wire.NewFetch(wire.ConsumerReplicaID, target, s.topicID, offset, 1<<20)
	resp, err := m.cfg.Read(ctx, leader.Leader, req, 10) // Later versions may redirect to a follower.
	if err != nil {
		return err
	}
	fetched := wire.OnlyFetched(resp)
	if fetched == nil {
		return errMalformed
	}
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return err
	}
	for data, first := fetched.RecordBatches, true; ; first = false {
		var batch record.Batch
		batch, data, err = record.Next(data)
		if !first && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
			return nil
		} else if err != nil {
			return fmt.Errorf("at offset %d: %w", s.next, err)
		}
		if err := batch.CheckCRC(); err != nil {
			return err
		}
		if first && recheck {
			if batch.NextOffset() != s.next || batch.CRC() != s.lastCRC {
				return errDiverged
			}
			s.epoch = leader.LeaderEpoch
		} else if err := m.apply(s, batch); err != nil {
			return err
		}
	}
}

func (m *Manager) apply(s *shard, batch record.Batch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r, err := range batch.Records(record.Limits{}) {
		if err != nil {
			return err
		}
		if batch.IsControl() || r.Offset < s.next {
			continue
		}
		decoded, err := tier.Decode(r.Value)
		if err != nil {
			m.cfg.Log.WithError(err).Errorf("Skipping the record at offset %d of %s-%d", r.Offset, tier.MetadataTopic, s.index)
			continue
		}
		if s.partitions[decoded.Partition] == nil {
			s.partitions[decoded.Partition] = &tier.Segments{}
		}
		s.partitions[decoded.Partition].Apply(decoded)
	}
	s.next, s.lastCRC = batch.NextOffset(), batch.CRC()
	return nil
}

// write appends a record to the metadata topic and reads it back. After an error, the record may or
// may not have been written. work is the step that stands for the job in the health report.
func (m *Manager) write(ctx context.Context, r tier.Record, work tier.Step) error {
	s := m.shardOf(r.Partition)
	if s == nil {
		return errUnknown
	}
	err := m.produce(ctx, s, r)
	if err != nil {
		err = s.failed("writing to", err)
	}
	if m.metadataHealth.note(ctx, operation{r.Partition, work}, err) != nil {
		return err
	}
	return m.read(ctx, s)
}

func (m *Manager) produce(ctx context.Context, s *shard, r tier.Record) error {
	leader, err := m.leaderOf(s)
	if err != nil {
		return err
	}
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(r.Segment.Time, nil, r.Encode())
	batch, err := builder.Build()
	if err != nil {
		return err
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 15000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: tier.MetadataTopic,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: s.index, Records: batch}}}}
	resp, err := m.cfg.Write(ctx, leader.Leader, req, 8)
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return errMalformed
	}
	return kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
}
