package damage

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Bits in a batch's attributes.
const transactionalBit, controlBit = 0x10, 0x20

// expectedLog is the expected content of a partition, as clients know it. A client's own records
// are added when they are acknowledged. Data that brokers write (markers, the coordinators'
// records, leader epochs) is added when it is first read, which is before the damage, and must not
// change afterwards.
type expectedLog struct {
	records    map[int64]*entry
	start, end int64
	cleanedTo  int64              // compaction may have removed records below this offset
	seen       map[int64]bool     // if not nil, collects the offsets of the records that are checked
	newest     map[string]int64   // the offset of each key's last committed record
	stored     []coordinatorValue // values written through the partition's coordinator
}

type entry struct {
	key, value      string
	timestamp       int64
	epoch           int32 // the leader epoch; -1 until the record has been read
	aborted, marker bool
}

// coordinatorValue is a group with its committed offset, or a transactional id with its producer id
// and epoch.
type coordinatorValue struct {
	name  string
	value int64
}

func (l *expectedLog) acknowledge(b *sentBatch, offset int64) error {
	switch {
	case b.offset >= 0 && b.offset != offset:
		return fmt.Errorf("the batch at offset %d was sent again, and stored again at offset %d", b.offset, offset)
	case b.offset >= 0:
		return nil
	case offset < l.end:
		return fmt.Errorf("offset %d was acknowledged, but the log had reached %d", offset, l.end)
	}
	b.offset = offset
	for _, e := range b.entries {
		if l.records[offset] = e; !e.aborted {
			l.newest[e.key] = offset
		}
		offset++
	}
	l.end = offset
	return nil
}

// mustHaveRecord reports whether every replica must have the record at an offset. Compaction may
// remove the other records.
func (p *partition) mustHaveRecord(offset int64) bool {
	if offset >= p.cleanedTo {
		return offset >= p.start
	}
	e := p.records[offset]
	return e != nil && !e.marker && !e.aborted && !e.isTombstone() && p.newest[e.key] == offset
}

func (e entry) isTombstone() bool { return e.value == "" }

// checkDeletedKeys checks the records that were seen in one replica: with a value of a deleted key,
// it must have the tombstone too.
func (p *partition) checkDeletedKeys() error {
	for offset := range p.seen {
		e := p.records[offset]
		if newest, known := p.newest[e.key]; known && p.records[newest].isTombstone() && !p.seen[newest] {
			return fmt.Errorf("key %q is back at offset %d, without its tombstone at offset %d", e.key, offset, newest)
		}
	}
	return nil
}

func isOldFormat(batch []byte) bool { return batch[batchMagicPos] < 2 }

// endOffset returns the offset after a batch or a message of an old format.
func endOffset(batch []byte) int64 {
	end := int64(binary.BigEndian.Uint64(batch)) + 1
	if !isOldFormat(batch) {
		end += int64(binary.BigEndian.Uint32(batch[batchBodyPos+2:]))
	}
	return end
}

// decodeMessage checks an uncompressed message of an old format, and returns it as a batch.
func decodeMessage(data []byte) (kmsg.RecordBatch, []kmsg.Record, error) {
	var v0 kmsg.MessageV0
	err := v0.ReadFrom(data)
	m := kmsg.MessageV1{Offset: v0.Offset, CRC: v0.CRC, Timestamp: -1, Key: v0.Key, Value: v0.Value}
	if data[batchMagicPos] == 1 {
		err = m.ReadFrom(data)
	}
	if err != nil || crc32.ChecksumIEEE(data[batchMagicPos:]) != uint32(m.CRC) {
		return kmsg.RecordBatch{}, nil, fmt.Errorf("the message at offset %d is malformed or has a wrong CRC", m.Offset)
	}
	b := kmsg.RecordBatch{FirstOffset: m.Offset, FirstTimestamp: m.Timestamp, PartitionLeaderEpoch: -1, Magic: int8(data[batchMagicPos])}
	return b, []kmsg.Record{{Key: m.Key, Value: m.Value}}, nil
}

func batchSize(data []byte) int {
	return batchEpochPos + int(binary.BigEndian.Uint32(data[batchLengthPos:]))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// decodeBatch checks a whole batch without the broker's code.
func decodeBatch(data []byte) (b kmsg.RecordBatch, records []kmsg.Record, err error) {
	if len(data) > batchMagicPos && isOldFormat(data) {
		return decodeMessage(data)
	}
	if err := b.ReadFrom(data); err != nil {
		return b, nil, fmt.Errorf("the batch at offset %d: %w", b.FirstOffset, err)
	}
	if b.Magic != 2 || crc32.Checksum(data[batchBodyPos:], castagnoli) != uint32(b.CRC) {
		return b, nil, fmt.Errorf("the batch at offset %d has magic %d or a wrong CRC", b.FirstOffset, b.Magic)
	}
	records = make([]kmsg.Record, b.NumRecords)
	for i, rest := 0, b.Records; i < len(records); i++ {
		length, n := binary.Varint(rest)
		if err := records[i].ReadFrom(rest[:n+int(length)]); err != nil {
			return b, nil, err
		}
		rest = rest[n+int(length):]
	}
	return b, records, nil
}

// checkBatches checks batches against the ledger, starting at offset next, and returns the offset
// after them. isAborted, if not nil, reports whether a read_committed consumer would skip a batch.
func (p *partition) checkBatches(data []byte, next int64, isAborted func(*kmsg.RecordBatch, []kmsg.Record) bool) (int64, error) {
	for ; len(data) >= batchEpochPos && batchSize(data) <= len(data); data = data[batchSize(data):] {
		b, records, err := decodeBatch(data[:batchSize(data)])
		if err != nil {
			return next, err
		}
		if b.Magic != p.magic() {
			return next, fmt.Errorf("the batch at offset %d has magic %d", b.FirstOffset, b.Magic)
		}
		end := b.FirstOffset + int64(b.LastOffsetDelta) + 1
		if end <= next {
			return next, fmt.Errorf("a batch with offsets %d to %d came where offset %d was due", b.FirstOffset, end-1, next)
		}
		aborted := isAborted != nil && isAborted(&b, records)
		for _, r := range records {
			offset := b.FirstOffset + int64(r.OffsetDelta)
			got := entry{string(r.Key), string(r.Value), b.FirstTimestamp + r.TimestampDelta64, b.PartitionLeaderEpoch, aborted, b.Attributes&controlBit != 0}
			if err := p.checkGapAllowed(next, offset); err != nil {
				return next, err
			}
			if err := p.checkRecord(offset, got, isAborted != nil); err != nil {
				return next, err
			}
			next = max(next, offset+1)
		}
		if err := p.checkGapAllowed(next, end); err != nil {
			return next, err
		}
		next = end
	}
	return next, nil
}

// magic returns the partition's message format version.
func (p *partition) magic() int8 {
	if i := slices.Index(oldFormats, p.topic); i >= 0 {
		return int8(i)
	}
	return 2
}

func (p *partition) checkGapAllowed(from, to int64) error {
	for offset := from; offset < to; offset++ {
		if p.mustHaveRecord(offset) {
			return fmt.Errorf("offsets %d to %d are missing", offset, to-1)
		}
	}
	return nil
}

func (p *partition) checkRecord(offset int64, got entry, knowsAborted bool) error {
	if p.seen != nil {
		p.seen[offset] = true
	}
	want := p.records[offset]
	if want == nil {
		// Old formats have no idempotence, so a retry may store a record twice.
		first, sent := p.newest[got.key]
		retried := p.magic() < 2 && sent && (got.key == replacedKey || p.records[first].value == got.value)
		if slices.Contains(internalTopics, p.topic) {
			p.newest[got.key] = max(first, offset)
		} else if !got.marker && !retried {
			return fmt.Errorf("offset %d has a record that was not acknowledged there: %.40q", offset, got.value)
		}
		p.records[offset], p.end = &got, max(p.end, offset+1)
		return nil
	}
	if want.epoch < 0 {
		want.epoch = got.epoch
	}
	if !knowsAborted || offset < p.start {
		got.aborted = want.aborted
	}
	if got != *want {
		return fmt.Errorf("offset %d has %v instead of %v", offset, got, *want)
	}
	return nil
}

func (e entry) String() string {
	return fmt.Sprintf("{key %.20q, value %.30q with CRC %08x, timestamp %d, leader epoch %d, aborted %t}",
		e.key, e.value, crc32.ChecksumIEEE([]byte(e.value)), e.timestamp, e.epoch, e.aborted)
}
