package segmentindex

import (
	"encoding/binary"
	"math"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// Builder builds both indexes during a scan of a segment's batches.
type Builder struct {
	base, interval int64
	Offsets, Times []byte
	Newest         TimeOffset
	indexed        int64 // byte position of the last batch indexed because of the interval
	LastOffset     int64
	LastTime       int64

	// The entries of the files that precede Offsets and Times; see Continue.
	KeptOffsets, KeptTimes int

	// Batches next to offset gaps get extra entries until the offset index has this size (gaps.go).
	gapBytes      int64
	next, lastPos int64 // the offset after the last batch, and that batch's position
}

// Continue makes a new builder add to indexes that have these numbers of entries, and these last ones.
func (b *Builder) Continue(offsets int, lastOffset []byte, times int, lastTime []byte) {
	b.KeptOffsets, b.KeptTimes = offsets, times
	if offsets > 0 {
		b.LastOffset, b.indexed = OffsetEntry(lastOffset, b.base)
	}
	if times > 0 {
		b.Newest.Timestamp, b.Newest.Offset = TimeEntry(lastTime, b.base)
		b.LastTime = b.Newest.Timestamp
	}
}

// Add takes the next batch, which starts at byte pos.
func (b *Builder) Add(e fileformat.Entry, pos int64) {
	if e.MaxTime > b.Newest.Timestamp {
		b.Newest = TimeOffset{e.MaxTime, e.Last}
	}
	if b.gapBytes > 0 {
		b.indexBesideGap(e, pos)
	}
	if pos-b.indexed <= b.interval || e.Last-b.base > math.MaxInt32 {
		// No index entry is due yet, or the entry's relative offset would overflow 32 bits.
		return
	}
	if b.KeptOffsets+len(b.Offsets) == 0 || e.Last > b.LastOffset {
		b.Offsets = binary.BigEndian.AppendUint32(b.Offsets, uint32(e.Last-b.base))
		b.Offsets = binary.BigEndian.AppendUint32(b.Offsets, uint32(pos))
		b.LastOffset = e.Last
	}
	b.AddTime()
	b.indexed = pos
}

// AddTime adds a time index entry if the largest timestamp has grown since the last one.
func (b *Builder) AddTime() {
	if b.Newest.Timestamp <= b.LastTime {
		return
	}
	b.Times = binary.BigEndian.AppendUint64(b.Times, uint64(b.Newest.Timestamp))
	b.Times = binary.BigEndian.AppendUint32(b.Times, uint32(b.Newest.Offset-b.base))
	b.LastTime = b.Newest.Timestamp
}

// NewBuilder returns a builder for the segment at base, with an entry every interval bytes.
// Batches next to gaps also get entries, while the offset index is smaller than gapBytes.
func NewBuilder(base, interval, gapBytes int64) Builder {
	return Builder{
		base: base, interval: interval, gapBytes: gapBytes,
		Newest: TimeOffset{record.NoTimestamp, base}, LastTime: record.NoTimestamp,
	}
}
