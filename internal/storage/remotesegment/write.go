package remotesegment

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"sync"
	"time"

	"barnabas/internal/base/wait"
)

// Upload is a segment to be written. The offsets, times, broker id and epochs are those of its
// COPY_SEGMENT_STARTED record; the manifest repeats them.
type Upload struct {
	Segment        Segment
	EndOffset      int64 // EndOffset is the offset of the last record.
	MaxTimestamp   int64
	EventTimestamp int64
	BrokerID       int32
	Epochs         map[int32]int64 // Epochs maps each leader epoch to its start offset.

	// Records must yield exactly Size bytes. It is read up to io.EOF before the object is completed,
	// so a reader that verifies the records can still fail the upload at their end.
	Records io.Reader
	Size    int64
	// Indexes is indexed by IndexType. A segment without aborted transactions has no TransactionIndex.
	Indexes [indexTypes][]byte
}

// Write stores a segment's objects and confirms them. It returns the custom metadata for the
// COPY_SEGMENT_FINISHED record, which is nil unless custom.metadata.fields.include is set. After an
// error, some objects may exist; Delete removes them.
func (s *Storage) Write(ctx context.Context, u Upload) (customMetadata []byte, err error) {
	if err := u.Segment.Partition.check(); err != nil {
		return nil, err
	}
	base := location{s.config.prefix, u.Segment.path()}
	if u.Size <= 0 || u.Size > math.MaxInt32 {
		return nil, s.failed("writing", base, fmt.Errorf("a segment cannot have %d bytes", u.Size))
	}
	var total int64
	put := func(suffix string, r io.Reader) error {
		if s.config.uploadRate > 0 {
			r = &pacedReader{ctx, r, &s.pacer, s.config.uploadRate}
		}
		size, err := s.store.Put(ctx, base.with(suffix).key(), r)
		total += size
		return s.failed("writing", base.with(suffix), err)
	}

	records := bufio.NewReader(&exactReader{r: u.Records, left: u.Size})
	c := codec{compressed: s.config.compress}
	if s.config.compressHeuristic {
		head, err := records.Peek(int(min(u.Size, batchHeadSize)))
		if err != nil {
			return nil, s.failed("writing", base, err)
		}
		c.compressed = startsUncompressed(head)
	}
	m := newManifestJSON(u, c.compressed)
	if s.config.keys != nil {
		if m.Encryption, err = s.config.keys.newDataKey(&c); err != nil {
			return nil, s.failed("writing", base, err)
		}
	}
	chunks := &chunkEncoder{codec: c, r: records, chunkSize: s.config.chunkSize, left: u.Size}
	if c.plain() {
		err = put(logSuffix, records)
	} else {
		err = put(logSuffix, chunks)
	}
	if err != nil {
		return nil, err
	}
	m.ChunkIndex = newChunkIndex(c, s.config.chunkSize, u.Size, chunks.sizes)
	if err := put(indexesSuffix, bytes.NewReader(m.addIndexes(c, u.Indexes))); err != nil {
		return nil, err
	}
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	if err := put(manifestSuffix, bytes.NewReader(text)); err != nil {
		return nil, err
	}
	u.Segment.CustomMetadata = nil
	if err := s.Confirm(ctx, u.Segment, u.Size); err != nil {
		return nil, err
	}
	return encodeCustomMetadata(s.config.customFields, total, base), nil
}

// addIndexes records the indexes in the manifest and returns the content of their object.
func (m *manifestJSON) addIndexes(c codec, indexes [indexTypes][]byte) (object []byte) {
	for kind, index := range indexes {
		start := len(object)
		if len(index) > 0 {
			object = c.encrypt(object, index)
		}
		m.Indexes[indexNames[kind]] = &indexJSON{Position: int32(start), Size: int32(len(object) - start)}
		m.Metadata.IndexChecksums[indexNames[kind]] = crc32.Checksum(index, castagnoli)
	}
	if len(indexes[TransactionIndex]) == 0 {
		m.Indexes[indexNames[TransactionIndex]] = nil
	}
	return object
}

// batchHeadSize covers a batch up to the byte with its compression codec, in every message format.
const batchHeadSize = 23

// startsUncompressed reports whether the first batch of a segment has no compression codec.
func startsUncompressed(head []byte) bool {
	const magic, legacyAttributes, attributes, codecMask = 16, 17, 22, 7
	if len(head) < batchHeadSize {
		return false
	}
	if head[magic] < 2 {
		return head[legacyAttributes]&codecMask == 0
	}
	return head[attributes]&codecMask == 0
}

// exactReader fails unless its source yields exactly the expected number of bytes. Its first error
// is permanent, because io.ReadFull drops an error that comes together with the last bytes.
type exactReader struct {
	r    io.Reader
	left int64
	err  error
}

func (e *exactReader) Read(p []byte) (n int, _ error) {
	if e.err != nil {
		return 0, e.err
	}
	n, e.err = e.r.Read(p)
	e.left -= int64(n)
	if e.left < 0 || e.err == io.EOF && e.left > 0 {
		e.err = fmt.Errorf("the local segment differs from its expected size by %+d bytes", -e.left)
	}
	return n, e.err
}

// pacer spaces the bytes of all uploads, for upload.rate.limit.bytes.per.second.
type pacer struct {
	mu   sync.Mutex
	next time.Time
}

// reserve returns how long to wait before n more bytes are sent. Unused time is credited for up to a
// second, so that the time spent in requests does not lower the rate.
func (p *pacer) reserve(now time.Time, n int, rate int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if earliest := now.Add(-time.Second); p.next.Before(earliest) {
		p.next = earliest
	}
	p.next = p.next.Add(time.Duration(int64(n) * int64(time.Second) / rate))
	return p.next.Sub(now)
}

type pacedReader struct {
	ctx   context.Context
	r     io.Reader
	pacer *pacer
	rate  int64
}

func (r *pacedReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p[:min(len(p), 256<<10)])
	if delay := r.pacer.reserve(time.Now(), n, r.rate); delay > 0 {
		if !wait.For(r.ctx, delay) {
			return 0, r.ctx.Err()
		}
	}
	return n, err
}
