package commitlog

import (
	"fmt"
	"io"
	"sync"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/vfs"
)

// Checking what is read from disk.
//
// A batch's CRC leaves out its base offset, its length and its leader epoch. A wrong length fails
// the CRC. A wrong epoch disagrees with the leader epoch cache. A wrong base offset makes the batch
// overlap one of its neighbours, unless it moves within a gap that compaction left (read_gaps.go).
// A gap inside a segment is never damage by itself: bytes do not vanish from the middle of a file.

// checkedScan is a scanner that returns only entries with a good CRC and offsets in order.
type checkedScan struct {
	*scanner
	low   int64 // the lowest valid offset for the next batch
	bound int64 // all offsets of the segment are below it
}

// validatingScanner wraps sc, a scanner of this segment, so that it checks each batch's CRC and
// offsets. bound is the next segment's base offset, or the log end offset.
func (s *segment) validatingScanner(sc *scanner, bound int64) *checkedScan {
	return &checkedScan{scanner: sc, low: s.base, bound: bound}
}

// next returns the next entry, with a header that is valid until the next step.
func (c *checkedScan) next() (fileformat.Entry, int64, error) {
	e, pos, err := c.scanner.next()
	if err != nil {
		return e, pos, err
	}
	if e.FirstInOrder() < c.low || e.Last >= c.bound {
		return e, pos, corruptAt(c.name, pos, "offsets %d to %d where %d to %d may come", e.Base, e.Last, c.low, c.bound-1)
	}
	if e.Base > c.low {
		if following, ok := c.peek(); ok && following.FirstInOrder() <= e.Last {
			return e, pos, corruptAt(c.name, pos, "offsets %d to %d are followed by offset %d", e.Base, e.Last, following.Base)
		}
	}
	e.Header = c.keepHeader(e)
	if err := c.checkCRC(e, pos); err != nil {
		return e, pos, err
	}
	c.low = e.Last + 1
	return e, pos, nil
}

// checkScanners pools the scanners that check reads of older data. Their buffers grow to
// checkWindow.
var checkScanners = sync.Pool{New: func() any { return new(scanner) }}

const checkWindow = 128 << 10

// boundOfSegment returns the exclusive end offset of the i'th segment, for a reader that sees the
// log up to end.
func boundOfSegment(list []*segment, i int, end Position) int64 {
	if i+1 < len(list) {
		return list[i+1].base
	}
	return end.Offset
}

// segmentRead is a read of one segment that is to be checked.
type segmentRead struct {
	l           *Log
	s           *segment
	f           vfs.File
	from        int64 // the requested offset
	size, bound int64 // the segment's size in bytes, and its exclusive end offset

	entries   []byte // offset index entries, from the current batch on
	indexRead bool
}

// readOf returns a read of the i'th segment, which is open as f, for a reader that sees the log up to
// end. It has the same bounds as a scan for damage, which must confirm whatever a read reports.
func (l *Log) readOf(list []*segment, i int, f vfs.File, from int64, end Position) segmentRead {
	return segmentRead{l: l, s: list[i], f: f, from: from, size: l.readableSize(list[i], end), bound: boundOfSegment(list, i, end)}
}

// check returns how many of the n bytes at pos may be sent: those before the first batch that is
// corrupt or in the damage list. It returns an error if that is the very first batch. whole
// leaves out a partial last batch, which is not checked.
func (r *segmentRead) check(pos, n int64) (good, whole int64, _ error) {
	sc := checkScanners.Get().(*scanner)
	*sc = scanner{
		f: r.f, name: r.f.Name(), pos: pos, limit: r.size, window: int(min(checkWindow, n+2*fileformat.PeekBytes)), buf: sc.buf[:0],
	}
	defer func() { sc.f = nil; checkScanners.Put(sc) }()
	c := r.s.validatingScanner(sc, r.bound)
	damage, previous := r.l.damage.list(), fileformat.Entry{}
	for next := r.from; ; {
		at := sc.pos
		if at == pos+n {
			return n, n, nil
		}
		var e fileformat.Entry
		var err error
		low := c.low
		if head, ok := sc.peek(); ok && at+head.Size > pos+n && at+head.Size <= r.size {
			// Clients discard a partial batch, but its bytes must be readable for sendfile.
			if _, err = sc.fill(pos+n-1, 1); err == nil && (at == pos || head.Magic == previous.Magic) {
				return n, at - pos, nil
			} else if at > pos {
				return at - pos, at - pos, nil
			}
		} else if e, _, err = c.next(); err == nil && at == pos {
			err = r.checkFirst(c, e, pos)
		}
		if err == nil {
			err = r.checkEpoch(c, e, at, previous)
		}
		if err == nil {
			err = r.checkAgainstIndex(c, e, at, low, pos+n)
		}
		if listed := damage.First(next, e.Last+1); err == nil && listed != nil {
			err = listed.Err()
		}
		if err != nil && at == pos {
			return 0, 0, err
		}
		if err != nil {
			// Send the good batches. The next read begins with the bad batch, and gets the error.
			return at - pos, at - pos, nil
		}
		next, previous = e.Last+1, e
	}
}

// checkFirst checks that the read starts with the right batch. It does if the batch contains the
// requested offset and the next batch follows without a gap. Otherwise the preceding batches are
// checked too.
func (r *segmentRead) checkFirst(c *checkedScan, e fileformat.Entry, pos int64) error {
	following, ok := c.peek()
	if e.Base <= r.from && (ok && following.Base == e.Last+1 || e.Last+1 == r.bound) {
		return nil
	}
	_, err := r.checkBefore(pos + e.Size)
	return err
}

// checkBefore validates batches up to file position upTo, starting at a batch boundary before the
// index entry of the requested offset. It returns the offset after those batches.
func (r *segmentRead) checkBefore(upTo int64) (int64, error) {
	pos, err := r.s.lookup(r.f, r.from)
	if err == nil {
		pos, err = r.s.boundaryBefore(pos - 1)
	}
	if err != nil {
		return 0, err
	}
	sc := pooledScanner(r.f, pos, r.size, seekWindow)
	defer sc.done()
	c, before := r.s.validatingScanner(sc, r.bound), *r
	before.indexRead = false
	for sc.pos < upTo {
		low := c.low
		e, at, err := c.next()
		if err == nil {
			err = before.checkAgainstIndex(c, e, at, low, upTo)
		}
		if err != nil {
			return 0, err
		}
	}
	return c.low, nil
}

// checkEpoch compares a batch with the leader epoch cache. One damaged byte affects one batch, so
// if two consecutive batches have the same unexpected epoch, the cache is wrong.
func (r *segmentRead) checkEpoch(c *checkedScan, e fileformat.Entry, pos int64, previous fileformat.Entry) error {
	epochs := r.l.epochs.load()
	cached, agrees := epochs.Agrees(e)
	if agrees || r.l.damage.list().Knows(e.Base, e.Last+1) {
		return nil
	}
	if following, ok := c.peek(); epochs.BothDisagree(e, previous) || ok && epochs.BothDisagree(e, following) {
		r.l.damage.scheduleEpochRebuild()
		return nil
	}
	if r.l.damage.epochsRestartedAfter(e.Epoch, e.Base) {
		return nil
	}
	return corruptAt(c.name, pos, "leader epoch is %d, by %s it is %d", e.Epoch, fileformat.EpochFile, cached)
}

// checkTail checks the end of a segment before a read skips to the next one. closed means that the
// segment is not the last.
func (r *segmentRead) checkTail(limit int64, closed bool) error {
	end, err := r.checkBefore(limit)
	if err != nil && err != io.EOF {
		return err
	}
	if listed := r.l.damage.list().First(r.from, r.bound); listed != nil && limit == r.size {
		return listed.Err()
	}
	if closed && limit == r.size && !r.l.damage.gapExplained(r.s, end, r.bound) {
		return corruptAt(r.f.Name(), -1, "%s", gapCause(end, r.bound))
	}
	return nil
}

func gapCause(from, to int64) string {
	return fmt.Sprintf("it ends before offset %d, and the next segment begins at %d", from, to)
}
