// Package tier is the core of tiered storage (KIP-405): the records of __remote_log_metadata, the
// remote segments of a partition, and the decisions on what to read, upload and delete. It does no
// I/O; package tiering is its shell. All end offsets are exclusive. See docs/design/tiering.md.
package tier

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"barnabas/internal/base/topicref"
)

// MetadataTopic is the topic that records the remote segments of all partitions.
const MetadataTopic = topicref.RemoteMetadata

// ID is the id of a topic or of a remote segment. Both have the same form.
type ID = topicref.TopicID

// Partition names a partition of one incarnation of a topic.
type Partition struct {
	Topic   string
	TopicID ID
	Index   int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

// MetadataPartition returns which of the count partitions of MetadataTopic has the records of p.
// It is Kafka's murmur2 over Java's hash code of the two halves of the topic id and the index.
func (p Partition) MetadataPartition(count int32) int32 {
	const m = 0x5bd1e995
	half := func(b []byte) uint32 { return binary.BigEndian.Uint32(b) ^ binary.BigEndian.Uint32(b[4:]) }
	hash := ((31+half(p.TopicID[8:]))*31+half(p.TopicID[:8]))*31 + uint32(p.Index)
	k := binary.LittleEndian.Uint32(binary.BigEndian.AppendUint32(nil, hash)) * m
	h := uint32(0x9747b28c ^ 4)
	h = h*m ^ (k^k>>24)*m
	h = (h ^ h>>13) * m
	return int32((h^h>>15)&math.MaxInt32) % count
}

// State is the state of a remote segment.
type State int8

// The states have Kafka's numbers.
const (
	CopyStarted State = iota
	CopyFinished
	DeleteStarted
	DeleteFinished
)

// Segment is a remote segment. Its slices are shared and never changed.
type Segment struct {
	ID           ID
	Start, End   int64
	MaxTimestamp int64
	ArrivedMs    int64 // when its last late batch reached the leader, or 0; not one of Kafka's fields
	Time         int64 // when its last record was written, in milliseconds
	Epochs       Epochs
	Custom       []byte // the storage manager's custom metadata, or nil
	Size         int32
	Broker       int32
	State        State
}

// Kind is the type of a Record.
type Kind int8

// The kinds have Kafka's numbers.
const (
	AddSegment      Kind = iota
	UpdateSegment        // uses only ID, Broker, Time, Custom and State of the segment
	DeletePartition      // uses only Broker, Time and State, where 2 means finished
)

// Record is the value of a record in MetadataTopic.
type Record struct {
	Kind      Kind
	Partition Partition
	Segment   Segment
}

// DeletionMark returns Kafka's DELETE_PARTITION_MARKED, with the time at which the deletion of the topic
// was requested. The later states are never written: after the last one, a Kafka broker that still has
// the partition fails on any late record of it.
func DeletionMark(p Partition, broker int32, requested int64) Record {
	return Record{DeletePartition, p, Segment{Broker: broker, Time: requested}}
}

// arrivalTag is the tagged field of an AddSegment record that has ArrivedMs. Kafka skips it.
const arrivalTag = 0x4267

// Encode returns the record in Kafka's format.
func (r Record) Encode() []byte {
	s := r.Segment
	b := kbin.AppendCompactString([]byte{1, byte(r.Kind), 0}, r.Partition.Topic)
	b = append(kbin.AppendInt32(append(b, r.Partition.TopicID[:]...), r.Partition.Index), 0)
	if r.Kind != DeletePartition {
		b = append(append(b, s.ID[:]...), 0)
	}
	if r.Kind == AddSegment {
		b = kbin.AppendInt32(kbin.AppendInt64(kbin.AppendInt64(b, s.Start), s.End-1), s.Broker)
		b = kbin.AppendCompactArrayLen(kbin.AppendInt64(kbin.AppendInt64(b, s.MaxTimestamp), s.Time), len(s.Epochs))
		for _, e := range s.Epochs {
			b = append(kbin.AppendInt64(kbin.AppendInt32(b, e.Epoch), e.Start), 0)
		}
		b = kbin.AppendInt32(b, s.Size)
	} else {
		b = kbin.AppendInt64(kbin.AppendInt32(b, s.Broker), s.Time)
	}
	if r.Kind != DeletePartition {
		b = kbin.AppendCompactNullableBytes(b, s.Custom)
	}
	if r.Kind == AddSegment && s.ArrivedMs > 0 {
		b = kbin.AppendUvarint(append(b, byte(s.State), 1), arrivalTag)
		return kbin.AppendInt64(append(b, 8), s.ArrivedMs)
	}
	return append(b, byte(s.State), 0)
}

// Decode parses a record in Kafka's format. It skips unknown tagged fields, which Kafka 4 adds.
func Decode(value []byte) (Record, error) {
	in := kbin.Reader{Src: value}
	frame, kind, version := in.Uvarint(), in.Uvarint(), in.Uvarint()
	if frame != 1 || kind > uint32(DeletePartition) || version != 0 {
		return Record{}, fmt.Errorf("unknown remote log metadata record: frame version %d, type %d, version %d", frame, kind, version)
	}
	skipTags := func() {
		for n := in.Uvarint(); n > 0 && in.Ok(); n-- {
			in.Uvarint()
			in.Span(int(in.Uvarint()))
		}
	}
	r := Record{Kind: Kind(kind), Partition: Partition{Topic: in.CompactString(), TopicID: in.Uuid(), Index: in.Int32()}}
	skipTags()
	s := &r.Segment
	if r.Kind != DeletePartition {
		s.ID = in.Uuid()
		skipTags()
	}
	if r.Kind == AddSegment {
		s.Start, s.End, s.Broker, s.MaxTimestamp, s.Time = in.Int64(), in.Int64()+1, in.Int32(), in.Int64(), in.Int64()
		for n := in.CompactArrayLen(); n > 0 && in.Ok(); n-- {
			s.Epochs = append(s.Epochs, Epoch{in.Int32(), in.Int64()})
			skipTags()
		}
		slices.SortFunc(s.Epochs, func(a, b Epoch) int { return cmp.Compare(a.Epoch, b.Epoch) })
		s.Size = in.Int32()
	} else {
		s.Broker, s.Time = in.Int32(), in.Int64()
	}
	if r.Kind != DeletePartition {
		s.Custom = slices.Clone(in.CompactNullableBytes())
	}
	s.State = State(in.Int8())
	for n := in.Uvarint(); n > 0 && in.Ok(); n-- {
		tag := in.Uvarint()
		field := kbin.Reader{Src: in.Span(int(in.Uvarint()))}
		if tag == arrivalTag && r.Kind == AddSegment {
			s.ArrivedMs = field.Int64()
		}
	}
	switch {
	case !in.Ok() || len(in.Src) > 0:
		return Record{}, errors.New("a remote log metadata record has the wrong length")
	case s.State < CopyStarted || s.State > DeleteFinished:
		return Record{}, fmt.Errorf("a remote log metadata record has the unknown state %d", s.State)
	case r.Kind == AddSegment && (s.Start < 0 || s.End <= s.Start || s.Size < 0 || len(s.Epochs) == 0 ||
		!slices.IsSortedFunc(s.Epochs, func(a, b Epoch) int { return cmp.Compare(a.Start, b.Start) })):
		return Record{}, fmt.Errorf("remote segment %s has invalid offsets, size or leader epochs", s.ID)
	}
	return r, nil
}
