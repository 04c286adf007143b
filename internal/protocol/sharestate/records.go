package sharestate

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
)

// The range of the record types that share groups have in __consumer_offsets.
const (
	FirstGroupRecord = 10
	LastGroupRecord  = 15
)

// RecordType is the type of a record in Topic.
type RecordType int16

// A Snapshot replaces the state of its key, and its tombstone deletes it. An Update is merged.
const (
	Snapshot RecordType = iota
	Update
)

const (
	finishedTag  = 0
	privateTag   = 0x4251
	lossesTag    = 0x4252
	exhaustedTag = 0x4253
	redrivenTag  = 0x4254
)

// EncodeKey returns the key of a record.
func EncodeKey(t RecordType, k Key) []byte {
	return appendKey(kbin.AppendInt16(make([]byte, 0, 24+len(k.Group)), int16(t)), k)
}

func appendKey(b []byte, k Key) []byte {
	return kbin.AppendInt32(kbin.AppendUuid(kbin.AppendString(b, k.Group), k.TopicID), k.Partition)
}

func readKey(r *kbin.Reader) Key { return Key{r.String(), r.Uuid(), r.Int32()} }

// DecodeKey reads the key of a record.
func DecodeKey(b []byte) (RecordType, Key, error) {
	r := &kbin.Reader{Src: b}
	t, k := RecordType(r.Int16()), readKey(r)
	if t != Snapshot && t != Update {
		return t, k, fmt.Errorf("unknown record type %d", t)
	}
	return t, k, r.Complete()
}

// EncodeValue returns the value of a record. finished is State.Finished after the record.
func EncodeValue(t RecordType, s *State, finished int64) []byte {
	b := kbin.AppendInt32(make([]byte, 2, 80+20*len(s.Ranges)), s.SnapshotEpoch)
	if t == Snapshot {
		b = kbin.AppendInt32(b, s.StateEpoch)
	}
	b = kbin.AppendInt64(kbin.AppendInt32(b, s.LeaderEpoch), s.Start)
	if t == Snapshot {
		b = kbin.AppendInt64(kbin.AppendInt64(b, s.CreateMs), s.WriteMs)
	}
	b = kbin.AppendCompactArrayLen(b, len(s.Ranges))
	for _, r := range s.Ranges {
		b = append(kbin.AppendInt64(kbin.AppendInt64(b, r.First), r.Last), byte(r.State))
		b = append(kbin.AppendInt16(b, r.Count), 0)
	}
	const finishedBytes, privateBytes, lossesBytes, redrivenBytes = 4, 20, 40, 16
	tags, hasLosses := byte(2), s.Losses != Losses{}
	if hasLosses {
		tags++
	}
	if len(s.Exhausted) > 0 {
		tags++
	}
	if s.Redriven != (Redriven{}) {
		tags++
	}
	b = kbin.AppendInt32(append(b, tags, finishedTag, finishedBytes), int32(min(finished, math.MaxInt32)))
	b = append(kbin.AppendUvarint(b, privateTag), privateBytes)
	b = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt32(b, s.LogEpoch), s.Dead), s.Unsent)
	if hasLosses {
		b = append(kbin.AppendUvarint(b, lossesTag), lossesBytes)
		for _, n := range [...]int64{s.Expired, s.ExpiredMs, s.Dropped, s.DroppedMs, s.Floor} {
			b = kbin.AppendInt64(b, n)
		}
	}
	if len(s.Exhausted) > 0 {
		b = kbin.AppendUvarint(kbin.AppendUvarint(b, exhaustedTag), uint32(8+spanBytes*len(s.Exhausted)))
		b = appendSpans(kbin.AppendInt64(b, s.LogStart), s.Exhausted)
	}
	if s.Redriven != (Redriven{}) {
		b = append(kbin.AppendUvarint(b, redrivenTag), redrivenBytes)
		b = kbin.AppendInt64(kbin.AppendInt64(b, s.Redriven.Records), s.Redriven.From)
	}
	return b
}

// DecodeValue reads the value of a record. finished is None if the record does not have it.
func DecodeValue(t RecordType, b []byte) (s State, finished int64, err error) {
	r := &kbin.Reader{Src: b}
	if version := r.Int16(); version != 0 {
		return s, None, fmt.Errorf("unknown version %d", version)
	}
	s.SnapshotEpoch, s.LogEpoch, finished = r.Int32(), None, None
	if t == Snapshot {
		s.StateEpoch = r.Int32()
	}
	s.LeaderEpoch, s.Start = r.Int32(), r.Int64()
	if t == Snapshot {
		s.CreateMs, s.WriteMs = r.Int64(), r.Int64()
	}
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		next := Range{r.Int64(), r.Int64(), RecordState(r.Int8()), r.Int16()}
		stored := next.State == Available || next.State == Archiving || next.State.Finished()
		if !stored || next.First < max(s.End(), 0) || next.Last < next.First || next.Last == math.MaxInt64 {
			return s, None, fmt.Errorf("invalid range %+v", next)
		}
		s.Ranges = append(s.Ranges, next)
		readTags(r, func(uint32, *kbin.Reader) {})
	}
	readTags(r, func(tag uint32, field *kbin.Reader) {
		switch tag {
		case finishedTag:
			finished = int64(field.Int32())
		case privateTag:
			s.LogEpoch, s.Dead, s.Unsent = field.Int32(), field.Int64(), field.Int64()
		case exhaustedTag:
			s.LogStart, s.Exhausted = field.Int64(), readSpans(field)
		case redrivenTag:
			s.Redriven = Redriven{field.Int64(), field.Int64()}
		case lossesTag:
			s.Losses = Losses{field.Int64(), field.Int64(), field.Int64(), field.Int64(), field.Int64()}
		}
	})
	return s, finished, r.Complete()
}

func readTags(r *kbin.Reader, each func(tag uint32, field *kbin.Reader)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		each(r.Uvarint(), &kbin.Reader{Src: r.Span(int(r.Uvarint()))})
	}
}
