package record

import (
	"io"
	"math"
	"sync"
)

// stream reads the records of a batch through a window. The window is the payload itself if that is
// uncompressed, or a pooled buffer with all decompressed records if they are small (whole.go).
// Otherwise a pooled decoder fills it on demand. So reading a batch needs memory for its largest
// record only, and the window grows with the actual bytes, never with a declared length.
type stream struct {
	codec Codec
	// src is the decoder, or nil once all remaining bytes are in buf. Closing it returns it to its
	// pool.
	src          io.ReadCloser
	buf          []byte
	r, w         int // buf[r:w] is decompressed and not yet read
	decompressed int // bytes that the decoder has returned
	limits       Limits
	pooled       *[]byte
	whole        bool // the buffer in pooled is from takeWholeBuffer
}

// windowSize is the size of the pooled buffers into which a stream decompresses.
const windowSize = 32 << 10

var windows = sync.Pool{New: func() any { b := make([]byte, windowSize); return &b }}

func (s *stream) open(c Codec, payload []byte, l Limits) error {
	if c == None {
		*s = stream{buf: payload, w: len(payload)}
		return nil
	}
	if s.openSmall(c, payload, l) || s.openWhole(c, payload, l, maxOneShotBytes) {
		return nil
	}
	if err := l.allowance.admitDecoder(decoderBytes(c, payload)); err != nil {
		return err
	}
	return s.openDecoder(c, payload, l)
}

func (s *stream) openDecoder(c Codec, payload []byte, l Limits) error {
	src, err := newDecoder(c, payload)
	if err != nil {
		return decompressError(c, err)
	}
	w := windows.Get().(*[]byte)
	*s = stream{codec: c, src: src, buf: *w, pooled: w, limits: l}
	return nil
}

// openSmall is openWhole for a small payload and buffer.
func (s *stream) openSmall(c Codec, payload []byte, l Limits) bool {
	return len(payload) <= maxSmallPayload && s.openWhole(c, payload, l, smallBufferBytes)
}

// openWhole decompresses everything at once, if it fits into a buffer of the given size.
func (s *stream) openWhole(c Codec, payload []byte, l Limits, size int) bool {
	if len(payload) > size {
		return false
	}
	w := takeWholeBuffer(size)
	out, ok := decompressWhole(c, (*w)[:0], payload)
	if !ok || len(out) > l.max() {
		putWholeBuffer(w)
		return false
	}
	*s = stream{codec: c, buf: out, w: len(out), pooled: w, whole: true}
	return true
}

func (s *stream) close() {
	s.closeDecoder()
	switch {
	case s.pooled == nil:
	case s.whole:
		putWholeBuffer(s.pooled)
	default:
		windows.Put(s.pooled)
	}
	s.pooled = nil
}

func (s *stream) closeDecoder() {
	if s.src != nil {
		s.src.Close() // closing a decoder cannot fail
		s.src = nil
	}
}

// fill makes at least n bytes readable unless the records end before that.
func (s *stream) fill(n int) error {
	for s.w-s.r < n && s.src != nil {
		if s.r > 0 {
			s.w = copy(s.buf, s.buf[s.r:s.w])
			s.r = 0
		}
		if s.w == len(s.buf) {
			if err := s.growWindow(); err != nil {
				return err
			}
		}
		k, err := s.src.Read(s.buf[s.w:])
		s.w += k
		s.decompressed += k
		if s.decompressed > s.limits.max() {
			return errDecompressedTooLarge(s.codec, s.limits)
		}
		if err == io.EOF {
			s.closeDecoder()
		} else if err != nil {
			return decompressError(s.codec, err)
		}
	}
	return nil
}

// growWindow doubles the window, but not beyond the byte that would exceed the limit.
func (s *stream) growWindow() error {
	size := len(s.buf) + min(len(s.buf)-1, s.limits.max()-s.decompressed) + 1
	if err := s.limits.allowance.admitWindow(size); err != nil {
		return err
	}
	larger := make([]byte, size)
	copy(larger, s.buf)
	s.buf = larger
	return nil
}

// takeBuffered reads the bytes that are in the window. They are valid until the next call of fill.
func (s *stream) takeBuffered() []byte {
	p := s.buf[s.r:s.w]
	s.r = s.w
	return p
}

// readRemaining decompresses and returns all remaining bytes. They are valid until the stream is
// closed.
func (s *stream) readRemaining() ([]byte, error) {
	if err := s.fill(math.MaxInt); err != nil {
		return nil, err
	}
	return s.buf[s.r:s.w], nil
}

// fullyBuffered reports whether all remaining records are in the window. If so, the slices that the
// record method returns stay valid until the stream is closed.
func (s *stream) fullyBuffered() bool { return s.src == nil }

// peekRecordSize makes the start of the next record readable, and returns the record's size
// including its length field.
func (s *stream) peekRecordSize() (size int, err error) {
	if s.w-s.r < maxVarint {
		if err := s.fill(maxVarint); err != nil {
			return 0, err
		}
	}
	length, n := readVarint(s.buf[s.r:s.w], 0)
	if n < 0 {
		return 0, invalidf(badEnd)
	}
	if length < 0 {
		return 0, invalidf(badLength)
	}
	return n + int(length), nil
}

// record returns the bytes of the next record, valid until the next call.
func (s *stream) record() ([]byte, error) {
	size, err := s.peekRecordSize()
	if err != nil {
		return nil, err
	}
	if s.w-s.r < size {
		if err := s.fill(size); err != nil {
			return nil, err
		}
		if s.w-s.r < size {
			return nil, invalidf(badLength)
		}
	}
	p := s.buf[s.r : s.r+size]
	s.r += size
	return p, nil
}

// next is like the record method, and also stores the positions of the record's fields in r.
func (s *stream) next(r *scannedRecord) (raw []byte, err error) {
	var reason string
	// Everything is in the window, so scan the record without reading its length first.
	if s.fullyBuffered() {
		var size int
		size, reason = r.scan(s.buf[s.r:s.w])
		raw = s.buf[s.r : s.r+size]
		s.r += size
	} else {
		if raw, err = s.record(); err != nil {
			return nil, err
		}
		_, reason = r.scan(raw)
	}
	if reason != "" {
		return nil, invalid(reason)
	}
	return raw, nil
}

// hasTrailingBytes reports whether there are bytes after the last record.
func (s *stream) hasTrailingBytes() (bool, error) {
	err := s.fill(1)
	return s.w > s.r, err
}

// skip skips n bytes without holding them.
func (s *stream) skip(n int) error {
	for {
		k := min(n, s.w-s.r)
		s.r += k
		n -= k
		if n == 0 {
			return nil
		}
		if err := s.fill(1); err != nil {
			return err
		}
		if s.w == s.r {
			return invalidf(badLength)
		}
	}
}

// scanLarge is like scanned.scan, for a record of size bytes that is too large to buffer. It parses
// the varints and skips the keys and values, so the positions in r are meaningless afterwards.
func (s *stream) scanLarge(r *scannedRecord, size int) error {
	left := size
	number := func() (int, error) {
		if err := s.fill(maxVarint); err != nil {
			return 0, err
		}
		v, n := readVarint(s.buf[s.r:s.w], 0)
		if n < 0 || n > left {
			return 0, invalidf(badStructure)
		}
		s.r += n
		left -= n
		return int(v), nil
	}
	bytes := func() (int, error) {
		n, err := number()
		if err != nil {
			return 0, err
		}
		if n > left {
			return 0, invalidf(badStructure)
		}
		left -= max(n, 0)
		return n, s.skip(max(n, 0))
	}

	if _, err := number(); err != nil { // skip the record's length field
		return err
	}
	if err := s.fill(1 + maxVarlong); err != nil {
		return err
	}
	head := s.buf[s.r:s.w]
	if len(head) == 0 {
		return invalidf(badLength)
	}
	r.attributes = int8(head[0])
	delta, n := readVarlong(head, 1)
	if n < 0 || n > left {
		return invalidf(badStructure)
	}
	r.timestampDelta = delta
	s.r += n
	left -= n
	offsetDelta, err := number()
	if err != nil {
		return err
	}
	r.offsetDelta = int32(offsetDelta)
	if r.keyLen, err = bytes(); err != nil {
		return err
	}
	if r.valueLen, err = bytes(); err != nil {
		return err
	}
	headers, err := number()
	if err != nil {
		return err
	}
	if headers < 0 || headers > left {
		return invalidf(badHeaderCount)
	}
	for range headers {
		if n, err := bytes(); err != nil {
			return err
		} else if n < 0 {
			return invalidf(badHeaderKey)
		}
		if _, err := bytes(); err != nil {
			return err
		}
	}
	if left != 0 {
		return invalidf(badSize)
	}
	return nil
}
