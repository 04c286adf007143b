package remotesegment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// chunkIndex maps chunks, which all have the same original size except the last, to stored positions.
type chunkIndex struct {
	size, chunkSize int64
	overhead        int64   // Without compression, each chunk grows by this many bytes.
	positions       []int64 // With compression, these are the starts of the chunks and the end of the last.
}

func (c chunkIndex) count() int64 { return (c.size + c.chunkSize - 1) / c.chunkSize }

// storedPosition returns where chunk i starts in the object. For i == count, it is the object's size.
func (c chunkIndex) storedPosition(i int64) int64 {
	if c.positions != nil {
		return c.positions[i]
	}
	return min(i*c.chunkSize, c.size) + i*c.overhead
}

type chunkIndexJSON struct {
	Type        string `json:"type"`
	ChunkSize   int32  `json:"originalChunkSize"`
	Size        int32  `json:"originalFileSize"`
	StoredSize  int64  `json:"transformedChunkSize,omitempty"`
	FinalSize   int64  `json:"finalTransformedChunkSize,omitempty"`
	StoredSizes []byte `json:"transformedChunks,omitempty"`
}

// newChunkIndex describes the chunks for the manifest. It needs their sizes only with compression.
func newChunkIndex(c codec, chunkSize, size int64, sizes []int64) chunkIndexJSON {
	j := chunkIndexJSON{Type: "fixed", ChunkSize: int32(chunkSize), Size: int32(size)}
	if c.compressed {
		j.Type, j.StoredSizes = "variable", zstdEncoder().EncodeAll(encodeSizes(sizes), nil)
	} else {
		j.StoredSize, j.FinalSize = chunkSize+c.overhead(), (size-1)%chunkSize+1+c.overhead()
	}
	return j
}

func (j chunkIndexJSON) parse(c codec) (chunkIndex, error) {
	index := chunkIndex{size: int64(j.Size), chunkSize: int64(j.ChunkSize), overhead: c.overhead()}
	if j.Size <= 0 || j.ChunkSize <= 0 || j.ChunkSize > maxChunkSize {
		return index, fmt.Errorf("it describes %d bytes in chunks of %d", j.Size, j.ChunkSize)
	}
	if !c.compressed {
		want := newChunkIndex(c, index.chunkSize, index.size, nil)
		if j.Type != want.Type || j.StoredSize != want.StoredSize || j.FinalSize != want.FinalSize {
			return index, errors.New("its chunk sizes contradict each other")
		}
		return index, nil
	}
	var header zstd.Header
	if err := header.Decode(j.StoredSizes); err != nil || header.FrameContentSize > maxManifestSize {
		return index, errChunkSizes
	}
	encoded, err := zstdDecoder().DecodeAll(j.StoredSizes, make([]byte, 0, header.FrameContentSize))
	if err != nil {
		return index, errChunkSizes
	}
	sizes, ok := decodeSizes(encoded, index.count())
	if !ok {
		return index, errChunkSizes
	}
	// Compression enlarges a chunk only slightly. The limit keeps a corrupt size from being allocated.
	largest := min(index.chunkSize, index.size)
	index.positions = make([]int64, 1, len(sizes)+1)
	for i, size := range sizes {
		if size == 0 || size > largest+largest/64+1024 {
			return index, errChunkSizes
		}
		index.positions = append(index.positions, index.positions[i]+size)
	}
	return index, nil
}

var errChunkSizes = errors.New("its list of chunk sizes is malformed")

// encodeSizes writes the count, then all sizes but the last as differences from their minimum, then
// the last size. The differences are preceded by that minimum and by their width in bytes.
func encodeSizes(sizes []int64) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(len(sizes)))
	if others := sizes[:len(sizes)-1]; len(others) > 0 {
		base := slices.Min(others)
		width := max(1, (bits.Len64(uint64(slices.Max(others)-base))+7)/8)
		b = append(binary.BigEndian.AppendUint32(b, uint32(base)), byte(width))
		for _, size := range others {
			for shift := 8 * (width - 1); shift >= 0; shift -= 8 {
				b = append(b, byte((size-base)>>shift))
			}
		}
	}
	return binary.BigEndian.AppendUint32(b, uint32(sizes[len(sizes)-1]))
}

func decodeSizes(b []byte, count int64) (sizes []int64, ok bool) {
	take := func(width int64) (value int64) {
		for _, digit := range b[:width] {
			value = value<<8 | int64(digit)
		}
		b = b[width:]
		return value
	}
	if len(b) < 8 || take(4) != count {
		return nil, false
	}
	if count > 1 && len(b) > 5 {
		base, width := take(4), take(1)
		if width < 1 || width > 4 || int64(len(b)) != (count-1)*width+4 {
			return nil, false
		}
		for range count - 1 {
			sizes = append(sizes, base+take(width))
		}
	}
	sizes = append(sizes, take(4))
	return sizes, len(b) == 0 && int64(len(sizes)) == count
}
