package remoteread

// This file finds the intact batches of a damaged segment.

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"barnabas/internal/storage/record"
)

// The position of a batch's CRC, which covers all bytes after itself.
const crcAt, crcEnd = 17, 21

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// readIntact passes the batches that can still be read to visit. index is the offset index.
func (s Salvage) readIntact(ctx context.Context, index []byte, visit func(record.Entry) error) error {
	size, err := s.storedSize(ctx)
	if err != nil {
		return err
	}
	for at := (extent{offset: s.Segment.Base, exact: true}); at.pos < size; {
		at.end = size
		reached, err := readFrom(ctx, s.Source, s.Segment, at, verifyBlockBytes, visit)
		if err != nil && s.IsDamage(err) && !errors.Is(err, ErrCorrupt) && reached.exact {
			// An undecodable chunk fails a whole block, so read up to it batch by batch.
			reached, err = readFrom(ctx, s.Source, s.Segment, reached, record.HeaderSize, visit)
		}
		if err == nil || !s.IsDamage(err) {
			return err
		}
		if at, index = s.indexedAfter(reached.pos, index); errors.Is(err, ErrCorrupt) {
			reached.end = min(at.pos+peekBytes, size)
			next, found, err := s.batchAfter(ctx, reached)
			if err != nil && !s.IsDamage(err) {
				return err
			} else if found {
				at = next
			}
		}
	}
	return nil
}

// storedSize returns how many of the segment's bytes the store has. A store refuses a range that
// ends after a truncated object, so this bisects the range's end.
func (s Salvage) storedSize(ctx context.Context) (int64, error) {
	stored, refused := int64(0), s.Segment.Size+1
	for end := s.Segment.Size; end > stored; end = (stored + refused) / 2 {
		switch body, err := s.Source.Open(ctx, s.Segment, end-1, end); {
		case err == nil:
			stored, _ = end, body.Close()
		case s.IsDamage(err):
			refused = end
		default:
			return 0, err
		}
	}
	return stored, nil
}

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
	if !corrupt.exact || corrupt.pos+record.HeaderSize > corrupt.end {
		return extent{}, false, nil
	}
	body, err := s.Source.Open(ctx, s.Segment, corrupt.pos, corrupt.end)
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
	for pos := corrupt.pos + record.HeaderSize; pos+peekBytes <= corrupt.end; pos++ {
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
