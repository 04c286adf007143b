package record

import (
	"encoding/binary"
	"sync"
)

// Deflate (RFC 1951), decompressed from memory into memory. A decoder of streams checks the bounds
// of its input and window at each symbol. Here they are checked once for up to six literals and a
// match:
//
//   - The output keeps outSlack spare bytes, so writes need no length check, and matches are copied
//     in words that may run past their end.
//   - Bits come from a 64-bit buffer, which is refilled eight bytes at a time without a branch.
//     Near the end of the input, they are read from a zero-padded copy (tail). Consuming those
//     zeros means that the stream is truncated, which is checked after each block.
//
// It returns no error details: on failure the caller falls back to the streaming decoder
// (whole.go).
const (
	longestMatch = 258
	outSlack     = 6 + longestMatch + 16
	// inSlack is how far one loop iteration may read ahead: a word, after advancing by up to seven
	// bytes.
	inSlack = 15
	// tailSize is the size of inflater.tail, a zero-padded copy of the end of the input. It has
	// space for fewer than inSlack input bytes, enough zeros to detect an overrun, and one
	// read-ahead.
	tailSize = 48
)

// inflater is the state of one decompression.
type inflater struct {
	dynamic codes // the current block's Huffman tables, if it has dynamic codes
	lens    [litCodes + distCodes]uint8

	all    []byte // the whole compressed input
	src    []byte // the bytes being read: either the field all or the field tail
	at     int    // index of the next byte of src that is not in bitBuffer
	base   int    // the index in the whole input at which src begins
	inTail bool   // whether src has been switched to tail
	tail   [tailSize]byte

	// bitBuffer holds the next input bits, lowest first. The bits above bitCount are valid input
	// too, but are not counted as buffered.
	bitBuffer uint64
	bitCount  uint // number of valid bits in bitBuffer, at most 63
}

var inflaters = sync.Pool{New: func() any { return new(inflater) }}

// seek moves the read position to the given byte of the input.
func (d *inflater) seek(at int) {
	d.src, d.at, d.base, d.inTail = d.all, at, 0, false
	d.bitBuffer, d.bitCount = 0, 0
}

// switchToPaddedTail switches to the padded copy of the input's end. It returns false if it is
// there already.
func (d *inflater) switchToPaddedTail() bool {
	if d.inTail {
		return false
	}
	n := copy(d.tail[:], d.src[d.at:])
	clear(d.tail[n:])
	d.src, d.at, d.base, d.inTail = d.tail[:], 0, d.at, true
	return true
}

// refill brings at least 56 bits into bitBuffer.
func (d *inflater) refill() {
	if d.at+8 > len(d.src) && !d.switchToPaddedTail() {
		d.at = tailSize - 8 // the input is exhausted, so keep reading the zero padding
	}
	d.bitBuffer |= binary.LittleEndian.Uint64(d.src[d.at:]) << (d.bitCount & 63)
	d.at += int((63 - d.bitCount) >> 3)
	d.bitCount |= 56
}

func (d *inflater) take(n uint) uint {
	v := uint(d.bitBuffer) & (1<<n - 1)
	d.bitBuffer >>= n
	d.bitCount -= n
	return v
}

// consumed returns the number of input bytes read, including a partly read one.
func (d *inflater) consumed() int { return d.base + d.at - int(d.bitCount/8) }

// inflate decompresses the stream at the start of src, appends it to dst within dst's capacity, and
// returns the rest of src. The last outSlack bytes of the capacity may stay unused.
func (d *inflater) inflate(dst, src []byte) (out, rest []byte, ok bool) {
	d.all = src
	d.seek(0)
	defer func() { d.all, d.src = nil, nil }() // the pool must not keep a request's memory alive
	buf := dst[:cap(dst)]
	begin := len(dst) // what dst already holds is not part of this stream's output
	o := begin
	for last := uint(0); last == 0; {
		d.refill()
		last = d.take(1)
		switch d.take(2) {
		case 0:
			o, ok = d.copyStoredBlock(buf, o)
		case 1:
			o, ok = d.inflateBlock(fixedCodes(), buf, o, begin)
		case 2:
			if ok = d.dynamicCodes(); ok {
				o, ok = d.inflateBlock(&d.dynamic, buf, o, begin)
			}
		default:
			ok = false
		}
		if !ok || d.consumed() > len(src) {
			return dst, nil, false
		}
	}
	return buf[:o], src[d.consumed():], true
}

// copyStoredBlock copies a block that is not compressed.
func (d *inflater) copyStoredBlock(out []byte, o int) (int, bool) {
	at := d.consumed()
	if at+4 > len(d.all) {
		return o, false
	}
	n := int(binary.LittleEndian.Uint16(d.all[at:]))
	if n != int(^binary.LittleEndian.Uint16(d.all[at+2:])) {
		return o, false
	}
	at += 4
	if at+n > len(d.all) || o+n > len(out) {
		return o, false
	}
	copy(out[o:], d.all[at:at+n])
	d.seek(at + n)
	return o + n, true
}

// inflateBlock decompresses one block with the Huffman codes c. It writes from out[o] on, and
// returns the index after the last byte written. begin is the index at which this stream's output
// starts; a match must not refer to bytes before it.
func (d *inflater) inflateBlock(c *codes, out []byte, o, begin int) (int, bool) {
	most := len(out) - outSlack
	for {
		src, at, hold, have := d.src, d.at, d.bitBuffer, d.bitCount
		for last := len(src) - inSlack; at <= last && o <= most; {
			hold |= binary.LittleEndian.Uint64(src[at:]) << (have & 63)
			at += int((63 - have) >> 3)
			have |= 56

			// The 56 buffered bits are enough for three lookups in the first table, each of one or
			// two literals. A non-literal code after them takes at most 20 bits, including its
			// extra bits.
			e := c.lit[hold&(1<<litBits-1)]
			if n := e >> literalCountShift & 3; n != 0 {
				binary.LittleEndian.PutUint16(out[o:], uint16(e>>16))
				o += int(n)
				hold >>= e & consumedMask
				have -= uint(e & consumedMask)
				e = c.lit[hold&(1<<litBits-1)]
				if n := e >> literalCountShift & 3; n != 0 {
					binary.LittleEndian.PutUint16(out[o:], uint16(e>>16))
					o += int(n)
					hold >>= e & consumedMask
					have -= uint(e & consumedMask)
					e = c.lit[hold&(1<<litBits-1)]
					if n := e >> literalCountShift & 3; n != 0 {
						binary.LittleEndian.PutUint16(out[o:], uint16(e>>16))
						o += int(n)
						hold >>= e & consumedMask
						have -= uint(e & consumedMask)
						continue
					}
				}
			}
			if e&specialEntryFlag != 0 {
				if e&subtableFlag != 0 {
					hold >>= litBits
					have -= litBits
					e = c.lit[(uint(e>>16)+uint(hold)&(1<<(e>>8&0xf)-1))&(litTableSize-1)]
					if e>>literalCountShift&3 != 0 {
						out[o] = byte(e >> 16)
						o++
						hold >>= e & consumedMask
						have -= uint(e & consumedMask)
						continue
					}
				}
				if e&endOfBlockFlag != 0 {
					d.at, d.bitBuffer, d.bitCount = at, hold>>(e&consumedMask), have-uint(e&consumedMask)
					return o, true
				}
				if e&specialEntryFlag != 0 {
					return o, false
				}
			}
			length := int(e>>16) + int(hold&(1<<(e&consumedMask)-1)>>(e>>8&0xf))
			hold >>= e & consumedMask
			have -= uint(e & consumedMask)

			hold |= binary.LittleEndian.Uint64(src[at:]) << (have & 63)
			at += int((63 - have) >> 3)
			have |= 56
			e = c.dist[hold&(1<<distBits-1)]
			if e&specialEntryFlag != 0 {
				if e&subtableFlag != 0 {
					hold >>= distBits
					have -= distBits
					e = c.dist[(uint(e>>16)+uint(hold)&(1<<(e>>8&0xf)-1))&(distTableSize-1)]
				}
				if e&specialEntryFlag != 0 {
					return o, false
				}
			}
			distance := int(e>>16) + int(hold&(1<<(e&consumedMask)-1)>>(e>>8&0xf))
			hold >>= e & consumedMask
			have -= uint(e & consumedMask)
			from := o - distance
			if from < begin {
				return o, false
			}
			end := o + length
			if distance >= 16 {
				for {
					*(*[16]byte)(out[o:]) = *(*[16]byte)(out[from:])
					o += 16
					if o >= end {
						break
					}
					from += 16
				}
			} else {
				copyNearMatch(out, o, distance, end)
			}
			o = end
		}
		d.at, d.bitBuffer, d.bitCount = at, hold, have
		if o > most || !d.switchToPaddedTail() {
			return o, false
		}
	}
}

// copyNearMatch copies a match whose distance is below 16 to out[o:end]. It may write up to 15
// bytes more.
func copyNearMatch(out []byte, o, distance, end int) {
	word := binary.LittleEndian.Uint64(out[o-distance:])
	if distance >= 8 {
		for from := o - distance; o < end; o, from = o+8, from+8 {
			binary.LittleEndian.PutUint64(out[o:], binary.LittleEndian.Uint64(out[from:]))
		}
		return
	}
	bits := uint(distance) * 8
	word &= 1<<bits - 1
	for ; bits < 64; bits *= 2 {
		word |= word << bits
	}
	for step := 8 - 8%distance; o < end; o += step {
		binary.LittleEndian.PutUint64(out[o:], word)
	}
}
