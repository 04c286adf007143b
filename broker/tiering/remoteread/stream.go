package remoteread

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/record"
)

// peekBytes is how much is read beyond a block: the next batch's base offset. No CRC covers a base
// offset, so only the neighbouring batches can show that it is wrong.
const peekBytes = 8

// extent is a part of a segment that consists of whole batches.
type extent struct {
	pos, end int64
	// No batch before pos has this offset or a later one. If exact is set, it is the offset after
	// the previous batch; otherwise it is the last offset of one of the extent's first batches.
	offset int64
	exact  bool
}

// divide reads the offset index and divides a segment into extents of at most BlockBytes. An extent
// is larger if the index has no entry within it.
func (r *Reader) divide(ctx context.Context, s Segment) ([]extent, error) {
	all := []extent{{end: s.Size, offset: s.Base, exact: true}}
	if s.Size <= r.cfg.BlockBytes {
		return all, nil
	}
	index, err := r.cfg.Source.Index(ctx, s, OffsetIndex)
	if err != nil {
		return nil, err
	}
	previous := extent{offset: s.Base}
	reach := func(pos int64) {
		if last := &all[len(all)-1]; pos-last.pos > r.cfg.BlockBytes && previous.pos > last.pos {
			last.end = previous.pos
			all = append(all, previous)
		}
	}
	for ; len(index) >= 8; index = index[8:] {
		e := extent{offset: s.Base + int64(binary.BigEndian.Uint32(index)), pos: int64(binary.BigEndian.Uint32(index[4:])), end: s.Size}
		if e.pos > previous.pos && e.pos < s.Size && e.offset > previous.offset && e.offset < s.End {
			reach(e.pos)
			previous = e
		}
	}
	reach(s.Size)
	return all, nil
}

// stream reads verified batches from a segment.
type stream struct {
	io.ReadCloser
	segment    Segment
	blockBytes int64
	at         extent        // what remains to be read
	corrupt    func(Segment) // may be nil
	unread     []byte        // the bytes from at.pos on that were already downloaded
}

func (r *Reader) open(ctx context.Context, s Segment, e extent) (*stream, error) {
	body, err := r.cfg.Source.Open(ctx, s, e.pos, min(e.end+peekBytes, s.Size))
	return &stream{ReadCloser: body, segment: s, blockBytes: r.cfg.BlockBytes, at: e, corrupt: r.cfg.Corrupt}, err
}

// blockSize is how much of an extent of n bytes is read at once, unless its first batch is larger.
func blockSize(n, blockBytes int64) int64 {
	if n > 2*blockBytes {
		return blockBytes
	}
	return n
}

// next returns the batches up to position end, in a pooled buffer. It returns only the first of them
// if they are too many, or if a later one is corrupt.
func (s *stream) next(end int64) ([]byte, error) {
	n := blockSize(end-s.at.pos, s.blockBytes)
	buf, err := s.fill(s.unread, n)
	if size, _ := record.PeekSize(buf); err == nil && size > n && size <= end-s.at.pos {
		small := buf
		n = size
		buf, err = s.fill(small, n)
		wire.PutBuffer(small)
	}
	good := 0
	if err == nil {
		if good, err = s.verify(buf, n); good == 0 {
			if err = fmt.Errorf("%w: %w", ErrCorrupt, err); s.corrupt != nil {
				s.corrupt(s.segment)
			}
		}
	}
	if good == 0 {
		wire.PutBuffer(buf)
		return nil, fmt.Errorf("remote segment with base offset %d, at byte %d: %w", s.segment.Base, s.at.pos, err)
	}
	s.at.pos += int64(good)
	s.unread = append(s.unread[:0], buf[good:]...)
	return buf[:good], nil
}

// fill returns a new buffer that starts with head and has the next n bytes and the peek after them.
func (s *stream) fill(head []byte, n int64) ([]byte, error) {
	size := max(int(min(n+peekBytes, s.segment.Size-s.at.pos)), len(head))
	buf := wire.GetBuffer(size)[:size]
	_, err := io.ReadFull(s, buf[copy(buf, head):])
	return buf, err
}

// verify returns the length of the intact batches at the start of buf[:n]. If that is 0, the error
// tells why. Gaps between offsets are valid, because the topic may once have been compacted.
func (s *stream) verify(buf []byte, n int64) (good int, err error) {
	indexed, unconfirmed := s.at.offset, false
	for int64(good) < n {
		var e record.Entry
		if e, _, err = record.NextEntry(buf[good:n]); err == nil {
			err = checkCRC(e)
		}
		if err != nil {
			break
		}
		following := s.segment.End
		if rest := buf[good+len(e):]; len(rest) >= peekBytes {
			following = int64(binary.BigEndian.Uint64(rest))
		}
		first, last, expected := firstOffset(e), e.LastOffset(), s.segment.Base
		if s.at.exact {
			expected = s.at.offset
		}
		if b, ok := e.Batch(); ok && first == expected-1 && b.Count() <= b.LastOffsetDelta() {
			first++ // Kafka 1.0.0 stored the batches of some clients with a base offset that is one too low
		}
		if first < expected || last < first || last >= s.segment.End || first > expected && following <= last {
			err = fmt.Errorf("a batch has offsets %d to %d, between offsets %d and %d", first, last, expected-1, following)
			break
		}
		// Without the previous batch, a gap after the first one may mean that its offset is too low.
		// The offset index must then confirm one of the batches.
		unconfirmed = (unconfirmed || !s.at.exact && following > last+1) && last != indexed
		s.at.offset, s.at.exact = last+1, true
		good += len(e)
	}
	switch {
	case unconfirmed:
		return 0, fmt.Errorf("no batch ends at offset %d, as the offset index says", indexed)
	case good == 0 && err == nil:
		return 0, errors.New("the segment is empty")
	}
	return good, err
}

func checkCRC(e record.Entry) error {
	if b, ok := e.Batch(); ok {
		return b.CheckCRC()
	}
	return record.Message(e).CheckCRC()
}

// firstOffset returns the base offset of a batch, or the last offset of a legacy message.
func firstOffset(e record.Entry) int64 { return int64(binary.BigEndian.Uint64(e)) }

// firstEntry returns the first batch of data that stream.next has returned.
func firstEntry(data []byte) record.Entry {
	size, _ := record.PeekSize(data)
	return record.Entry(data[:size])
}

// scan passes the batches that have offsets in [from, to) to visit, until that returns false. It
// bypasses the cache.
func (r *Reader) scan(ctx context.Context, s Segment, from, to int64, visit func(record.Entry) (bool, error)) error {
	at := extent{offset: s.Base, exact: true}
	if from > s.Base {
		all, err := r.divide(ctx, s)
		if err != nil {
			return err
		}
		at = all[sort.Search(len(all), func(i int) bool { return all[i].offset > from })-1]
	}
	at.end = s.Size
	in, err := r.open(ctx, s, at)
	if err != nil {
		return err
	}
	defer in.Close()
	for more := true; more && err == nil && in.at.pos < s.Size && in.at.offset < to; {
		var data []byte
		data, err = in.next(s.Size)
		for rest := data; len(rest) > 0 && more && err == nil; {
			e := firstEntry(rest)
			rest = rest[len(e):]
			more = firstOffset(e) < to
			if more && e.LastOffset() >= from {
				more, err = visit(e)
			}
		}
		wire.PutBuffer(data)
	}
	return err
}
