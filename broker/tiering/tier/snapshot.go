package tier

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// snapshotVersion must change with the format, and with the state that Apply derives from a record.
const snapshotVersion = 1

var (
	castagnoli     = crc32.MakeTable(crc32.Castagnoli)
	errBadSnapshot = errors.New("it is damaged, or of another release")
)

// Snapshot is the result of applying the records of one partition of MetadataTopic.
type Snapshot struct {
	TopicID     ID     // of MetadataTopic
	Start, Next int64  // the log start offset, and the offset after the last record
	LastCRC     uint32 // of the batch that ends at Next
	Partitions  map[Partition]*Segments
}

// Encode returns the snapshot with a checksum. It omits what this broker has found out about objects.
func (s Snapshot) Encode() []byte {
	b := append([]byte{snapshotVersion}, s.TopicID[:]...)
	b = kbin.AppendUint32(kbin.AppendInt64(kbin.AppendInt64(b, s.Start), s.Next), s.LastCRC)
	b = kbin.AppendArrayLen(b, len(s.Partitions))
	for _, p := range slices.SortedFunc(maps.Keys(s.Partitions), func(a, b Partition) int {
		return cmp.Or(compareIDs(a.TopicID, b.TopicID), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Topic, b.Topic))
	}) {
		b = kbin.AppendInt32(append(kbin.AppendCompactString(b, p.Topic), p.TopicID[:]...), p.Index)
		b = s.Partitions[p].appendTo(b)
	}
	return kbin.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func compareIDs(a, b ID) int { return bytes.Compare(a[:], b[:]) }

func (s *Segments) appendTo(b []byte) []byte {
	b = kbin.AppendBool(kbin.AppendInt64(kbin.AppendInt64(b, s.finishes), s.markedAt), s.marked)
	b = kbin.AppendArrayLen(b, len(s.list))
	for _, e := range s.list {
		b = kbin.AppendCompactBytes(b, Record{Kind: AddSegment, Segment: e.Segment}.Encode())
		b = kbin.AppendBool(kbin.AppendInt64(b, e.finished), e.announced)
	}
	for _, ids := range [][]ID{slices.SortedFunc(maps.Keys(s.deleted), compareIDs), s.recent} {
		b = kbin.AppendArrayLen(b, len(ids))
		for _, id := range ids {
			b = append(b, id[:]...)
		}
	}
	b = kbin.AppendArrayLen(b, len(s.deletedEnd))
	for _, epoch := range slices.Sorted(maps.Keys(s.deletedEnd)) {
		b = kbin.AppendInt64(kbin.AppendInt32(b, epoch), s.deletedEnd[epoch])
	}
	return b
}

// DecodeSnapshot parses the result of Snapshot.Encode.
func DecodeSnapshot(b []byte) (Snapshot, error) {
	end := len(b) - crc32.Size
	if end < 1 || b[0] != snapshotVersion || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return Snapshot{}, errBadSnapshot
	}
	in := &kbin.Reader{Src: b[1:end]}
	s := Snapshot{TopicID: in.Uuid(), Start: in.Int64(), Next: in.Int64(), LastCRC: in.Uint32(), Partitions: map[Partition]*Segments{}}
	for range in.ArrayLen() {
		p, segments := Partition{Topic: in.CompactString(), TopicID: in.Uuid(), Index: in.Int32()}, &Segments{}
		if s.Partitions[p] = segments; !segments.readFrom(in) {
			return Snapshot{}, errBadSnapshot
		}
	}
	if !in.Ok() || len(in.Src) > 0 {
		return Snapshot{}, errBadSnapshot
	}
	return s, nil
}

func (s *Segments) readFrom(in *kbin.Reader) bool {
	s.byID, s.deleted, s.deletedEnd = map[ID]*entry{}, map[ID]struct{}{}, map[int32]int64{}
	s.finishes, s.markedAt, s.marked = in.Int64(), in.Int64(), in.Bool()
	for range in.ArrayLen() {
		r, err := Decode(in.CompactBytes())
		if err != nil {
			return false
		}
		s.insert(r.Segment)
		e := s.byID[r.Segment.ID]
		e.finished, e.announced = in.Int64(), in.Bool()
		e.disputed = e.announced && e.State == CopyFinished // as after reading the records again
	}
	for range in.ArrayLen() {
		s.deleted[in.Uuid()] = struct{}{}
	}
	for range in.ArrayLen() {
		s.recent = append(s.recent, in.Uuid())
	}
	for range in.ArrayLen() {
		epoch := in.Int32()
		s.deletedEnd[epoch] = in.Int64()
	}
	return in.Ok()
}
