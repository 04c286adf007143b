package commitlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/vfs"
)

// Read sizes of a scan: small for a lookup, large for a whole segment.
const (
	seekWindow = 4 << 10
	walkWindow = 256 << 10
)

// scanner walks over the entries of a segment's file from a position to a limit.
type scanner struct {
	f      io.ReaderAt
	name   string
	pos    int64 // byte position of the entry that the next method will return
	limit  int64
	window int
	// checkCRC reads an entry of up to this size in one piece, so that entryBytes need not read it again.
	wholeUpTo int64
	buf       []byte
	at        int64 // the position in the file of buf[0]
	head      [fileformat.PeekBytes]byte
}

func newScanner(f vfs.File, from, limit int64, window int) *scanner {
	return &scanner{f: f, name: f.Name(), pos: from, limit: limit, window: window}
}

// seekScanners pools scanners with a small window: every fetch needs one for its lookup.
var seekScanners = sync.Pool{New: func() any { return &scanner{buf: make([]byte, 0, seekWindow)} }}

// pooledScanner is like newScanner, but takes the scanner from the pool. The caller releases it
// with done.
func pooledScanner(f vfs.File, from, limit int64, window int) *scanner {
	s := seekScanners.Get().(*scanner)
	*s = scanner{f: f, name: f.Name(), pos: from, limit: limit, window: window, buf: s.buf[:0]}
	return s
}

// done returns a scanner to the pool, which invalidates the headers of its entries.
func (s *scanner) done() {
	s.f = nil
	if cap(s.buf) <= seekWindow {
		seekScanners.Put(s)
	}
}

// fill returns the n bytes at file position pos, or fewer if the scanner's limit comes first.
func (s *scanner) fill(pos int64, n int64) ([]byte, error) {
	n = min(n, s.limit-pos)
	if pos >= s.at && pos+n <= s.at+int64(len(s.buf)) {
		return s.buf[pos-s.at:][:n], nil
	}
	want := max(n, min(int64(s.window), s.limit-pos))
	var buffered []byte
	if pos >= s.at && pos < s.at+int64(len(s.buf)) {
		buffered = s.buf[pos-s.at:]
	}
	if int64(cap(s.buf)) < want {
		s.buf = make([]byte, want)
	}
	s.buf, s.at = s.buf[:want], pos
	kept := copy(s.buf, buffered)
	got, err := s.f.ReadAt(s.buf[kept:], pos+int64(kept))
	if int64(kept+got) < want {
		s.buf = s.buf[:0]
		return nil, &readFailure{s.name, pos, logdir.ShortRead(err)}
	}
	return s.buf[:n], nil
}

// next returns the next entry and its position. It returns io.EOF at the limit, and a
// *CorruptionError if no complete entry starts there.
func (s *scanner) next() (e fileformat.Entry, pos int64, err error) {
	if s.pos >= s.limit {
		return fileformat.Entry{}, s.pos, io.EOF
	}
	head, err := s.fill(s.pos, fileformat.PeekBytes)
	if err != nil {
		return fileformat.Entry{}, s.pos, err
	}
	e, err = fileformat.ParseEntry(head)
	if err == nil && e.Size > s.limit-s.pos {
		err = fmt.Errorf("batch of %d bytes in the last %d", e.Size, s.limit-s.pos)
	}
	if err != nil {
		return fileformat.Entry{}, s.pos, corruptAt(s.name, s.pos, "%v", err)
	}
	pos = s.pos
	s.pos += e.Size
	return e, pos, nil
}

// entryBytes returns all bytes of the entry at pos; they are valid until the next step.
func (s *scanner) entryBytes(pos, size int64) ([]byte, error) { return s.fill(pos, size) }

// checkCRC checks the entry at pos piece by piece: beyond wholeUpTo, a damaged length must not
// decide how much memory is taken. The entry's header is not valid afterwards.
func (s *scanner) checkCRC(e fileformat.Entry, pos int64) error {
	if e.Size <= s.wholeUpTo {
		if _, err := s.fill(pos, e.Size); err != nil {
			return err
		}
	}
	at, table := pos+12, crc32.IEEETable
	if e.Magic == 2 {
		at, table = pos+17, fileformat.Castagnoli
	}
	field, err := s.fill(at, 4)
	if err != nil {
		return err
	}
	want, got := binary.BigEndian.Uint32(field), uint32(0)
	for at += 4; at < pos+e.Size; {
		n := min(pos+e.Size-at, int64(s.window))
		if buffered := s.at + int64(len(s.buf)) - at; at >= s.at && buffered > 0 {
			n = min(n, buffered)
		}
		piece, err := s.fill(at, n)
		if err != nil {
			return err
		}
		got, at = crc32.Update(got, table, piece), at+n
	}
	if got != want {
		return corruptAt(s.name, pos, "the batch at offset %d has CRC %d, computed %d", e.Base, want, got)
	}
	return nil
}

// peek parses the header after the current entry without moving the buffer; false if none is there.
func (s *scanner) peek() (fileformat.Entry, bool) {
	n := min(fileformat.PeekBytes, s.limit-s.pos)
	var head []byte
	if s.pos >= s.at && s.pos+n <= s.at+int64(len(s.buf)) {
		head = s.buf[s.pos-s.at:][:n]
	} else if n > 0 {
		head = make([]byte, n)
		got, _ := s.f.ReadAt(head, s.pos)
		head = head[:got]
	}
	e, err := fileformat.ParseEntry(head)
	return e, err == nil
}

// keepHeader copies an entry's header out of the buffer.
func (s *scanner) keepHeader(e fileformat.Entry) []byte {
	if e.Header == nil {
		return nil
	}
	return s.head[:copy(s.head[:], e.Header)]
}
