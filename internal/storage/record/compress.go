package record

import (
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Compress appends src, compressed, to dst. level is DefaultLevel or one of Kafka's levels for the
// codec (KIP-390): gzip 1..9 (-1: default), lz4 1..17, zstd -131072..22. If the Go encoder does not
// have that level, the nearest one is used.
func Compress(c Codec, level int, dst, src []byte) ([]byte, error) {
	e := encoder{codec: c, level: level, out: dst}
	return e.finish(src)
}

// maxPendingBytes is how many bytes of records a builder collects before it compresses them.
const maxPendingBytes = 1 << 20

// encoder compresses input that arrives in pieces, and appends it to out. It takes its codec's state
// with the first piece. An encoder that is not finished leaves that state to the garbage collector.
type encoder struct {
	codec Codec
	level int // 0 or DefaultLevel: the codec's default
	out   []byte

	begun bool
	state *encoderState // nil for the codecs that this package frames itself
	err   error
}

// write compresses a piece that is not the last. finish reports any error.
func (e *encoder) write(p []byte) {
	if !e.begun {
		e.begin(unknownSize)
	}
	switch {
	case e.err != nil:
	case e.state != nil:
		_, e.err = e.state.writer.Write(p)
		e.out = e.state.out
	case e.codec == Snappy:
		e.out = appendXerialChunks(e.out, p)
	case e.codec == LZ4:
		e.out = appendLZ4Blocks(e.out, p)
	default:
		e.out = append(e.out, p...)
	}
}

// finish compresses the last piece, and returns the output.
func (e *encoder) finish(last []byte) ([]byte, error) {
	if !e.begun {
		e.begin(int64(len(last)))
	}
	e.write(last)
	switch {
	case e.err != nil:
		return nil, e.err
	case e.state != nil:
		return e.closeState()
	case e.codec == LZ4:
		return appendLZ4End(e.out), nil
	}
	return e.out, nil
}

const unknownSize = -1

func (e *encoder) begin(size int64) {
	e.begun = true
	kind := encoderKind(e.codec, e.level)
	switch {
	case e.codec == None:
	case e.codec < None || e.codec > Zstd:
		e.err = fmt.Errorf("compress: %s", e.codec)
	case e.codec == Snappy:
		e.out = appendXerialHeader(e.out)
	case e.codec == LZ4 && kind.variant == lz4Fast:
		e.out = appendLZ4Header(e.out)
	default:
		e.state, e.err = openEncoderState(kind, e.out, size)
	}
}

func (e *encoder) closeState() ([]byte, error) {
	s := e.state
	e.state = nil
	if err := s.writer.Close(); err != nil {
		return nil, err
	}
	out := s.out
	s.out = nil
	idle.put(encoderKind(e.codec, e.level), s, encoderBytes(e.codec, e.level))
	return out, nil
}

// encoderState is a library's encoder, with the output that it writes to.
type encoderState struct {
	writer io.WriteCloser
	out    []byte
}

func (s *encoderState) Write(p []byte) (int, error) {
	s.out = append(s.out, p...)
	return len(p), nil
}

// openEncoderState returns an encoder that appends to dst. size is that of its input, or unknownSize.
func openEncoderState(kind stateKind, dst []byte, size int64) (*encoderState, error) {
	s, _ := idle.take(kind).(*encoderState)
	if s == nil {
		w, err := newLibraryEncoder(kind)
		if err != nil {
			return nil, err
		}
		s = &encoderState{writer: w}
	}
	s.out = dst
	switch w := s.writer.(type) {
	case *gzip.Writer:
		w.Reset(s)
	case *zstd.Encoder:
		w.ResetContentSize(s, size)
	case *lz4.Writer:
		w.Reset(s)
		// Kafka's reader accepts independent blocks only, and needs no content checksum.
		return s, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.BlockChecksumOption(false),
			lz4.CompressionLevelOption(lz4Levels[kind.variant-1]), lz4.ConcurrencyOption(1))
	}
	return s, nil
}

func newLibraryEncoder(kind stateKind) (io.WriteCloser, error) {
	switch kind.codec {
	case Gzip:
		return gzip.NewWriterLevel(nil, kind.variant)
	case LZ4:
		return lz4.NewWriter(nil), nil
	}
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.EncoderLevel(kind.variant)), zstd.WithEncoderConcurrency(1),
		zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false))
}

const (
	// lz4DefaultLevel is Kafka's default. As in Kafka, it selects the fast compressor, not a
	// high-compression one.
	lz4DefaultLevel = 9
	lz4Fast         = 0 // the variant of that compressor

	zstdDefaultLevel = 3 // Kafka's default
)

var lz4Levels = [...]lz4.CompressionLevel{lz4.Level1, lz4.Level2, lz4.Level3, lz4.Level4, lz4.Level5, lz4.Level6,
	lz4.Level7, lz4.Level8, lz4.Level9}

// encoderKind maps one of Kafka's levels to the library's.
func encoderKind(c Codec, level int) stateKind {
	kind := stateKind{role: encoderRole, codec: c}
	switch {
	case c == Gzip && (level < 1 || level > gzip.BestCompression):
		kind.variant = gzip.DefaultCompression
	case c == Gzip:
		kind.variant = level
	case c == LZ4 && (level < 1 || level == lz4DefaultLevel):
		kind.variant = lz4Fast
	case c == LZ4:
		kind.variant = min(level, len(lz4Levels))
	case c == Zstd && (level == 0 || level == DefaultLevel):
		kind.variant = int(zstd.EncoderLevelFromZstd(zstdDefaultLevel))
	case c == Zstd:
		// zstdEncoderBytes has no size for the library's higher levels, and memory is reserved by it.
		kind.variant = int(min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression))
	}
	return kind
}

// zstdEncoderBytes has the size of each level's tables, window and block buffers.
var zstdEncoderBytes = [...]int{
	zstd.SpeedFastest:           3 << 20,
	zstd.SpeedDefault:           4 << 20,
	zstd.SpeedBetterCompression: 7 << 20,
	zstd.SpeedBestCompression:   37 << 20,
}

// encoderBytes returns about how much memory an encoder takes. A test compares it with the heap.
func encoderBytes(c Codec, level int) int {
	switch c {
	case None:
		return 0
	case Gzip, LZ4:
		return 1536 << 10
	case Zstd:
		return zstdEncoderBytes[encoderKind(c, level).variant]
	}
	return 128 << 10
}
