package backupstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"barnabas/internal/host/objectstore"
)

// LogID names a sequence of one partition's batches with rising offsets. It is random, and below 2^53.
type LogID uint64

// TopicHash marks the extents of all topics of a name, for their erasure.
func TopicHash(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return be.Uint64(sum[:])
}

// Extent is consecutive batches of one log and one leader epoch in a data object.
type Extent struct {
	Log   LogID
	Topic uint64
	// From is the To of the log's extent before, so a missing extent cannot be taken for compacted records.
	From, To int64
	Epoch    int32
	LastCRC  uint32 // that the last batch carries
	Sparse   bool   // some offsets have no record

	size     int // without encryption
	crc      uint32
	position int64
}

const (
	extentSize = 49
	maxExtent  = 1 << 30
)

// Size returns the bytes of the batches.
func (e *Extent) Size() int64 { return int64(e.size) }

// Content is an extent to be written. Its pieces, joined, are its batches.
type Content struct {
	Extent
	Pieces [][]byte
}

// PutData stores a data object, and returns its size.
func (s *Store) PutData(ctx context.Context, key string, contents []Content) (size int64, err error) {
	h, err := s.newHeader(key)
	if err != nil {
		return 0, err
	}
	index := make([]byte, 0, extentSize*len(contents))
	for _, c := range contents {
		c.size, c.crc = 0, 0
		for _, piece := range c.Pieces {
			c.size, c.crc = c.size+len(piece), crc32.Update(c.crc, castagnoli, piece)
		}
		for _, v := range []uint64{uint64(c.Log), c.Topic, uint64(c.From), uint64(c.To)} {
			index = be.AppendUint64(index, v)
		}
		for _, v := range []uint32{uint32(c.Epoch), c.LastCRC, uint32(c.size), c.crc} {
			index = be.AppendUint32(index, v)
		}
		if index = append(index, 0); c.Sparse {
			index[len(index)-1] = 1
		}
	}
	head := h.encode(index)
	return s.put(ctx, key, head, func() io.Reader { return &dataReader{header: &h, contents: contents, current: head} })
}

// dataReader yields a data object. It encrypts one extent at a time.
type dataReader struct {
	*header
	contents        []Content
	pieces          [][]byte
	current         []byte
	joined, scratch []byte
}

func (r *dataReader) Read(p []byte) (n int, _ error) {
	for n < len(p) {
		switch {
		case len(r.current) > 0:
			copied := copy(p[n:], r.current)
			n, r.current = n+copied, r.current[copied:]
		case len(r.pieces) > 0:
			r.current, r.pieces = r.pieces[0], r.pieces[1:]
		case len(r.contents) == 0:
			return n, io.EOF
		case r.aead == nil:
			r.pieces, r.contents = r.contents[0].Pieces, r.contents[1:]
		default:
			r.joined = r.joined[:0]
			for _, piece := range r.contents[0].Pieces {
				r.joined = append(r.joined, piece...)
			}
			r.scratch = r.aead.Seal(r.scratch[:0], nil, r.joined, []byte(r.key))
			r.current, r.contents = r.scratch, r.contents[1:]
		}
	}
	return n, nil
}

// Index lists the extents of a data object. Those of one log have rising offsets.
type Index struct {
	header
	Extents []Extent
}

// Written returns when the object was last written.
func (x *Index) Written() time.Time { return x.written }

func (x *Index) end(e *Extent) int64 { return e.position + int64(e.size+x.overhead()) }

// Size returns the size of the object.
func (x *Index) Size() int64 {
	if len(x.Extents) == 0 {
		return x.size
	}
	return x.end(&x.Extents[len(x.Extents)-1])
}

func (s *Store) readIndex(key string, r io.Reader) (*Index, error) {
	h, b, err := s.readHeader(key, r)
	if err != nil {
		return nil, err
	}
	x := &Index{header: h, Extents: make([]Extent, 0, len(b)/extentSize)}
	for ; len(b) > 0; b = b[extentSize:] {
		if len(b) < extentSize || be.Uint32(b[40:]) > maxExtent {
			return nil, fmt.Errorf("%w: its index is malformed", ErrDamaged)
		}
		x.Extents = append(x.Extents, Extent{
			Log: LogID(be.Uint64(b)), Topic: be.Uint64(b[8:]), From: int64(be.Uint64(b[16:])), To: int64(be.Uint64(b[24:])),
			Epoch: int32(be.Uint32(b[32:])), LastCRC: be.Uint32(b[36:]), size: int(be.Uint32(b[40:])), crc: be.Uint32(b[44:]),
			Sparse: b[48]&1 != 0, position: x.Size(),
		})
	}
	return x, nil
}

func (s *Store) readRange(ctx context.Context, key string, position int64, b []byte) error {
	if len(b) == 0 {
		return nil
	}
	body, err := s.Objects.Get(ctx, s.prefix+key, position, int64(len(b)))
	if err != nil {
		return err
	}
	defer body.Close()
	return fill(body, b)
}

// Index reads the index of a data object.
func (s *Store) Index(ctx context.Context, key string) (x *Index, err error) {
	err = s.retry(ctx, key, func() error {
		b := make([]byte, prefixSize)
		if err := s.readRange(ctx, key, 0, b); err != nil {
			return err
		}
		size, err := restOfHeader(key, b)
		if err != nil {
			return err
		}
		b = slices.Grow(b, size)[:prefixSize+size]
		if err = s.readRange(ctx, key, prefixSize, b[prefixSize:]); err == nil {
			x, err = s.readIndex(key, bytes.NewReader(b))
		}
		return err
	})
	return x, err
}

// open checks the stored bytes of an extent, which it overwrites, and returns its batches.
func (x *Index) open(e *Extent, stored []byte) ([]byte, error) {
	batches, err := x.decrypt(stored)
	if err != nil || crc32.Checksum(batches, castagnoli) != e.crc {
		return nil, fmt.Errorf("%w: bytes %d to %d fail their checksum", ErrDamaged, e.position, x.end(e)-1)
	}
	return batches, nil
}

// ReadData reads a whole data object. It calls visit for each extent, with its batches or why they are
// damaged; the batches are valid during the call. If it reads again, it calls restart first.
func (s *Store) ReadData(ctx context.Context, key string, restart func(), visit func(e *Extent, batches []byte, damage error)) error {
	var buffer []byte
	return s.retry(ctx, key, func() error {
		restart()
		body, err := s.Objects.Get(ctx, s.prefix+key, 0, objectstore.Whole)
		if err != nil {
			return err
		}
		defer body.Close()
		x, err := s.readIndex(key, body)
		if err != nil {
			return err
		}
		var first error
		for i := range x.Extents {
			e := &x.Extents[i]
			buffer = resize(buffer, x.end(e)-e.position)
			if err := fill(body, buffer); err != nil {
				return err
			}
			batches, damage := x.open(e, buffer)
			if visit(e, batches, damage); first == nil {
				first = damage
			}
		}
		if first != nil {
			return first
		}
		return expectEnd(body)
	})
}

// resize drops the content. A new buffer has some spare space, since objects differ slightly in size.
func resize(b []byte, size int64) []byte {
	if int64(cap(b)) < size {
		return make([]byte, size, size+size/16)
	}
	return b[:size]
}
