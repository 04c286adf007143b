package commitlog

import (
	"sync/atomic"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// noOffset stands for an offset that is not known or does not exist.
const noOffset = fileformat.NoOffset

// Position is an offset together with the location of its bytes, like Kafka's LogOffsetMetadata. If
// SegmentBase is -1, only the offset is known.
type Position struct {
	Offset      int64
	SegmentBase int64 // base offset of the segment
	SegmentPos  int64 // byte position in it
}

func offsetOnly(offset int64) Position { return Position{Offset: offset, SegmentBase: -1} }

// reusable reports whether a cached position may stand for a lookup. That of an offset in a gap
// before its segment may not: a repair of the earlier segment puts the offset there.
func (a *Position) reusable() bool { return a.SegmentBase >= 0 && a.Offset >= a.SegmentBase }

// BytesSince returns the number of bytes from b to a. It returns false if they are in different
// segments, or if a location is unknown.
func (a Position) BytesSince(b Position) (int64, bool) {
	if a.SegmentBase < 0 || a.SegmentBase != b.SegmentBase {
		return 0, false
	}
	return a.SegmentPos - b.SegmentPos, true
}

// Before reports whether a is in an older segment than b.
func (a Position) Before(b Position) bool { return a.SegmentBase < b.SegmentBase }

// resolvePosition returns the position in p. If p holds only an offset, it looks the position up
// and caches it in p.
func (l *Log) resolvePosition(p *atomic.Pointer[Position]) Position {
	known := p.Load()
	if known == nil {
		return l.EndPosition()
	}
	if known.reusable() {
		return *known
	}
	found, err := l.positionOf(known.Offset)
	if err != nil {
		return *known
	}
	p.CompareAndSwap(known, &found)
	return found
}

// readCursors holds the positions at which the last readers that caught up will read next, newest
// first. They save an index lookup. There are several, because the followers and consumers of a
// busy partition are a few batches apart. A cursor is only a hint: the reader checks the batch that
// it points to, and concurrent calls may lose one.
type readCursors [4]atomic.Pointer[Position]

func (c *readCursors) find(offset int64) *Position {
	for i := range c {
		if p := c[i].Load(); p != nil && p.Offset == offset {
			return p
		}
	}
	return nil
}

func (c *readCursors) add(p Position) {
	if known := c.find(p.Offset); known != nil && *known == p {
		return
	}
	next := new(p)
	for i := 0; i < len(c) && next != nil; i++ {
		next = c[i].Swap(next)
	}
}

func (c *readCursors) clear() {
	for i := range c {
		c[i].Store(nil)
	}
}
