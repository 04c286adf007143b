package commitlog

import (
	"cmp"
	"io"
	"sync"

	"barnabas/internal/host/pagecache"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
)

// Checking what is read from disk.
//
// A batch's CRC leaves out its base offset, its length and its leader epoch. A wrong length fails
// the CRC. A wrong epoch disagrees with the leader epoch cache. A wrong base offset makes the batch
// overlap one of its neighbours, unless it moves within a gap that compaction left.
// A gap inside a segment is never damage by itself: bytes do not vanish from the middle of a file.

// checkScanners pools the scanners that check reads of older data. Their buffers grow to
// checkWindow.
var checkScanners = sync.Pool{New: func() any { return new(segment.Scanner) }}

const checkWindow = 128 << 10

// boundOfSegment returns the exclusive end offset of the i'th segment, for a reader that sees the
// log up to end.
func boundOfSegment(list []*segment.Segment, i int, end Position) int64 {
	if i+1 < len(list) {
		return list[i+1].Base
	}
	return end.Offset
}

// segmentRead is a read of one segment that is to be checked.
type segmentRead struct {
	l           *Log
	s           *segment.Segment
	f           vfs.File
	from        int64 // the requested offset
	size, bound int64 // the segment's size in bytes, and its exclusive end offset

	// damage is the list at the start of the read. A check passes what this list knows, and so must not
	// see a later one than that by which the read refuses listed batches.
	damage *damagelist.List

	entries   []byte // offset index entries, from the current batch on
	indexRead bool
}

// readOf returns a read of the i'th segment, which is open as f, for a reader that sees the log up to
// end. It has the same bounds as a scan for damage, which must confirm whatever a read reports.
func (l *Log) readOf(list []*segment.Segment, i int, f vfs.File, from int64, end Position) segmentRead {
	return segmentRead{
		l: l, s: list[i], f: f, from: from, size: l.readableSize(list[i], end), bound: boundOfSegment(list, i, end), damage: l.damage.List(),
	}
}

// check returns how many of the n bytes at pos may be sent: those before the first batch that is
// corrupt or in the damage list. It returns an error if that is the very first batch. whole
// leaves out a partial last batch, which is not checked.
func (r *segmentRead) check(pos, n int64) (good, whole int64, _ error) {
	sc := checkScanners.Get().(*segment.Scanner)
	*sc = segment.Scanner{
		F: r.f, Name: r.f.Name(), Pos: pos, Limit: r.size, Window: int(min(checkWindow, n+2*fileformat.PeekBytes)), Buf: sc.Buf[:0],
	}
	defer func() { sc.F = nil; checkScanners.Put(sc) }()
	c := r.s.ValidatingScanner(sc, r.bound)
	var previous fileformat.Entry
	for next := r.from; ; {
		at := sc.Pos
		if at == pos+n {
			return n, n, nil
		}
		var e fileformat.Entry
		var err error
		low := c.Low
		if head, ok := sc.Peek(); ok && at+head.Size > pos+n && at+head.Size <= r.size {
			// Clients discard a partial batch, but its bytes must be readable for sendfile.
			if _, err = sc.Fill(pos+n-1, 1); err == nil && (at == pos || head.Magic == previous.Magic) {
				return n, at - pos, nil
			} else if at > pos {
				return at - pos, at - pos, nil
			}
		} else if e, _, err = c.Next(); err == nil && at == pos {
			err = r.checkFirst(c, e, pos)
		}
		if err == nil {
			err = r.checkEpoch(c, e, at, previous)
		}
		if err == nil {
			err = r.checkAgainstIndex(c, e, at, low, pos+n)
		}
		if listed := r.firstListed(next, e.Last+1); err == nil && listed != nil {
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

// firstListed returns the first damage in [from, to) that is listed now, or was at the start of the read.
func (r *segmentRead) firstListed(from, to int64) *damagelist.Range {
	return cmp.Or(r.damage.First(from, to), r.l.damage.List().First(from, to))
}

// checkFirst checks that the read starts with the right batch. It does if the batch contains the
// requested offset and the next batch follows without a gap. Otherwise the preceding batches are
// checked too.
func (r *segmentRead) checkFirst(c *segment.CheckedScan, e fileformat.Entry, pos int64) error {
	following, ok := c.Peek()
	if e.Base <= r.from && (ok && following.Base == e.Last+1 || e.Last+1 == r.bound) {
		return nil
	}
	_, err := r.checkBefore(pos + e.Size)
	return err
}

// checkBefore validates batches up to file position upTo, starting at a batch boundary before the
// index entry of the requested offset. It returns the offset after those batches.
func (r *segmentRead) checkBefore(upTo int64) (int64, error) {
	pos, err := r.s.Lookup(r.f, r.from)
	if err == nil {
		pos, err = r.s.BoundaryBefore(pos - 1)
	}
	if err != nil {
		return 0, err
	}
	sc := segment.PooledScanner(r.f, pos, r.size, segment.SeekWindow)
	defer sc.Done()
	c, before := r.s.ValidatingScanner(sc, r.bound), *r
	before.indexRead = false
	for sc.Pos < upTo {
		low := c.Low
		e, at, err := c.Next()
		if err == nil {
			err = before.checkAgainstIndex(c, e, at, low, upTo)
		}
		if err != nil {
			return 0, err
		}
	}
	return c.Low, nil
}

// checkEpoch compares a batch with the leader epochs.
func (r *segmentRead) checkEpoch(c *segment.CheckedScan, e fileformat.Entry, pos int64, previous fileformat.Entry) error {
	h := r.l.history()
	if !h.Contradicts(e) || r.damage.Knows(e.Base, e.Last+1) {
		return nil
	}
	// Kafka serves a log whose checkpoint is wrong, so reads do not wait for the rebuild of an imported one.
	alike := func(other fileformat.Entry) bool {
		return other.Size > 0 && other.Epoch == e.Epoch && h.Contradicts(other)
	}
	if following, _ := c.Peek(); e.Base < h.Imported && (alike(previous) || alike(following)) {
		r.l.damage.Suspect(r.s.Base)
		return nil
	}
	recorded, _ := h.Epochs.At(e.Last)
	return fileformat.CorruptAt(c.Name, pos, "leader epoch is %d, by %s it is %d", e.Epoch, fileformat.EpochFile, recorded)
}

// checkTail checks the end of a segment before a read skips to the next one. closed means that the
// segment is not the last.
func (r *segmentRead) checkTail(limit int64, closed bool) error {
	end, err := r.checkBefore(limit)
	if err != nil && err != io.EOF {
		return err
	}
	if listed := r.firstListed(r.from, r.bound); listed != nil && limit == r.size {
		return listed.Err()
	}
	if closed && limit == r.size && !r.l.inspector.gapExplained(r.s, end, r.bound) {
		return fileformat.CorruptAt(r.f.Name(), -1, "%s", inspect.GapCause(end, r.bound))
	}
	return nil
}

// checkAgainstIndex compares a batch next to a gap with its index entry. low is the offset after
// the previous batch, if this read has seen that batch.
func (r *segmentRead) checkAgainstIndex(c *segment.CheckedScan, e fileformat.Entry, pos, low, end int64) (err error) {
	bounds := damagelist.Span{From: low, To: r.bound}
	if following, ok := c.Peek(); ok {
		bounds.To = following.Base
	}
	if !r.s.Files.MayFollowGap(pos) || e.Base <= low && e.Last+1 >= bounds.To {
		return nil
	}
	if !r.indexRead {
		if r.entries, err = r.s.EntriesIn(pos, end); err != nil {
			r.l.damage.Suspect(r.s.Base)
			return err
		}
		r.indexRead = true
	}
	for ; len(r.entries) > 0; r.entries = r.entries[segmentindex.OffsetEntryBytes:] {
		offset, at := segmentindex.OffsetEntry(r.entries, r.s.Base)
		if at > pos {
			break
		}
		if at == pos && inspect.MayHaveWrongBaseOffset(e, offset, bounds) && !r.damage.Knows(e.Base, e.Last+1) {
			return fileformat.CorruptAt(c.Name, pos, "the batch ends with offset %d, by the index with %d", e.Last, offset)
		}
	}
	return nil
}

func (l *Log) mayBeCompacted() bool {
	return l.Config().CleanupCompact || l.cleanerCheckpoint.Load() >= 0
}

// GapIndexBytes returns the index size up to which batches next to gaps are indexed. That is half
// of the maximum index size; the other half is left for regular entries.
func (v logView) GapIndexBytes() int64 { return int64(v.Config().SegmentIndexBytes) / 2 }

// Deciding which reads need no check. A batch is checked when it arrives, and again only if it may
// have come from the disk or been changed since. Package pagecache finds that out.

// recentMs is how long after its append a batch is assumed to be unchanged. So reads at the log end
// make no system call for that, and need no check on any system.
const recentMs = 500

// recentAppends has two sampled positions in the active segment, each with the time at which it was
// appended. The newer one is first. They give an upper bound for the age of the batches after them.
type recentAppends struct {
	segment *segment.Segment
	marks   [2]struct{ pos, ms int64 }
}

// noteAppendLocked records the time of an append at pos, every recentMs/2.
func (l *Log) noteAppendLocked(s *segment.Segment, pos, nowMs int64) {
	old := l.recent.Load()
	if old != nil && old.segment == s && uint64(nowMs-old.marks[0].ms) < recentMs/2 {
		return
	}
	next := &recentAppends{s, [2]struct{ pos, ms int64 }{{pos, nowMs}, {pos, nowMs}}}
	if old != nil && old.segment == s {
		next.marks[1] = old.marks[0]
	}
	l.recent.Store(next)
}

// isRecent reports whether the batch at pos is known to be at most recentMs old.
func (l *Log) isRecent(s *segment.Segment, pos, nowMs int64) bool {
	if appends := l.recent.Load(); appends != nil && appends.segment == s {
		for _, mark := range appends.marks {
			if pos >= mark.pos {
				return uint64(nowMs-mark.ms) <= recentMs
			}
		}
	}
	return false
}

// sendable returns how many of the n bytes from a batch on may be sent, and checks them if necessary.
func (r *segmentRead) sendable(first batchStart, n int64) (int64, error) {
	// A first batch after the requested offset may come from a damaged index or base offset.
	skips := first.offset > r.from
	if !skips && r.l.isRecent(r.s, first.pos, r.l.env.nowMs()) {
		return n, nil
	}
	checked := pagecache.Of(r.f)
	if !skips && r.firstListed(r.from, r.bound) == nil {
		// A check leaves out a partial last batch. Send a little less, and not check it all again.
		if good := checked.Length(first.pos, min(n, max(first.size, n-n/8)), n); good > 0 {
			return good, nil
		}
	}
	check := checked.BeginCheck(first.pos)
	n, whole, err := r.check(first.pos, n)
	check.Passed(first.pos + whole)
	return n, err
}
