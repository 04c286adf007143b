package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/record"
)

// Read sizes of a scan: small for a lookup, large for a whole segment.
const (
	SeekWindow = 4 << 10
	WalkWindow = 256 << 10
)

// Scanner walks over the entries of a segment's file from a position to a limit.
type Scanner struct {
	F      io.ReaderAt
	Name   string
	Pos    int64 // byte position of the entry that Next will return
	Limit  int64
	Window int
	// CheckCRC reads an entry of up to this size in one piece, so that EntryBytes need not read it again.
	WholeUpTo int64
	Buf       []byte
	at        int64 // the position in the file of Buf[0]
	head      [fileformat.PeekBytes]byte
}

// NewScanner returns a scanner of the bytes in [from, limit) that reads window bytes at a time.
func NewScanner(f vfs.File, from, limit int64, window int) *Scanner {
	return &Scanner{F: f, Name: f.Name(), Pos: from, Limit: limit, Window: window}
}

// seekScanners pools scanners with a small window: every fetch needs one for its lookup.
var seekScanners = sync.Pool{New: func() any { return &Scanner{Buf: make([]byte, 0, SeekWindow)} }}

// PooledScanner is like NewScanner, but takes the scanner from the pool. The caller releases it
// with Done.
func PooledScanner(f vfs.File, from, limit int64, window int) *Scanner {
	s := seekScanners.Get().(*Scanner)
	*s = Scanner{F: f, Name: f.Name(), Pos: from, Limit: limit, Window: window, Buf: s.Buf[:0]}
	return s
}

// Done returns a scanner to the pool, which invalidates the headers of its entries.
func (s *Scanner) Done() {
	s.F = nil
	if cap(s.Buf) <= SeekWindow {
		seekScanners.Put(s)
	}
}

// Fill returns the n bytes at file position pos, or fewer if the scanner's limit comes first.
func (s *Scanner) Fill(pos int64, n int64) ([]byte, error) {
	n = min(n, s.Limit-pos)
	if pos >= s.at && pos+n <= s.at+int64(len(s.Buf)) {
		return s.Buf[pos-s.at:][:n], nil
	}
	want := max(n, min(int64(s.Window), s.Limit-pos))
	var buffered []byte
	if pos >= s.at && pos < s.at+int64(len(s.Buf)) {
		buffered = s.Buf[pos-s.at:]
	}
	if int64(cap(s.Buf)) < want {
		s.Buf = make([]byte, want)
	}
	s.Buf, s.at = s.Buf[:want], pos
	kept := copy(s.Buf, buffered)
	got, err := s.F.ReadAt(s.Buf[kept:], pos+int64(kept))
	if int64(kept+got) < want {
		s.Buf = s.Buf[:0]
		return nil, &damage.ReadFailure{File: s.Name, Pos: pos, Err: logdir.ShortRead(err)}
	}
	return s.Buf[:n], nil
}

// Next returns the next entry and its position. It returns io.EOF at the limit, and a
// *CorruptionError if no complete entry starts there.
func (s *Scanner) Next() (e fileformat.Entry, pos int64, err error) {
	if s.Pos >= s.Limit {
		return fileformat.Entry{}, s.Pos, io.EOF
	}
	head, err := s.Fill(s.Pos, fileformat.PeekBytes)
	if err != nil {
		return fileformat.Entry{}, s.Pos, err
	}
	e, err = fileformat.ParseEntry(head)
	if err == nil && e.Size > s.Limit-s.Pos {
		err = fmt.Errorf("batch of %d bytes in the last %d", e.Size, s.Limit-s.Pos)
	}
	if err != nil {
		return fileformat.Entry{}, s.Pos, fileformat.CorruptAt(s.Name, s.Pos, "%v", err)
	}
	pos = s.Pos
	s.Pos += e.Size
	return e, pos, nil
}

// EntryBytes returns all bytes of the entry at pos; they are valid until the next step.
func (s *Scanner) EntryBytes(pos, size int64) ([]byte, error) { return s.Fill(pos, size) }

// CheckCRC checks the entry at pos piece by piece: beyond WholeUpTo, a damaged length must not
// decide how much memory is taken. The entry's header is not valid afterwards.
func (s *Scanner) CheckCRC(e fileformat.Entry, pos int64) error {
	if e.Size <= s.WholeUpTo {
		if _, err := s.Fill(pos, e.Size); err != nil {
			return err
		}
	}
	at, table := pos+12, crc32.IEEETable
	if e.Magic == 2 {
		at, table = pos+17, fileformat.Castagnoli
	}
	field, err := s.Fill(at, 4)
	if err != nil {
		return err
	}
	want, got := binary.BigEndian.Uint32(field), uint32(0)
	for at += 4; at < pos+e.Size; {
		n := min(pos+e.Size-at, int64(s.Window))
		if buffered := s.at + int64(len(s.Buf)) - at; at >= s.at && buffered > 0 {
			n = min(n, buffered)
		}
		piece, err := s.Fill(at, n)
		if err != nil {
			return err
		}
		got, at = crc32.Update(got, table, piece), at+n
	}
	if got != want {
		return fileformat.CorruptAt(s.Name, pos, "the batch at offset %d has CRC %d, computed %d", e.Base, want, got)
	}
	return nil
}

// Peek parses the header after the current entry without moving the buffer; false if none is there.
func (s *Scanner) Peek() (fileformat.Entry, bool) {
	n := min(fileformat.PeekBytes, s.Limit-s.Pos)
	var head []byte
	if s.Pos >= s.at && s.Pos+n <= s.at+int64(len(s.Buf)) {
		head = s.Buf[s.Pos-s.at:][:n]
	} else if n > 0 {
		head = make([]byte, n)
		got, _ := s.F.ReadAt(head, s.Pos)
		head = head[:got]
	}
	e, err := fileformat.ParseEntry(head)
	return e, err == nil
}

// KeepHeader copies an entry's header out of the buffer.
func (s *Scanner) KeepHeader(e fileformat.Entry) []byte {
	if e.Header == nil {
		return nil
	}
	return s.head[:copy(s.head[:], e.Header)]
}

// PassChecked passes the entry at pos to take, if its CRC is good.
func (s *Scanner) PassChecked(e fileformat.Entry, pos int64, take func(fileformat.Entry, []byte) error) error {
	e.Header = s.KeepHeader(e)
	if err := s.CheckCRC(e, pos); err != nil {
		return err
	}
	whole, err := s.EntryBytes(pos, e.Size)
	if err != nil {
		return err
	}
	return take(e, whole)
}

// RecordOffsets returns the first and last offset of the entry at pos. It decompresses a message of
// format v0 or v1, and returns its header's offset if that fails.
func (s *Scanner) RecordOffsets(e fileformat.Entry, pos int64) (first, last int64) {
	if e.Magic == 2 || e.Size > s.Limit-pos || s.CheckCRC(e, pos) != nil {
		return e.Base, e.Last
	}
	first, last = e.Base, e.Last
	whole, err := s.EntryBytes(pos, e.Size)
	if err != nil || fileformat.EachRecord(whole, record.Limits{}, func(r record.Record) bool {
		first, last = min(first, r.Offset), r.Offset
		return true
	}) != nil {
		return e.Base, e.Last
	}
	return first, last
}
