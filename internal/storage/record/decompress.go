package record

import (
	"bytes"
	"fmt"
	"io"
	"math/bits"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"
)

// decoder is a pooled decompressor over bytes in memory; Close returns it to its pool.
type decoder struct {
	io.Reader
	in      bytes.Reader
	release func()
}

func (d *decoder) Close() error {
	d.in.Reset(nil) // the pool must not keep a request's memory alive
	d.release()
	return nil
}

// These decoders are small enough to keep one for each core.
var gzipDecoders, lz4Decoders, snappyDecoders sync.Pool

// decoderStateBytes is the most that a decoder takes beside its window or block.
const decoderStateBytes = 512 << 10

// decoderBytes returns the memory that the streaming decoder takes for src, which its headers decide.
func decoderBytes(c Codec, src []byte) int {
	switch c {
	case Snappy:
		return decoderStateBytes + largestSnappyBlock(src)
	case LZ4:
		f, _ := openLZ4(src) // the decoder reports any error
		return decoderStateBytes + 2*f.maxBlockSize
	case Zstd:
		return decoderStateBytes + int(min(zstdWindow(src), maxZstdWindow))
	}
	return decoderStateBytes
}

func newDecoder(c Codec, src []byte) (io.ReadCloser, error) {
	switch c {
	case Gzip:
		return newGzip(src)
	case Snappy:
		return newSnappy(src)
	case LZ4:
		return newLZ4(src)
	case Zstd:
		return newZstd(src)
	}
	return nil, &Invalid{Err: kerr.UnsupportedCompressionType, Message: fmt.Sprintf("Unknown compression type id: %d", c)}
}

func newGzip(src []byte) (io.ReadCloser, error) {
	d, _ := gzipDecoders.Get().(*decoder)
	if d == nil {
		g := new(gzipStream)
		d = &decoder{Reader: g}
		d.release = func() {
			g.src = nil
			gzipDecoders.Put(d)
		}
	}
	if err := d.Reader.(*gzipStream).reset(src, &d.in); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func newLZ4(src []byte) (io.ReadCloser, error) {
	src, err := firstLZ4Frame(src)
	if err != nil {
		return nil, err
	}
	d, _ := lz4Decoders.Get().(*decoder)
	if d == nil {
		d = &decoder{Reader: lz4.NewReader(nil)}
		d.release = func() { lz4Decoders.Put(d) }
	}
	d.in.Reset(src)
	d.Reader.(*lz4.Reader).Reset(&d.in)
	return d, nil
}

// A zstd decoder's memory is its window, which a tiny frame may set to any size. Frames with
// windows up to maxPooledZstdWindow share pooled decoders. Larger ones (zstd levels 20 to 22) are
// decoded one at a time, with a decoder that is dropped after use.
const (
	maxPooledZstdWindow = 8 << 20
	maxZstdWindow       = 128 << 20 // what zstd's own decoder accepts by default
)

var largeZstd sync.Mutex

func newZstd(src []byte) (io.ReadCloser, error) {
	if zstdWindow(src) > maxPooledZstdWindow {
		return newLargeZstd(src)
	}
	// A decoder keeps the largest window that it has had, so it is reused only for similar ones.
	window := 1 << bits.Len(uint(max(zstdWindow(src), 1<<20)-1))
	kind := stateKind{role: streamDecoderRole, codec: Zstd, variant: window}
	d, _ := idle.take(kind).(*decoder)
	if d == nil {
		z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(maxPooledZstdWindow))
		if err != nil {
			return nil, err
		}
		d = &decoder{Reader: z}
		d.release = func() { idle.put(kind, d, decoderStateBytes+window) }
	}
	d.in.Reset(src)
	if err := d.Reader.(*zstd.Decoder).Reset(&d.in); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func newLargeZstd(src []byte) (io.ReadCloser, error) {
	largeZstd.Lock()
	d := &decoder{}
	d.in.Reset(src)
	z, err := zstd.NewReader(&d.in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(maxZstdWindow))
	if err != nil {
		largeZstd.Unlock()
		return nil, err
	}
	d.Reader = z
	d.release = func() {
		z.Close()
		largeZstd.Unlock()
	}
	return d, nil
}

// zstdWindow returns the window size that the first frame of src declares, which selects the
// decoder. A later frame fails if its window is too large for that decoder.
func zstdWindow(src []byte) uint64 {
	var h zstd.Header
	if h.Decode(src) != nil {
		return 0 // the decoder reports the error
	}
	if h.SingleSegment {
		return h.FrameContentSize
	}
	return h.WindowSize
}
