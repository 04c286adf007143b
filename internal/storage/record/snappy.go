package record

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/s2"
)

// Snappy data comes in two forms. librdkafka and franz-go write one raw block. Kafka itself and
// sarama write the framing of xerial's snappy-java: a header of 16 bytes, then chunks that each
// have a 4-byte length and a raw block. Blocks are decoded by golang/snappy, because the s2
// library's decoder also accepts s2 extensions, which no consumer can read.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const (
	xerialHeader = 16
	xerialBlock  = 32 << 10 // uncompressed bytes in a chunk, as in snappy-java
)

var errSnappy = errors.New("broken snappy framing")

func isXerial(src []byte) bool {
	return len(src) >= xerialHeader && string(src[:len(xerialMagic)]) == string(xerialMagic)
}

// snappyDecoder decodes the chunks of src one after the other, so that only one decompressed chunk
// is in memory at a time.
type snappyDecoder struct {
	src    []byte // the input that is not decoded yet
	raw    bool
	block  []byte // the current decompressed chunk; reused with the decoder
	unread []byte // the part of block that Read has not returned yet
}

// maxPooledSnappyBlock is the largest block buffer that a decoder keeps when it returns to its
// pool.
const maxPooledSnappyBlock = 2 * xerialBlock

func newSnappy(src []byte) (io.ReadCloser, error) {
	d, _ := snappyDecoders.Get().(*snappyDecoder)
	if d == nil {
		d = new(snappyDecoder)
	}
	d.src, d.raw, d.unread = src, !isXerial(src), nil
	return d, nil
}

func (d *snappyDecoder) Close() error {
	d.src, d.unread = nil, nil
	if cap(d.block) > maxPooledSnappyBlock {
		d.block = nil
	}
	snappyDecoders.Put(d)
	return nil
}

func (d *snappyDecoder) Read(p []byte) (int, error) {
	for len(d.unread) == 0 {
		chunk, err := d.next()
		if err != nil {
			return 0, err
		}
		// A snappy block can claim to be 4 GiB long, but no block expands by more than
		// snappyMaxRatio.
		n, err := snappy.DecodedLen(chunk)
		if err != nil {
			return 0, err
		}
		if n/snappyMaxRatio > len(chunk) {
			return 0, errSnappy
		}
		if cap(d.block) < n {
			d.block = make([]byte, n)
		}
		if d.unread, err = snappy.Decode(d.block[:n], chunk); err != nil {
			return 0, err
		}
	}
	n := copy(p, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

// largestSnappyBlock returns the decompressed size of the largest block that Read would decode.
func largestSnappyBlock(src []byte) int {
	d := snappyDecoder{src: src, raw: !isXerial(src)}
	largest := 0
	for {
		chunk, err := d.next()
		if err != nil {
			return largest
		}
		n, err := snappy.DecodedLen(chunk)
		if err != nil || n/snappyMaxRatio > len(chunk) {
			return largest
		}
		largest = max(largest, n)
	}
}

// snappyMaxRatio bounds a block's expansion: its densest element encodes a copy of 64 bytes in 3.
const snappyMaxRatio = 22

func (d *snappyDecoder) next() ([]byte, error) {
	if d.raw {
		if d.src == nil {
			return nil, io.EOF
		}
		chunk := d.src
		d.src = nil
		return chunk, nil
	}
	for isXerial(d.src) { // several framed streams may be concatenated
		d.src = d.src[xerialHeader:]
	}
	if len(d.src) == 0 {
		return nil, io.EOF
	}
	if len(d.src) < 4 {
		return nil, errSnappy
	}
	n := binary.BigEndian.Uint32(d.src)
	d.src = d.src[4:]
	if uint64(n) > uint64(len(d.src)) {
		return nil, errSnappy
	}
	chunk := d.src[:n]
	d.src = d.src[n:]
	return chunk, nil
}

// appendXerialHeader begins the framing that every Kafka client reads.
func appendXerialHeader(dst []byte) []byte {
	dst = append(dst, xerialMagic...)
	dst = binary.BigEndian.AppendUint32(dst, 1)  // the framing's version
	return binary.BigEndian.AppendUint32(dst, 1) // the oldest reader version that is compatible
}

// appendXerialChunks compresses src into chunks of that framing.
func appendXerialChunks(dst, src []byte) []byte {
	for len(src) > 0 {
		n := min(len(src), xerialBlock)
		at := len(dst)
		dst = append(dst, make([]byte, 4+s2.MaxEncodedLen(n))...)
		block := s2.EncodeSnappy(dst[at+4:], src[:n])
		binary.BigEndian.PutUint32(dst[at:], uint32(len(block)))
		dst = dst[:at+4+len(block)]
		src = src[n:]
	}
	return dst
}
