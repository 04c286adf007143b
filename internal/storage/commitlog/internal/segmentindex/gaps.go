package segmentindex

import (
	"encoding/binary"
	"math"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// No CRC covers a batch's base offset. In a compacted log, a damaged base offset can fall into an
// offset gap, where the batch overlaps no neighbour and so looks valid. To detect that, the cleaner
// adds an offset index entry for every batch next to a gap, which Kafka's format allows. If entry
// and batch disagree, the batch is compared with another replica's copy.

// indexBesideGap adds index entries for the batch at pos and for the previous batch, if there is an
// offset gap between them.
func (b *Builder) indexBesideGap(e fileformat.Entry, pos int64) {
	if e.Header != nil && e.Base > max(b.next, b.base) {
		b.IndexLast()
		b.indexExactly(e.Last, pos)
	}
	b.next, b.lastPos = e.Last+1, pos
}

// IndexLast adds an entry for the batch that was added last.
func (b *Builder) IndexLast() {
	if b.next > b.base {
		b.indexExactly(b.next-1, b.lastPos)
	}
}

func (b *Builder) indexExactly(offset, pos int64) {
	// Never index the segment's base offset: that entry would be all zeros, and would be taken for
	// preallocated space.
	if offset <= max(b.base, b.LastOffset) || offset-b.base > math.MaxInt32 || int64(len(b.Offsets)) >= b.gapBytes {
		return
	}
	b.Offsets = binary.BigEndian.AppendUint32(b.Offsets, uint32(offset-b.base))
	b.Offsets = binary.BigEndian.AppendUint32(b.Offsets, uint32(pos))
	b.LastOffset = offset
}
