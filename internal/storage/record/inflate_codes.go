package record

import (
	"bytes"
	"math/bits"
	"sync"
)

// Deflate's Huffman codes are decoded by using the next input bits as an index into a table. A code
// of up to litBits or distBits bits takes one lookup. For a longer code, the first table points to
// a second table. If the codes of two literals fit in the first table's index together, one entry
// holds both literals. The layout of an entry is:
//
//	bits 0-4    number of input bits to consume: the code and its extra bits
//	bits 5-6    number of literals
//	bit 7       special entry: no literal, length or distance; without bit 12 or 13, an invalid code
//	bits 8-11   length of the code without extra bits, or the index width of the second table
//	bit 12      special entry: end of the block
//	bit 13      special entry: continue in a second table
//	bits 16-31  one or two literals, the base of a length or distance, or the second table's start
const (
	litBits  = 10
	distBits = 8

	// Each array holds the first table and all second tables. With codes of up to 15 bits, that
	// takes at most 1334 entries for literals and lengths, and 402 for distances.
	litTableSize  = 1 << 11
	distTableSize = 1 << 9

	consumedMask      = 1<<5 - 1
	literalCountShift = 5
	oneLiteral        = 1 << literalCountShift
	specialEntryFlag  = 1 << 7
	endOfBlockFlag    = 1 << 12
	subtableFlag      = 1 << 13
)

const (
	litCodes  = 286
	distCodes = 30
	// The fixed Huffman codes include two more lengths and two more distances, which are invalid in
	// a stream.
	fixedLits  = 288
	fixedDists = 32
	maxCodeLen = 15
)

// These are the table entries of all symbols, still without the length of the symbol's Huffman
// code, which entryOf adds. The entry of an invalid symbol has only the special bit.
var litEntries, distEntries, plainEntries = func() (lits, dists, plain [fixedLits]uint32) {
	for sym := range fixedLits {
		lits[sym], dists[sym], plain[sym] = specialEntryFlag, specialEntryFlag, uint32(sym)<<16|oneLiteral
	}
	copy(lits[:256], plain[:])
	lits[256] = specialEntryFlag | endOfBlockFlag
	base := 3
	for i := range litCodes - 257 {
		extra := max(i/4-1, 0)
		lits[257+i] = uint32(base)<<16 | uint32(extra)
		base += 1 << extra
	}
	// The longest match has its own code, although the previous code's range covers it.
	lits[litCodes-1] = longestMatch << 16
	base = 1
	for i := range distCodes {
		extra := max(i/2-1, 0)
		dists[i] = uint32(base)<<16 | uint32(extra)
		base += 1 << extra
	}
	return lits, dists, plain
}()

// codes holds the Huffman lookup tables of one deflate block.
type codes struct {
	lit  [litTableSize]uint32
	dist [distTableSize]uint32
}

// fixedCodes are the fixed Huffman codes of RFC 1951.
var fixedCodes = sync.OnceValue(func() *codes {
	var lits [fixedLits]uint8
	for sym := range lits {
		switch {
		case sym < 144, sym >= 280:
			lits[sym] = 8
		case sym < 256:
			lits[sym] = 9
		default:
			lits[sym] = 7
		}
	}
	c := new(codes)
	buildCodes(c.lit[:], litBits, lits[:], &litEntries)
	buildCodes(c.dist[:], distBits, bytes.Repeat([]byte{5}, fixedDists), &distEntries)
	return c
})

// codeOrder is the order in which a dynamic block stores the lengths of the Huffman code that
// encodes its other code lengths (RFC 1951, 3.2.7).
var codeOrder = [19]uint8{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}

// dynamicCodes reads the dynamic Huffman codes of a block.
func (d *inflater) dynamicCodes() bool {
	lits, dists, codes := int(d.take(5))+257, int(d.take(5))+1, int(d.take(4))+4
	if lits > litCodes || dists > distCodes {
		return false
	}
	var pre [19]uint8
	for i := range codes {
		if d.bitCount < 3 {
			d.refill()
		}
		pre[codeOrder[i]] = uint8(d.take(3))
	}
	const preBits = 7
	table := d.dynamic.lit[:1<<preBits] // borrow the literal table, which is not in use yet
	if !buildCodes(table, preBits, pre[:], &plainEntries) {
		return false
	}
	lens := d.lens[:lits+dists]
	for i := 0; i < len(lens); {
		if d.bitCount < preBits+7 {
			d.refill()
		}
		e := table[d.bitBuffer&(1<<preBits-1)]
		if e&specialEntryFlag != 0 {
			return false
		}
		d.take(uint(e & consumedMask))
		sym, again, of := e>>16, 1, uint8(0)
		switch {
		case sym < 16:
			of = uint8(sym)
		case sym == 16:
			if i == 0 {
				return false
			}
			of, again = lens[i-1], 3+int(d.take(2))
		case sym == 17:
			again = 3 + int(d.take(3))
		default:
			again = 11 + int(d.take(7))
		}
		if i+again > len(lens) {
			return false
		}
		for ; again > 0; again-- {
			lens[i] = of
			i++
		}
	}
	if lens[256] == 0 || // the end-of-block symbol must have a code
		!buildCodes(d.dynamic.lit[:], litBits, lens[:lits], &litEntries) || !buildCodes(d.dynamic.dist[:], distBits, lens[lits:], &distEntries) {
		return false
	}
	pairLiterals((*[1 << litBits]uint32)(d.dynamic.lit[:]))
	return true
}

// buildCodes fills a table for the codes whose lengths are given. It refuses lengths that form no
// prefix code. As in zlib, an incomplete code is only allowed with a single code of one bit, or
// with none.
func buildCodes(table []uint32, first uint, lens []uint8, entries *[fixedLits]uint32) bool {
	var count, start [maxCodeLen + 2]int
	for _, n := range lens {
		count[n]++
	}
	used := len(lens) - count[0]
	count[0] = 0
	space := 0
	for n := 1; n <= maxCodeLen; n++ {
		start[n+1] = start[n] + count[n]
		space += count[n] << (maxCodeLen - n)
	}
	if space > 1<<maxCodeLen || space < 1<<maxCodeLen && (used > 1 || count[1] != used) {
		return false
	}
	var sorted [fixedLits]uint16 // the symbols, sorted by code length
	at := start
	for sym, n := range lens {
		if n > 0 {
			sorted[at[n]] = uint16(sym)
			at[n]++
		}
	}

	// Huffman codes are stored highest bit first, so the table is indexed by the reversed code. The
	// table for n bits is two copies of the table for n-1 bits, plus the codes of n bits.
	code, i := uint(0), 0
	table[0] = specialEntryFlag
	for n := uint(1); n <= first; n++ {
		half := 1 << (n - 1)
		copy(table[half:2*half], table[:half])
		code <<= 1
		for ; i < start[n+1]; i++ {
			table[reversed(code, n)] = entryOf(entries[sorted[i]], n)
			code++
		}
	}
	return fillSubtables(table, first, sorted[i:used], &count, code, entries)
}

func reversed(code, n uint) uint { return uint(bits.Reverse16(uint16(code)) >> (16 - n)) }

// entryOf returns the table entry for a symbol whose code has n bits.
func entryOf(e uint32, n uint) uint32 {
	if e == specialEntryFlag {
		return e
	}
	if e&(oneLiteral|specialEntryFlag) == 0 {
		e += uint32(n) << 8 // the code's length, where the extra bits begin
	}
	return e + uint32(n)
}

// fillSubtables fills the second-level tables, for the codes that are too long for the first table,
// whose index has `first` bits. sorted holds their symbols, by code length. code is one more than
// the last code that fits the first table.
func fillSubtables(table []uint32, first uint, sorted []uint16, count *[maxCodeLen + 2]int, code uint, entries *[fixedLits]uint32) bool {
	// n is the length of the current code, and left is the number of remaining codes of that
	// length.
	n, left := first, 0
	next := uint(1) << first
	second, prefix, secondBits := uint(0), uint(1)<<first, uint(0)
	for _, sym := range sorted {
		for left == 0 {
			code <<= 1
			n++
			left = count[n]
		}
		r := reversed(code, n)
		if low := r & (1<<first - 1); low != prefix {
			prefix, second = low, next
			// The second table is indexed by the remaining bits of the longest code with this
			// prefix.
			secondBits = n - first
			for space, in := 1<<secondBits, left; in < space && secondBits+first < maxCodeLen; in = count[secondBits+first] {
				space = (space - in) << 1
				secondBits++
			}
			next += 1 << secondBits
			if next > uint(len(table)) {
				return false
			}
			table[low] = uint32(second)<<16 | specialEntryFlag | subtableFlag | uint32(secondBits)<<8
		}
		e := entryOf(entries[sym], n-first)
		for j := r >> first; j < 1<<secondBits; j += 1 << (n - first) {
			table[second+j] = e
		}
		code++
		left--
	}
	return true
}

// pairLiterals adds the following literal to each one-literal entry, where both codes fit in the
// table's index bits.
func pairLiterals(table *[1 << litBits]uint32) {
	// Go downwards: the second literal's entry has a lower index, so it has not been paired yet.
	for i := len(table) - 1; i >= 0; i-- {
		e := table[i]
		if e&oneLiteral == 0 {
			continue
		}
		n := e & consumedMask
		next := table[i>>n]
		if next&oneLiteral != 0 && n+next&consumedMask <= litBits {
			table[i] = e&^oneLiteral + oneLiteral<<1 + next&consumedMask + next&^0xffff<<8
		}
	}
}
