package record

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
)

// Layout of a gzip member (RFC 1952): magic, method, flags, six bytes about the file, optional
// fields, deflated data, CRC-32 and size of the content.
const (
	gzipHeaderSize  = 10
	gzipTrailerSize = 8

	gzipFlagHeaderCRC = 0x02
	gzipFlagExtra     = 0x04
	gzipFlagName      = 0x08
	gzipFlagComment   = 0x10
)

// skipGzipHeader returns the bytes after the gzip header at the start of src. Unknown flags are
// ignored, as in Java.
func skipGzipHeader(src []byte) (rest []byte, ok bool) {
	if len(src) < gzipHeaderSize || src[0] != 0x1f || src[1] != 0x8b || src[2] != 8 {
		return nil, false
	}
	flags, rest := src[3], src[gzipHeaderSize:]
	if flags&gzipFlagExtra != 0 {
		if len(rest) < 2 || len(rest) < 2+int(binary.LittleEndian.Uint16(rest)) {
			return nil, false
		}
		rest = rest[2+int(binary.LittleEndian.Uint16(rest)):]
	}
	for _, text := range []byte{gzipFlagName, gzipFlagComment} {
		if flags&text == 0 {
			continue
		}
		end := bytes.IndexByte(rest, 0)
		if end < 0 {
			return nil, false
		}
		rest = rest[end+1:]
	}
	if flags&gzipFlagHeaderCRC != 0 {
		if len(rest) < 2 || binary.LittleEndian.Uint16(rest) != uint16(crc32.ChecksumIEEE(src[:len(src)-len(rest)])) {
			return nil, false
		}
		rest = rest[2:]
	}
	return rest, true
}

// hasNextGzipMember reports whether another member follows. Java's GZIPInputStream, which Kafka
// uses, continues after a member only if a header follows and more bytes remain than the shortest
// header and a trailer take. It ignores any other trailing bytes.
func hasNextGzipMember(src []byte) bool {
	_, ok := skipGzipHeader(src)
	return ok && len(src) > gzipHeaderSize+gzipTrailerSize
}

// gunzipWhole decompresses one or more concatenated members at once.
func gunzipWhole(dst, src []byte) ([]byte, bool) {
	d := inflaters.Get().(*inflater)
	defer inflaters.Put(d)
	for {
		deflated, ok := skipGzipHeader(src)
		if !ok {
			return dst, false
		}
		begin := len(dst)
		out, rest, ok := d.inflate(dst, deflated)
		if !ok || len(rest) < gzipTrailerSize {
			return dst, false
		}
		content := out[begin:]
		if crc32.ChecksumIEEE(content) != binary.LittleEndian.Uint32(rest) || uint32(len(content)) != binary.LittleEndian.Uint32(rest[4:]) {
			return dst, false
		}
		if dst, src = out, rest[gzipTrailerSize:]; !hasNextGzipMember(src) {
			return dst, true
		}
	}
}

// gzipStream is the streaming decoder for the input that gunzipWhole accepts.
type gzipStream struct {
	src      []byte // the input, starting at the current member's deflated data
	in       *bytes.Reader
	inflater io.ReadCloser
	sum      uint32
	size     uint32
}

// reset starts decoding the gzip member at the start of src.
func (g *gzipStream) reset(src []byte, in *bytes.Reader) error {
	deflated, ok := skipGzipHeader(src)
	if !ok {
		return gzip.ErrHeader
	}
	g.src, g.in, g.sum, g.size = deflated, in, 0, 0
	in.Reset(deflated)
	if g.inflater == nil {
		g.inflater = flate.NewReader(in)
		return nil
	}
	return g.inflater.(flate.Resetter).Reset(in, nil)
}

func (g *gzipStream) Read(p []byte) (int, error) {
	for {
		n, err := g.inflater.Read(p)
		g.sum = crc32.Update(g.sum, crc32.IEEETable, p[:n])
		g.size += uint32(n)
		if err != io.EOF {
			return n, err
		}
		if n > 0 {
			return n, nil // the next Read returns EOF again
		}
		rest := g.src[len(g.src)-g.in.Len():]
		if len(rest) < gzipTrailerSize {
			return 0, io.ErrUnexpectedEOF
		}
		if binary.LittleEndian.Uint32(rest) != g.sum || binary.LittleEndian.Uint32(rest[4:]) != g.size {
			return 0, gzip.ErrChecksum
		}
		if rest = rest[gzipTrailerSize:]; !hasNextGzipMember(rest) {
			return 0, io.EOF
		}
		if err := g.reset(rest, g.in); err != nil {
			return 0, err
		}
	}
}
