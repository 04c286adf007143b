package record

import (
	"encoding/binary"
	"math/bits"
	"sync"
)

// This is the fast LZ4 compressor. It uses the algorithm and hash table of the C library that Java
// clients and brokers use, so its output has the same size. It is 1.5 times as fast as the Go
// library that is used here for decompression and the higher levels. The table fits in the L1
// cache, and each block is copied to a buffer in which every 16-bit index is valid, so Go needs no
// bounds checks.
//
// A block is a series of sequences. Each has literal bytes and then a match, which repeats earlier
// bytes:
//
//	token     1 byte   literal count and match length - 4, four bits each; 15 means "continued"
//	more      n bytes  added to the literal count, up to the first byte that is not 255
//	literals
//	offset    2 bytes  little endian, how far back the match begins
//	more      n bytes  added to the match length in the same way
//
// The last sequence ends after its literals. No match begins in the last 12 bytes or reaches into
// the last 5.
const (
	lz4BlockSize    = 1 << 16
	lz4MinMatch     = 4
	lz4MatchLimit   = 12
	lz4LastLiterals = 5
	lz4TableBits    = 13
	// After every 2^lz4SkipShift failed match attempts, the search advances by one more byte per
	// attempt.
	lz4SkipShift = 6
)

type lz4Encoder struct {
	table [1 << lz4TableBits]uint16 // last position, by hash of four bytes
	src   [lz4BlockSize + 16]byte   // the block, and room to read past its end
	out   [lz4BlockSize + lz4BlockSize/255 + 32]byte
}

var lz4FastEncoders = sync.Pool{New: func() any { return new(lz4Encoder) }}

// appendLZ4Header begins a frame of independent blocks of 64 KiB, without checksum of the content.
func appendLZ4Header(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, lz4Magic)
	descriptor := [2]byte{lz4DefaultFlags, lz4MinBlockSizeCode << 4}
	return append(dst, descriptor[0], descriptor[1], byte(xxh32(descriptor[:])>>8))
}

// appendLZ4End ends a frame.
func appendLZ4End(dst []byte) []byte { return append(dst, 0, 0, 0, 0) }

// appendLZ4Blocks appends src as blocks of a frame.
func appendLZ4Blocks(dst, src []byte) []byte {
	e := lz4FastEncoders.Get().(*lz4Encoder)
	defer lz4FastEncoders.Put(e)
	for len(src) > 0 {
		block := src[:min(len(src), lz4BlockSize)]
		src = src[len(block):]
		if packed := e.compress(block); len(packed) < len(block) {
			dst = append(binary.LittleEndian.AppendUint32(dst, uint32(len(packed))), packed...)
		} else {
			dst = append(binary.LittleEndian.AppendUint32(dst, uint32(len(block))|lz4Stored), block...)
		}
	}
	return dst
}

// compress returns the compressed block, which is valid until the next call. The input must not be
// larger than lz4BlockSize.
func (e *lz4Encoder) compress(block []byte) []byte {
	size := copy(e.src[:lz4BlockSize], block)
	if size > lz4MatchLimit {
		e.table = [1 << lz4TableBits]uint16{}
	}
	src, table := &e.src, &e.table
	o, anchor := 0, 0 // everything before anchor is already encoded
	limit, ends := size-lz4MatchLimit, size-lz4LastLiterals
	i := 1 // start at 1: an empty table slot points to byte 0
search:
	for i <= limit {
		var offset int
		for probes := 1 << lz4SkipShift; ; probes++ {
			x := load32(src, i)
			h := lz4Hash(x)
			ref := int(table[h])
			table[h] = uint16(i)
			if load32(src, ref) == x {
				offset = i - ref
				break
			}
			i += probes >> lz4SkipShift
			if i > limit {
				break search
			}
		}
		for i > anchor && i > offset && src[uint16(i-1)] == src[uint16(i-1-offset)] {
			i--
		}
		next := i + lz4MinMatch
		for next < ends {
			x := load64(src, next) ^ load64(src, next-offset)
			if x != 0 {
				next += bits.TrailingZeros64(x) >> 3
				break
			}
			next += 8
		}
		next = min(next, ends)
		literals, match := i-anchor, next-i-lz4MinMatch
		if literals < 15 && match < 15 {
			w := e.out[o : o+20]
			w[0] = byte(literals<<4 | match)
			// Copying 16 bytes is cheaper than copying the exact length.
			binary.LittleEndian.PutUint64(w[1:], load64(src, anchor))
			binary.LittleEndian.PutUint64(w[9:], load64(src, anchor+8))
			binary.LittleEndian.PutUint16(w[1+literals:], uint16(offset))
			o += 1 + literals + 2
		} else {
			o = e.writeLongSequence(o, anchor, literals, offset, match)
		}
		i, anchor = next, next
		table[lz4Hash(load32(src, i-2))] = uint16(i - 2)
	}
	o = e.writeLiterals(o, anchor, size-anchor)
	return e.out[:o]
}

// load32 reads four bytes at i, which is below lz4BlockSize. The conversion to uint16 lets the
// compiler drop the bounds check.
func load32(src *[lz4BlockSize + 16]byte, i int) uint32 {
	return binary.LittleEndian.Uint32(src[uint16(i):][:4])
}

func load64(src *[lz4BlockSize + 16]byte, i int) uint64 {
	return binary.LittleEndian.Uint64(src[uint16(i):][:8])
}

// lz4Hash is Knuth's multiplicative hash of four bytes.
func lz4Hash(x uint32) uint32 { return x * 2654435761 >> (32 - lz4TableBits) }

// writeLiterals writes a token and n literals.
func (e *lz4Encoder) writeLiterals(o, from, n int) int {
	e.out[o] = byte(min(n, 15) << 4)
	o++
	if n >= 15 {
		o = e.writeExtraLength(o, n-15)
	}
	return o + copy(e.out[o:], e.src[from:from+n])
}

// writeLongSequence writes a sequence whose literal count or match length may not fit in the
// token's four bits.
func (e *lz4Encoder) writeLongSequence(o, anchor, literals, offset, match int) int {
	token := o
	o = e.writeLiterals(o, anchor, literals)
	binary.LittleEndian.PutUint16(e.out[o:], uint16(offset))
	o += 2
	e.out[token] |= byte(min(match, 15))
	if match >= 15 {
		o = e.writeExtraLength(o, match-15)
	}
	return o
}

// writeExtraLength writes the part of a length that does not fit in the token.
func (e *lz4Encoder) writeExtraLength(o, n int) int {
	for ; n >= 255; n -= 255 {
		e.out[o] = 255
		o++
	}
	e.out[o] = byte(n)
	return o + 1
}
