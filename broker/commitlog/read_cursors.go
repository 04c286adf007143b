package commitlog

import "sync/atomic"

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
