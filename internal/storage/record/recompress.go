package record

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Recompress returns a newly allocated batch with the same records in another codec. level is 0 or
// DefaultLevel for the codec's default. The records are not parsed, so their deltas and the base
// values in the header stay the same. A large batch goes from decoder to encoder in pieces.
func (b Batch) Recompress(c Codec, level int, l Limits) (Batch, error) {
	var src stream
	if err := src.open(b.Codec(), b.Payload(), l); err != nil {
		return nil, err
	}
	defer src.close()
	most := math.MaxInt32
	if l.MaxRecompressed > 0 {
		most = l.MaxRecompressed
	}
	capacity := len(b)
	if c == None {
		capacity = max(capacity, HeaderSize+src.w)
	}
	e := encoder{codec: c, level: level, out: append(make([]byte, 0, capacity), b[:HeaderSize]...)}
	for !src.fullyBuffered() {
		// Whole blocks keep LZ4 and snappy as small as when they get all records at once.
		if err := src.fill(lz4BlockSize); err != nil {
			return nil, err
		}
		e.write(src.takeBuffered())
		if len(e.out) > most {
			return nil, errRecompressedTooLarge(c, most)
		}
	}
	out, err := e.finish(src.takeBuffered())
	if err != nil {
		return nil, err
	}
	if len(out) > most {
		return nil, errRecompressedTooLarge(c, most)
	}
	binary.BigEndian.PutUint32(out[offLength:], uint32(len(out)-Overhead))
	out[offAttributes+1] = out[offAttributes+1]&^attrCodecMask | byte(c)
	Batch(out).setCRC()
	return Batch(out), nil
}

func errRecompressedTooLarge(c Codec, most int) error {
	return fmt.Errorf("%w: with compression type %s the batch exceeds the maximum configured size of %d bytes", kerr.MessageTooLarge, c, most)
}
