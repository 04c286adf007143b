package fileformat

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/record"
)

// NoOffset stands for an offset that is not known or does not exist.
const NoOffset int64 = -1

// Castagnoli is the table for CRC-32C.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sizes of the parts of a segment entry (a batch or a legacy message), in bytes.
const (
	EntryOverhead = 12 // offset and length fields, in every format
	// The smallest possible entry without EntryOverhead. That is an empty v0 message: CRC, magic,
	// attributes, and the key and value lengths.
	MinEntryBytes = 14
	PeekBytes     = record.HeaderSize // enough to parse the header of any entry
)

// Entry describes one entry of a segment by its header. An entry is a v2 batch, or a v0 or v1
// message, which a log written by Kafka may contain.
type Entry struct {
	// The first and last offset. For a legacy message both are its last offset, since the first one
	// is inside the compressed data.
	Base, Last int64
	Size       int64 // total bytes
	Magic      int8
	Epoch      int32
	MaxTime    int64
	// The header bytes of a v2 batch, else nil; valid until the next step of a scan.
	Header record.Batch
}

// ParseEntry reads the header at the start of buf, which must hold PeekBytes unless the file ends
// before.
func ParseEntry(buf []byte) (Entry, error) {
	if len(buf) < EntryOverhead+MinEntryBytes {
		return Entry{}, fmt.Errorf("%d bytes are too few for a batch", len(buf))
	}
	length := int64(int32(binary.BigEndian.Uint32(buf[8:])))
	e := Entry{
		Last: int64(binary.BigEndian.Uint64(buf)), Size: length + EntryOverhead, Magic: int8(buf[16]),
		Epoch: record.NoLeaderEpoch, MaxTime: record.NoTimestamp,
	}
	e.Base = e.Last
	switch e.Magic {
	case 2:
		if length < record.HeaderSize-EntryOverhead || len(buf) < record.HeaderSize {
			return Entry{}, fmt.Errorf("batch of %d bytes is shorter than its header", length)
		}
		b := record.Batch(buf[:record.HeaderSize])
		if b.LastOffsetDelta() < 0 {
			return Entry{}, fmt.Errorf("batch ends %d before its first offset", -int64(b.LastOffsetDelta()))
		}
		e.Last, e.Epoch, e.MaxTime, e.Header = b.LastOffset(), b.PartitionLeaderEpoch(), b.MaxTimestamp(), b
	case 0, 1:
		if length < MinEntryBytes || e.Magic == 1 && length < MinEntryBytes+8 {
			return Entry{}, fmt.Errorf("message of %d bytes is shorter than its header", length)
		}
		if e.Magic == 1 {
			e.MaxTime = int64(binary.BigEndian.Uint64(buf[18:]))
		}
	default:
		return Entry{}, fmt.Errorf("magic is %d", e.Magic)
	}
	if e.Base < 0 || e.Last < e.Base {
		return Entry{}, fmt.Errorf("offsets %d to %d", e.Base, e.Last)
	}
	return e, nil
}

// CheckEntry checks the CRC of a whole entry.
func CheckEntry(buf []byte) error {
	if int8(buf[16]) == 2 {
		return record.Batch(buf).CheckCRC()
	}
	want := binary.BigEndian.Uint32(buf[12:])
	if got := crc32.ChecksumIEEE(buf[16:]); got != want {
		return fmt.Errorf("message at offset %d: crc is %d, computed %d", binary.BigEndian.Uint64(buf), want, got)
	}
	return nil
}

// EachRecord goes over the records of one batch or legacy message.
func EachRecord(whole []byte, limits record.Limits, yield func(record.Record) bool) error {
	if int8(whole[16]) == 2 {
		for r, err := range record.Batch(whole).Records(limits) {
			if err != nil {
				return err
			}
			if !yield(r) {
				return nil
			}
		}
		return nil
	}
	m, _, err := record.NextMessage(whole)
	if err != nil {
		return err
	}
	for r, err := range m.Messages(limits) {
		if err != nil {
			return err
		}
		if !yield(r.Record) {
			return nil
		}
	}
	return nil
}

// CloneOrNil copies p, preserving the difference between an empty and a null key or value.
func CloneOrNil(p []byte) []byte {
	if p == nil {
		return nil
	}
	return append(make([]byte, 0, len(p)), p...)
}

// EndTxnMarker reads the marker of a control batch; found is false for a control batch that has
// none.
func EndTxnMarker(b record.Batch) (m record.EndTxnMarker, ts int64, found bool, err error) {
	for r, err := range b.Records(record.Limits{}) {
		if err != nil {
			return m, 0, false, fmt.Errorf("%w: control batch at offset %d: %w", kerr.CorruptMessage, b.BaseOffset(), err)
		}
		m, found, err = record.ParseEndTxnMarker(r)
		if err != nil {
			return m, 0, false, fmt.Errorf("%w: control record at offset %d: %w", kerr.CorruptMessage, r.Offset, err)
		}
		return m, r.Timestamp, found, nil
	}
	return m, 0, false, nil
}

// FirstInOrder returns the offset to use when checking that entries are in order.
func (e Entry) FirstInOrder() int64 {
	if e.Header != nil && e.Last > e.Base && e.Header.Count() <= e.Header.LastOffsetDelta() {
		// Kafka 1.0.0 stored a base offset that is one too low if the client set lastOffsetDelta to
		// the record count instead of the count minus one.
		return e.Base + 1
	}
	return e.Base
}
