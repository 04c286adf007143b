package record

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/pierrec/lz4/v4"
)

// This file accepts only the LZ4 data that Kafka's consumers can read, which is less than the
// format allows: one frame of independent blocks. If the broker accepted any other frame, consumers
// would be stuck at its offset. Bytes after the frame are skipped.

// Values in a frame descriptor, which holds flags, the block size code, an optional content size
// and a checksum.
const (
	lz4DefaultFlags     = 0x60 // version 1, independent blocks
	lz4HasBlockSums     = 0x10
	lz4HasSize          = 0x08
	lz4HasSum           = 0x04
	lz4Stored           = 1 << 31 // flag in a block's size: the block is not compressed
	lz4MinBlockSizeCode = 4       // block size code for 64 KiB; each higher code is four times as large
	lz4MaxBlockSizeCode = 7
)

var errLZ4 = errors.New("broken LZ4 frame, or one that Kafka's consumers cannot read")

// lz4Frame holds the unread blocks of a frame.
type lz4Frame struct {
	src                 []byte
	maxBlockSize        int // in bytes
	blockChecksumSize   int // bytes of checksum after each block
	contentChecksumSize int // bytes of checksum after the end mark
}

func openLZ4(src []byte) (f lz4Frame, err error) {
	if len(src) < 7 || binary.LittleEndian.Uint32(src) != lz4Magic {
		return f, errLZ4
	}
	flags, code, head := src[4], int(src[5]>>4), 6
	if flags&^(lz4HasBlockSums|lz4HasSize|lz4HasSum) != lz4DefaultFlags || src[5]&0x0f != 0 || code < lz4MinBlockSizeCode || code > lz4MaxBlockSizeCode {
		return f, errLZ4
	}
	if flags&lz4HasSize != 0 {
		head += 8
	}
	if flags&lz4HasBlockSums != 0 {
		f.blockChecksumSize = 4
	}
	if flags&lz4HasSum != 0 {
		f.contentChecksumSize = 4
	}
	if len(src) <= head || src[head] != byte(xxh32(src[4:head])>>8) {
		return f, errLZ4
	}
	f.src, f.maxBlockSize = src[head+1:], 64<<10<<(2*(code-lz4MinBlockSizeCode))
	return f, nil
}

// next returns the next block without decompressing it, or io.EOF at the frame's end mark.
func (f *lz4Frame) next() (block []byte, stored bool, err error) {
	if len(f.src) < 4 {
		return nil, false, errLZ4
	}
	size := binary.LittleEndian.Uint32(f.src)
	n := int(size &^ lz4Stored)
	f.src = f.src[4:]
	switch {
	case size == 0:
		return nil, false, io.EOF
	// An empty block is rejected: Kafka treats it as the end mark, but other decoders do not.
	case n == 0 || n > f.maxBlockSize || n+f.blockChecksumSize > len(f.src):
		return nil, false, errLZ4
	}
	block, f.src = f.src[:n], f.src[n+f.blockChecksumSize:]
	return block, size&lz4Stored != 0, nil
}

// firstLZ4Frame returns the first frame of src.
func firstLZ4Frame(src []byte) ([]byte, error) {
	f, err := openLZ4(src)
	for err == nil {
		_, _, err = f.next()
	}
	if err != io.EOF || len(f.src) < f.contentChecksumSize {
		return nil, errLZ4
	}
	return src[:len(src)-len(f.src)+f.contentChecksumSize], nil
}

// decompressLZ4Whole decompresses, in one call, a frame that has no block checksums. As in Kafka,
// the content checksum is not verified: the batch's CRC already covers the compressed bytes.
func decompressLZ4Whole(dst, src []byte) ([]byte, bool) {
	f, err := openLZ4(src)
	if err != nil || f.blockChecksumSize > 0 {
		return dst, false
	}
	for {
		block, stored, err := f.next()
		if err != nil {
			sized := src[4]&lz4HasSize == 0 || binary.LittleEndian.Uint64(src[6:]) == uint64(len(dst))
			return dst, err == io.EOF && len(f.src) >= f.contentChecksumSize && sized
		}
		spare, n := dst[len(dst):min(cap(dst), len(dst)+f.maxBlockSize)], len(block)
		if !stored {
			if n, err = lz4.UncompressBlock(block, spare); err != nil {
				return dst, false
			}
		} else if copy(spare, block) < n {
			return dst, false
		}
		dst = dst[:len(dst)+n]
	}
}
