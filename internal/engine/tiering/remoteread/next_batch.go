package remoteread

// This file finds where a Salvage resumes after a damaged batch.

import (
	"bufio"
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"

	"barnabas/broker/record"
)

// The position of a batch's CRC, which covers all bytes after itself.
const crcAt, crcEnd = 17, 21

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// indexedAfter returns the first batch after pos that an offset index lists, or else the segment's
// end. rest is the index from that entry on.
func (s Salvage) indexedAfter(pos int64, index []byte) (_ extent, rest []byte) {
	for ; len(index) >= 8; index = index[8:] {
		if at := int64(binary.BigEndian.Uint32(index[4:])); pos < at && at < s.Segment.Size {
			return extent{pos: at, offset: s.Segment.Base + int64(binary.BigEndian.Uint32(index))}, index
		}
	}
	return extent{pos: s.Segment.Size}, nil
}

// batchAfter finds the second batch of an extent whose first is corrupt. It must have the offset
// that follows, and either the corrupt batch's length or its CRC must confirm the position: a
// record's value may look like a batch.
func (s Salvage) batchAfter(ctx context.Context, corrupt extent) (_ extent, found bool, _ error) {
	end := min(corrupt.end+peekBytes, s.Segment.Size)
	if !corrupt.exact || corrupt.pos+record.HeaderSize > end {
		return extent{}, false, nil
	}
	body, err := s.Source.Open(ctx, s.Segment, corrupt.pos, end)
	if err != nil {
		return extent{}, false, err
	}
	defer body.Close()
	in, header := bufio.NewReader(body), make(record.Batch, record.HeaderSize)
	if _, err := io.ReadFull(in, header); err != nil {
		return extent{}, false, err
	}
	size, _ := record.PeekSize(header)
	crc := crc32.Checksum(header[crcEnd:], castagnoli)
	for pos := corrupt.pos + record.HeaderSize; pos+peekBytes <= end; pos++ {
		next, err := in.Peek(peekBytes)
		if err != nil {
			return extent{}, false, err
		}
		// Either of the two fields may be the damaged one.
		count := firstOffset(next) - corrupt.offset
		follows := count > 0 && (count == int64(header.LastOffsetDelta())+1 || count == int64(header.Count()))
		if follows && (pos == corrupt.pos+size || crc == header.CRC()) {
			return extent{pos: pos, offset: firstOffset(next), exact: true}, true, nil
		}
		crc = crc32.Update(crc, castagnoli, next[:1])
		_, _ = in.Discard(1) // cannot fail after Peek
	}
	return extent{}, false, nil
}
