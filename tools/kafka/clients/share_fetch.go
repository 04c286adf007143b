package clients

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/kafka/cli"
)

const (
	recordLimit               = 1 // the acquire mode that never exceeds MaxRecords
	ackGap      kgo.AckStatus = 0 // for offsets without a record, such as transaction markers
)

// shareFetches is the state of a member's fetches. They go to the leaders in turn, and each follows
// the acknowledgement of the previous one's records.
type shareFetches struct {
	routed    *kmsg.ShareGroupHeartbeatResponseAssignment // what sessions covers
	refreshAt time.Time
	topicID   [16]byte
	sessions  []*shareSession
	turn      int
	empty     int // consecutive fetches without records

	last      *shareSession // which records and acks belong to
	records   []acquiredRecord
	acks      map[int32][]ackRange
	ackFailed bool

	// With a record limit, many responses have the same large batch of a partition.
	decoded      map[int32]decodedBatches
	decodedBytes int
}

type ackRange = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

type acquiredRecord struct {
	*kgo.Record
	deliveries int16
}

type shareSession struct {
	leader, epoch int32
	partitions    []int32
}

type decodedBatches struct {
	encoded []byte
	records []*kgo.Record
	end     int64
	bytes   int // about the memory that they take
}

const maxDecodedBytes = 64 << 20

// advance returns the epoch for a request. The largest is followed by 1.
func (s *shareSession) advance() (epoch int32) {
	epoch, s.epoch = s.epoch, max(s.epoch+1, 1)
	return epoch
}

// next waits for a record, and acquires at most wanted. Both limits are off if negative. It returns
// all acquired records before it obeys a signal.
func (m *shareMember) next(wanted, timeoutMs int64) (r acquiredRecord, err error) {
	if len(m.records) == 0 {
		err = m.await(wanted, timeoutMs)
	}
	if len(m.records) == 0 {
		return r, err
	}
	if err != nil { // of another partition
		m.stop(err)
	}
	r, m.records = m.records[0], m.records[1:]
	return r, nil
}

func (m *shareMember) await(wanted, timeoutMs int64) (err error) {
	m.sendAcks(false)
	ctx := m.ctx
	if timeoutMs >= 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(timeoutMs)*time.Millisecond)
		defer cancel()
	}
	for ctx.Err() == nil {
		if err = m.route(ctx); err == nil && len(m.sessions) > 0 {
			err = m.fetch(wanted)
		}
		if err != nil {
			m.refreshAt = time.Time{}
		}
		if fatal(err) != nil || len(m.records) > 0 {
			return fatal(err)
		}
		if m.sendAcks(false); err != nil || len(m.sessions) == 0 {
			wait.For(ctx, shareBackoff)
		}
	}
	return context.Cause(ctx)
}

// route finds the leaders of the assigned partitions. It keeps the sessions that are unchanged.
func (m *shareMember) route(ctx context.Context) error {
	assigned := m.assignment.Load()
	if assigned == m.routed && time.Now().Before(m.refreshAt) {
		return nil
	}
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &m.topic}}, AllowAutoTopicCreation: m.autoCreate}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil || len(resp.Topics) == 0 {
		return err
	}
	topic, led := resp.Topics[0], map[int32][]int32{}
	for _, t := range cmp.Or(assigned, &kmsg.ShareGroupHeartbeatResponseAssignment{}).TopicPartitions {
		for _, p := range topic.Partitions {
			if t.TopicID == topic.TopicID && p.Leader >= 0 && slices.Contains(t.Partitions, p.Partition) {
				led[p.Leader] = append(led[p.Leader], p.Partition)
			}
		}
	}
	var sessions []*shareSession
	for _, leader := range slices.Sorted(maps.Keys(led)) {
		s := &shareSession{leader: leader, partitions: slices.Sorted(slices.Values(led[leader]))}
		for _, old := range m.sessions {
			if old.leader == leader && m.topicID == topic.TopicID && slices.Equal(old.partitions, s.partitions) {
				s = old
			}
		}
		sessions = append(sessions, s)
	}
	m.routed, m.refreshAt, m.topicID, m.sessions = assigned, time.Now().Add(5*time.Second), topic.TopicID, sessions
	return fatal(cli.CheckResponse(topic.ErrorCode, nil))
}

// fetch cannot be interrupted, since the leader may already have acquired records.
func (m *shareMember) fetch(wanted int64) error {
	m.turn = (m.turn + 1) % len(m.sessions)
	s, req := m.sessions[m.turn], m.request
	if wanted > 0 {
		req.ShareAcquireMode, req.MaxRecords = recordLimit, int32(min(wanted, int64(req.MaxRecords)))
	}
	req.MaxWaitMillis /= int32(len(m.sessions))
	if m.empty++; m.empty < len(m.sessions) { // another leader may have records
		req.MaxWaitMillis = min(req.MaxWaitMillis, 5)
	}
	req.ShareSessionEpoch, req.BatchSize, req.Topics = s.advance(), req.MaxRecords, []kmsg.ShareFetchRequestTopic{{TopicID: m.topicID}}
	for _, p := range s.partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	resp, err := req.RequestWith(context.Background(), m.client.Broker(int(s.leader)))
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		s.epoch = 0
		return err
	}
	m.last, m.acks = s, map[int32][]ackRange{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(fatal(err), cli.CheckResponse(p.ErrorCode, p.ErrorMessage), err)
			m.take(p, m.decode(p))
		}
	}
	return err
}

// decode keeps its result for the partition's next response, if there is memory for it.
func (m *shareMember) decode(p kmsg.ShareFetchResponseTopicPartition) decodedBatches {
	previous := m.decoded[p.Partition]
	if bytes.Equal(p.Records, previous.encoded) {
		return previous
	}
	m.decodedBytes -= previous.bytes
	delete(m.decoded, p.Partition)
	encoded := bytes.Clone(p.Records) // or the records would keep the whole response in memory
	read, end := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: m.topic, Partition: p.Partition},
		&kmsg.FetchResponseTopicPartition{Partition: p.Partition, RecordBatches: encoded}, kgo.DefaultDecompressor(), nil)
	if read.Err != nil {
		m.stop(fmt.Errorf("cannot decode the records of %s-%d: %w", m.topic, p.Partition, read.Err))
		end = 0 // what follows the decoded records is no gap
	}
	batches := decodedBatches{encoded: encoded, records: read.Records, end: end, bytes: len(p.Records)}
	for _, r := range read.Records {
		const overhead = 200
		batches.bytes += overhead + len(r.Key) + len(r.Value)
	}
	if m.decodedBytes+batches.bytes <= maxDecodedBytes {
		m.decoded[p.Partition] = batches
		m.decodedBytes += batches.bytes
	}
	return batches
}

// take keeps the acquired records of a response, which has whole batches.
func (m *shareMember) take(p kmsg.ShareFetchResponseTopicPartition, batches decodedBatches) {
	for _, a := range p.AcquiredRecords {
		next := a.FirstOffset
		for _, r := range batches.records {
			if r.Offset >= next && r.Offset <= a.LastOffset {
				m.ack(p.Partition, next, r.Offset-1, ackGap)
				m.records, next, m.empty = append(m.records, acquiredRecord{r, a.DeliveryCount}), r.Offset+1, 0
			}
		}
		m.ack(p.Partition, next, min(a.LastOffset, batches.end-1), ackGap)
	}
}

// ack notes an acknowledgement for sendAcks.
func (m *shareMember) ack(partition int32, first, last int64, status kgo.AckStatus) {
	acks := m.acks[partition]
	switch n := len(acks) - 1; {
	case first > last:
	case n >= 0 && acks[n].LastOffset == first-1 && acks[n].AcknowledgeTypes[0] == int8(status):
		acks[n].LastOffset = last
	default:
		m.acks[partition] = append(acks, ackRange{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{int8(status)}})
	}
}

// sendAcks reports a failure, after which the leader delivers the records again. With final it
// closes the session, which releases the other records.
func (m *shareMember) sendAcks(final bool) {
	if len(m.acks) == 0 {
		return
	}
	topic := kmsg.ShareAcknowledgeRequestTopic{TopicID: m.topicID}
	for p, acks := range m.acks {
		slices.SortFunc(acks, func(a, b ackRange) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
		topic.Partitions = append(topic.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p, AcknowledgementBatches: acks})
	}
	clear(m.acks)
	req := kmsg.ShareAcknowledgeRequest{GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.last.advance(), Topics: []kmsg.ShareAcknowledgeRequestTopic{topic}}
	if final {
		req.ShareSessionEpoch = -1
	}
	resp, err := req.RequestWith(context.Background(), m.client.Broker(int(m.last.leader)))
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, resp.ErrorMessage)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, cli.CheckResponse(p.ErrorCode, p.ErrorMessage))
			}
		}
	}
	if err != nil {
		m.ackFailed = true
		logError(m.cmd, "Acknowledgement failed, so printed records may be delivered again", err)
	}
}
