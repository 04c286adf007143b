package wire

import (
	"encoding/binary"
	"slices"
	"sync"

	"barnabas/internal/host/vfs"
)

// FetchResponse is a fetch response (versions 0 to 17) whose records are pieces of files.
type FetchResponse struct {
	ThrottleMs int32 // since version 1
	ErrorCode  int16 // top-level (session) error; since version 7
	SessionID  int32 // since version 7
	Topics     []FetchTopic
	// Brokers holds the endpoints of the leaders that the partitions name; since version 16
	// (KIP-951).
	Brokers []FetchBroker
}

// FetchTopic is a topic of a FetchResponse: named up to version 12, by id since 13.
type FetchTopic struct {
	Topic      string
	TopicID    [16]byte
	Partitions []FetchPartition
}

// FetchPartition is one partition of a FetchResponse. NewFetchPartition sets the defaults of the
// optional fields.
type FetchPartition struct {
	Partition        int32
	ErrorCode        int16
	HighWatermark    int64
	LastStableOffset int64 // since version 4
	LogStartOffset   int64 // since version 5
	// Aborted is encoded as null if nil, as for a read_uncommitted consumer; since version 4.
	Aborted              []AbortedTxn
	PreferredReadReplica int32 // -1: none; since version 11
	DivergingEpoch       int32 // -1, like DivergingEndOffset, if absent; since version 12
	DivergingEndOffset   int64
	LeaderID             int32 // -1, like LeaderEpoch, if absent; since version 12
	LeaderEpoch          int32
	Records              vfs.FileRange // has Length 0 if there are no records
	FollowerExtras
}

// AbortedTxn is an aborted transaction that overlaps the records sent.
type AbortedTxn struct {
	ProducerID, FirstOffset int64
}

// FetchBroker is where a new leader can be reached.
type FetchBroker struct {
	NodeID int32
	Host   string
	Port   int32
	Rack   *string
}

// NewFetchPartition returns a partition without records, in which everything optional is absent.
func NewFetchPartition(partition int32) FetchPartition {
	return FetchPartition{
		Partition: partition, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1,
		PreferredReadReplica: -1, DivergingEpoch: -1, DivergingEndOffset: -1, LeaderID: -1, LeaderEpoch: -1,
	}
}

// EncodeFetch encodes a fetch response for h: bytes, and between them the partitions' records as
// file ranges. The ranges of resp belong to the result, whose OnSent releases them.
func EncodeFetch(h Header, resp *FetchResponse) Response {
	size, partitions := fetchSizeHint(resp)
	m := getFetchMemory()
	e := fetchEncoder{
		version: h.Version, flexible: h.Version >= fetchFlexibleVersion,
		dst: GetBuffer(size), ranges: slices.Grow(m.ranges, partitions),
	}
	e.dst = appendResponseHeader(e.dst, h, e.flexible)
	e.response(resp)
	return e.finish(m)
}

// The first Fetch version whose response has each feature.
const (
	fetchThrottleVersion         = 1
	fetchTransactionsVersion     = 4
	fetchLogStartVersion         = 5
	fetchSessionsVersion         = 7
	fetchPreferredReplicaVersion = 11
	fetchFlexibleVersion         = 12
	fetchTopicIDsVersion         = 13
	fetchEndpointsVersion        = 16
)

// fetchEncoder writes all bytes of a response into one buffer, dst, and remembers the positions in
// it at which the file ranges must be inserted.
type fetchEncoder struct {
	version  int16
	flexible bool
	dst      []byte
	ranges   []placedRange
}

// placedRange is a file range that is sent just before the byte at index at of fetchEncoder.dst.
type placedRange struct {
	at      int
	records vfs.FileRange
}

// fetchSizeHint estimates the response's size without its records, and counts the partitions.
func fetchSizeHint(resp *FetchResponse) (size, partitions int) {
	size = 64
	for i := range resp.Topics {
		size += 32 + len(resp.Topics[i].Topic) + 80*len(resp.Topics[i].Partitions)
		partitions += len(resp.Topics[i].Partitions)
	}
	return size, partitions
}

func (e *fetchEncoder) response(resp *FetchResponse) {
	if e.version >= fetchThrottleVersion {
		e.int32(resp.ThrottleMs)
	}
	if e.version >= fetchSessionsVersion {
		e.int16(resp.ErrorCode)
		e.int32(resp.SessionID)
	}
	e.arrayLen(len(resp.Topics))
	for i := range resp.Topics {
		e.topic(&resp.Topics[i])
	}
	if !e.flexible {
		return
	}
	if e.version < fetchEndpointsVersion || len(resp.Brokers) == 0 {
		e.noTags()
		return
	}
	e.byte(1) // the number of tagged fields
	e.tagged(0, func(e *fetchEncoder) { e.brokers(resp.Brokers) })
}

func (e *fetchEncoder) topic(topic *FetchTopic) {
	if e.version >= fetchTopicIDsVersion {
		e.dst = append(e.dst, topic.TopicID[:]...)
	} else {
		e.string(topic.Topic)
	}
	e.arrayLen(len(topic.Partitions))
	for i := range topic.Partitions {
		e.partition(&topic.Partitions[i])
	}
	e.noTags()
}

func (e *fetchEncoder) partition(p *FetchPartition) {
	e.int32(p.Partition)
	e.int16(p.ErrorCode)
	e.int64(p.HighWatermark)
	if e.version >= fetchTransactionsVersion {
		e.transactions(p)
	}
	if e.version >= fetchPreferredReplicaVersion {
		e.int32(p.PreferredReadReplica)
	}
	e.records(p.Records)
	e.partitionTags(p)
}

func (e *fetchEncoder) transactions(p *FetchPartition) {
	e.int64(p.LastStableOffset)
	if e.version >= fetchLogStartVersion {
		e.int64(p.LogStartOffset)
	}
	if p.Aborted == nil {
		e.nullArray()
	} else {
		e.arrayLen(len(p.Aborted))
	}
	for _, aborted := range p.Aborted {
		e.int64(aborted.ProducerID)
		e.int64(aborted.FirstOffset)
		e.noTags()
	}
}

// records encodes a partition's records. They are never null: a partition without any has an empty
// set.
func (e *fetchEncoder) records(r vfs.FileRange) {
	n := max(r.Length, 0)
	if e.flexible {
		e.dst = binary.AppendUvarint(e.dst, uint64(n)+1)
	} else {
		e.int32(int32(n))
	}
	e.ranges = append(e.ranges, placedRange{at: len(e.dst), records: r})
}

func (e *fetchEncoder) partitionTags(p *FetchPartition) {
	if !e.flexible {
		return
	}
	diverging := p.DivergingEpoch != -1 || p.DivergingEndOffset != -1
	leader := p.LeaderID != -1 || p.LeaderEpoch != -1
	e.byte(boolToByte(diverging) + boolToByte(leader) + p.tagCount())
	if diverging {
		e.tagged(0, func(e *fetchEncoder) {
			e.int32(p.DivergingEpoch)
			e.int64(p.DivergingEndOffset)
			e.noTags()
		})
	}
	if leader {
		e.tagged(1, func(e *fetchEncoder) {
			e.int32(p.LeaderID)
			e.int32(p.LeaderEpoch)
			e.noTags()
		})
	}
	e.dst = p.appendTags(e.dst)
}

func (e *fetchEncoder) brokers(brokers []FetchBroker) {
	e.arrayLen(len(brokers))
	for i := range brokers {
		b := &brokers[i]
		e.int32(b.NodeID)
		e.string(b.Host)
		e.int32(b.Port)
		if b.Rack == nil {
			e.byte(0)
		} else {
			e.string(*b.Rack)
		}
		e.noTags()
	}
}

// tagged appends a tagged field. The field starts with its size as a varint, so the content is
// encoded into a separate buffer first. The content must not include file ranges.
func (e *fetchEncoder) tagged(number byte, content func(*fetchEncoder)) {
	aside := fetchEncoder{version: e.version, flexible: true}
	content(&aside)
	e.byte(number)
	e.dst = binary.AppendUvarint(e.dst, uint64(len(aside.dst)))
	e.dst = append(e.dst, aside.dst...)
}

// finish builds the Response: it splits the buffer into parts at the positions of the file ranges.
func (e *fetchEncoder) finish(m *fetchMemory) Response {
	buf := e.dst
	parts := slices.Grow(m.parts, 2*len(e.ranges)+1)
	size, from := int64(len(buf)), 0
	for _, placed := range e.ranges {
		if placed.records.Length <= 0 {
			continue
		}
		parts = append(parts, Part{Bytes: buf[from:placed.at]}, Part{Range: placed.records})
		from = placed.at
		size += placed.records.Length
	}
	binary.BigEndian.PutUint32(buf, uint32(size-4))
	m.buf, m.ranges, m.parts = buf, e.ranges, append(parts, Part{Bytes: buf[from:]})
	return Response{Parts: m.parts, OnSent: m.onSent}
}

// fetchMemory is what an encoded response holds until it is sent. It is pooled for small responses.
type fetchMemory struct {
	buf    []byte
	ranges []placedRange
	parts  []Part
	onSent func() // m.release, bound once to avoid allocating a closure per response
}

const maxReusedPartitions = 64

var fetchMemories sync.Pool

func getFetchMemory() *fetchMemory {
	m, _ := fetchMemories.Get().(*fetchMemory)
	if m == nil {
		m = new(fetchMemory)
		m.onSent = m.release
	}
	return m
}

func (m *fetchMemory) release() {
	PutBuffer(m.buf)
	for _, placed := range m.ranges {
		placed.records.Release()
	}
	if len(m.ranges) <= maxReusedPartitions {
		clear(m.ranges)
		clear(m.parts)
		m.buf, m.ranges, m.parts = nil, m.ranges[:0], m.parts[:0]
		fetchMemories.Put(m)
	}
}

func (e *fetchEncoder) byte(v byte)   { e.dst = append(e.dst, v) }
func (e *fetchEncoder) int16(v int16) { e.dst = binary.BigEndian.AppendUint16(e.dst, uint16(v)) }
func (e *fetchEncoder) int32(v int32) { e.dst = binary.BigEndian.AppendUint32(e.dst, uint32(v)) }
func (e *fetchEncoder) int64(v int64) { e.dst = binary.BigEndian.AppendUint64(e.dst, uint64(v)) }

func (e *fetchEncoder) string(s string) {
	if e.flexible {
		e.dst = binary.AppendUvarint(e.dst, uint64(len(s))+1)
	} else {
		e.int16(int16(len(s)))
	}
	e.dst = append(e.dst, s...)
}

func (e *fetchEncoder) arrayLen(n int) {
	if e.flexible {
		e.dst = binary.AppendUvarint(e.dst, uint64(n)+1)
	} else {
		e.int32(int32(n))
	}
}

func (e *fetchEncoder) nullArray() {
	if e.flexible {
		e.byte(0)
	} else {
		e.int32(-1)
	}
}

func (e *fetchEncoder) noTags() {
	if e.flexible {
		e.byte(0)
	}
}

func boolToByte(present bool) byte {
	if present {
		return 1
	}
	return 0
}
