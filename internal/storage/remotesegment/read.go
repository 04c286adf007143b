package remotesegment

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"strings"

	"barnabas/internal/host/objectstore"
)

// Reader reads one remote segment. It holds the parsed manifest and no connection, so it needs no
// closing. It is immutable and safe for concurrent use, and callers should cache it.
type Reader struct {
	storage   *Storage
	base      location
	codec     codec
	chunks    chunkIndex
	indexes   [indexTypes]indexJSON
	checksums map[string]uint32
	endOffset int64
}

// Open downloads a segment's manifest.
func (s *Storage) Open(ctx context.Context, segment Segment) (*Reader, error) {
	if err := segment.Partition.check(); err != nil {
		return nil, err
	}
	r := &Reader{storage: s, base: location{s.config.prefix, segment.path()}}
	if prefix, ok := recordedPrefix(segment.CustomMetadata); ok {
		r.base.prefix = prefix
	}
	l := r.base.with(manifestSuffix)
	text, err := s.readAll(ctx, l, 0, objectstore.Whole)
	if err == nil {
		err = r.parseManifest(text, segment)
	}
	if err != nil {
		return nil, s.failed("reading", l, err)
	}
	return r, nil
}

// Confirm checks that this broker can read the manifest of a segment with size bytes of records, and
// that the other two objects can be read and have the sizes that the manifest gives.
func (s *Storage) Confirm(ctx context.Context, segment Segment, size int64) error {
	r, err := s.Open(ctx, segment)
	if err != nil {
		return err
	}
	if r.Size() != size {
		err := fmt.Errorf("%w: it describes %d bytes of records instead of %d", ErrCorrupt, r.Size(), size)
		return s.failed("checking", r.base.with(manifestSuffix), err)
	}
	check := func(suffix string, want int64) error {
		got, err := s.store.Size(ctx, r.base.with(suffix).key())
		if err == nil && got != want {
			err = fmt.Errorf("%w: it has %d bytes instead of %d", ErrCorrupt, got, want)
		} else if err == nil && want > 0 {
			_, err = s.readAll(ctx, r.base.with(suffix), want-1, 1) // An archived object has a size too.
		}
		return s.failed("checking", r.base.with(suffix), err)
	}
	if err := check(logSuffix, r.chunks.storedPosition(r.chunks.count())); err != nil {
		return err
	}
	var end int64
	for _, index := range r.indexes {
		end = max(end, int64(index.Position)+int64(index.Size))
	}
	return check(indexesSuffix, end)
}

// Size returns the size of the records, as in the local segment file.
func (r *Reader) Size() int64 { return r.chunks.size }

// EndOffset returns the offset of the last record, or -1 if the manifest does not give it.
func (r *Reader) EndOffset() int64 { return r.endOffset }

// Index downloads an index. For an empty or absent one it returns nil without a request.
func (r *Reader) Index(ctx context.Context, kind IndexType) (b []byte, err error) {
	l := r.base.with(indexesSuffix)
	if index := r.indexes[kind]; index.Size > 0 {
		if b, err = r.storage.readAll(ctx, l, int64(index.Position), int64(index.Size)); err == nil {
			b, err = r.codec.decrypt(b)
		}
	}
	if want, ok := r.checksums[indexNames[kind]]; ok && err == nil && crc32.Checksum(b, castagnoli) != want {
		err = fmt.Errorf("%w: the %s index does not match its checksum", ErrCorrupt, indexNames[kind])
	}
	if err != nil {
		return nil, r.storage.failed("reading", l, err)
	}
	return b, nil
}

// Records streams the bytes of the segment file from position from up to, but not including,
// position to, or up to the segment's end if that comes first. The stream uses one request, never
// returns io.EOF early, and must be closed. A compressed or encrypted segment costs up to two pooled
// buffers of its chunk size per stream. The caller verifies the checksums of the batches.
func (r *Reader) Records(ctx context.Context, from, to int64) (io.ReadCloser, error) {
	l := r.base.with(logSuffix)
	to = min(to, r.Size())
	if from < 0 || from > to {
		return nil, r.storage.failed("reading", l, fmt.Errorf("bytes %d to %d are not within its %d bytes", from, to, r.Size()))
	}
	if from == to {
		return io.NopCloser(strings.NewReader("")), nil
	}
	start, end := from, to
	if !r.codec.plain() {
		start, end = r.chunks.storedPosition(from/r.chunks.chunkSize), r.chunks.storedPosition((to-1)/r.chunks.chunkSize+1)
	}
	body, err := r.storage.store.Get(ctx, l.key(), start, end-start)
	if err != nil {
		return nil, r.storage.failed("reading", l, err)
	}
	if !r.codec.plain() {
		body = &chunkDecoder{codec: r.codec, chunks: r.chunks, body: body, position: from, end: to}
	}
	return recordStream{body, r.storage, l}, nil
}

// recordStream adds the key and the store to the errors of a stream.
type recordStream struct {
	io.ReadCloser
	storage  *Storage
	location location
}

func (s recordStream) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	if err != io.EOF {
		err = s.storage.failed("reading", s.location, err)
	}
	return n, err
}

// Alignment returns the chunk size if new segments are compressed or encrypted, and otherwise 0.
func (s *Storage) Alignment() int64 {
	if s.config.compress || s.config.keys != nil {
		return s.config.chunkSize
	}
	return 0
}
