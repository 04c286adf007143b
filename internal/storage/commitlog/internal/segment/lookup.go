package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"sort"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// Looking up positions in a segment by its indexes, and rebuilding indexes that are missing or
// wrong.

var errWrongTimes = errors.New("the time index does not match its segment")

// errNoEntries means that the offset index is empty. That is correct for a segment with one large
// batch.
var errNoEntries = fmt.Errorf("%w: it is empty", segmentindex.ErrMismatch)

// View returns the current view of an index, loading or rebuilding it if necessary.
func (s *Segment) View(x *segmentindex.Index) (*segmentindex.View, error) {
	if v := x.View.Load(); v != nil {
		return v, nil
	}
	err := s.LoadIndexes()
	if errors.Is(err, segmentindex.ErrMismatch) || errors.Is(err, fs.ErrNotExist) {
		err = s.RebuildBothIndexes(err)
	}
	return x.View.Load(), err
}

// LoadIndexes loads both indexes, unless they are loaded.
func (s *Segment) LoadIndexes() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Offsets.View.Load() != nil && s.Times.View.Load() != nil {
		return nil
	}
	return s.loadIndexesLocked()
}

// loadIndexesLocked loads the entry count and the last entry of both index files.
func (s *Segment) loadIndexesLocked() error {
	offsets, last, err := s.loadIndexLocked(&s.Offsets)
	if err != nil {
		return err
	}
	lastOffset, lastPos := s.Base-1, int64(-1)
	if offsets.OnDisk > 0 {
		lastOffset, lastPos = segmentindex.OffsetEntry(last, s.Base)
	}
	times, last, err := s.loadIndexLocked(&s.Times)
	if err != nil {
		return err
	}
	lastTime := record.NoTimestamp
	if times.OnDisk > 0 {
		lastTime, _ = segmentindex.TimeEntry(last, s.Base)
	}
	if lastPos >= s.Size.Load() {
		return segmentindex.ErrMismatch
	}
	if offsets.OnDisk == 0 && s.Size.Load() > rebuildEmptyIndexAbove {
		return errNoEntries
	}
	s.mu.lastOffset, s.mu.lastTime, s.mu.timesChecked = lastOffset, lastTime, false
	s.Offsets.View.Store(offsets)
	s.Times.View.Store(times)
	return nil
}

func (s *Segment) loadIndexLocked(x *segmentindex.Index) (*segmentindex.View, []byte, error) {
	f, err := x.Acquire(&s.Files.Dir, fileformat.FileName(s.Base, x.Suffix))
	if err != nil {
		return nil, nil, err
	}
	defer x.Release()
	n := f.Size() / int64(x.EntryBytes)
	if n > math.MaxInt32 {
		return nil, nil, segmentindex.ErrMismatch
	}
	entries, err := x.TrimZeros(f, int(n))
	if err != nil || entries == 0 {
		return &segmentindex.View{}, nil, err
	}
	last := make([]byte, x.EntryBytes)
	return &segmentindex.View{OnDisk: entries}, last, x.Entry(&segmentindex.View{OnDisk: entries}, f, entries-1, last)
}

// Lookup returns a file position at or before the batch that contains offset target, or the next
// batch if none does.
func (s *Segment) Lookup(f vfs.File, target int64) (int64, error) {
	if s.Size.Load() == 0 || target <= s.Base {
		return 0, nil
	}
	for attempt := 0; ; attempt++ {
		pos, err := s.tryLookup(f, target)
		if err == nil {
			return pos, nil
		}
		if !errors.Is(err, segmentindex.ErrMismatch) || attempt > 0 {
			return 0, err
		}
		if err := s.RebuildBothIndexes(err); err != nil {
			return 0, err
		}
	}
}

func (s *Segment) tryLookup(f vfs.File, target int64) (int64, error) {
	v, err := s.View(&s.Offsets)
	if err != nil {
		return 0, err
	}
	var buf [segmentindex.OffsetEntryBytes]byte
	found, err := s.Offsets.Lookup(&s.Files.Dir, s.Base, v, buf[:], func(e []byte) bool {
		o, _ := segmentindex.OffsetEntry(e, s.Base)
		return o <= target
	})
	if err != nil || !found {
		return 0, err
	}
	offset, pos := segmentindex.OffsetEntry(buf[:], s.Base)
	if pos >= s.Size.Load() {
		return 0, segmentindex.ErrMismatch
	}
	sc := PooledScanner(f, pos, s.Size.Load(), fileformat.PeekBytes)
	e, _, err := sc.Next()
	sc.Done()
	if fileformat.IsCorruption(err) {
		return 0, segmentindex.ErrMismatch
	}
	if err != nil {
		return 0, err
	}
	if e.Last > offset && e.Base != offset && s.Files.MayFollowGap(pos) {
		// The batch may be damaged rather than the index, and rebuilding the index would hide that.
		if !s.Files.Damage.List().Knows(e.Base, e.Last+1) {
			s.Files.Damage.Suspect(s.Base)
		}
		return 0, nil
	}
	if e.Base > offset || e.Last > offset {
		return 0, segmentindex.ErrMismatch
	}
	return pos, nil
}

// IndexedUpTo returns the last offset index entry whose batch starts at or before pos, or the
// segment's start if there is none or it is unreadable. The entry is not verified, since that would
// cost a cold disk a seek. Use it only where a wrong value is harmless, as for the end of a read.
func (s *Segment) IndexedUpTo(pos int64) (offset, at int64) {
	v := s.Offsets.View.Load()
	if v == nil {
		return s.Base, 0
	}
	var buf [segmentindex.OffsetEntryBytes]byte
	found, err := s.Offsets.Lookup(&s.Files.Dir, s.Base, v, buf[:], func(e []byte) bool {
		_, at := segmentindex.OffsetEntry(e, s.Base)
		return at <= pos
	})
	if err != nil || !found {
		return s.Base, 0
	}
	return segmentindex.OffsetEntry(buf[:], s.Base)
}

// OffsetAfter returns the offset after the whole batches in the byte range [from, to). A batch that
// the range cuts off does not count, since clients drop it.
func (s *Segment) OffsetAfter(from, to int64) (int64, bool) {
	f, err := s.Open()
	if err != nil {
		return 0, false
	}
	defer s.File.Release()
	if offset, at := s.IndexedUpTo(to - 1); at > from {
		if checked, err := s.tryLookup(f, offset); err == nil && checked == at {
			from = at
		}
	}
	sc := PooledScanner(f, from, s.Size.Load(), SeekWindow)
	defer sc.Done()
	for {
		e, at, err := sc.Next()
		switch {
		case err != nil:
			return 0, false
		case at+e.Size > to:
			return e.Base, true
		case at+e.Size == to:
			return e.Last + 1, true
		}
	}
}

// Locate returns the first batch before file position limit that ends at or after offset target. It
// returns io.EOF if there is none.
func (s *Segment) Locate(f vfs.File, target, limit int64) (fileformat.Entry, int64, error) {
	pos, err := s.Lookup(f, target)
	if err != nil {
		return fileformat.Entry{}, 0, err
	}
	sc := PooledScanner(f, pos, limit, SeekWindow)
	defer sc.Done()
	for {
		e, at, err := sc.Next()
		if err != nil || e.Last >= target {
			e.Header = nil // the header points into the scanner's buffer
			return e, at, err
		}
	}
}

// RebuildBothIndexes rebuilds both indexes from the batches. If why is not nil, it is logged as the
// reason.
func (s *Segment) RebuildBothIndexes(why error) error {
	s.mu.Lock()
	err := s.rebuildBothIndexesLocked()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if why != nil && (why != errNoEntries || !s.mayHaveHadNoEntries()) {
		s.Files.Damage.ReportRebuilt("the indexes of "+s.Files.PathOf(fileformat.FileName(s.Base, fileformat.LogSuffix)), why)
	}
	// Sync both indexes: one that a power failure left incomplete would hide the largest timestamp.
	return errors.Join(s.Offsets.Sync(&s.Files.Dir, s.Base), s.Times.Sync(&s.Files.Dir, s.Base))
}

// mayHaveHadNoEntries reports whether a rebuilt offset index may rightly have been empty. As in Kafka,
// the interval counts from each start of the broker, so each start can leave a batch without an entry.
func (s *Segment) mayHaveHadNoEntries() bool {
	const starts = 8
	entries := s.Offsets.View.Load().Entries(segmentindex.OffsetEntryBytes)
	return entries <= starts || s.Size.Load() <= starts*s.Files.Log.IndexInterval()
}

func (s *Segment) rebuildBothIndexesLocked() error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	b := segmentindex.NewBuilder(s.Base, DefaultIndexInterval, s.Files.Log.GapIndexBytes())
	sc := s.ValidatingScanner(NewScanner(f, 0, s.Size.Load(), WalkWindow), millis.Never)
	for {
		e, pos, err := sc.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return fmt.Errorf("while building an index: %w", err)
		}
		b.Add(e, pos)
	}
	s.DiscardIndexFiles()
	return s.installIndexesLocked(&b)
}

// DiscardIndexFiles removes the index files so that new ones are created: the old ones may be
// unreadable, or may have been replaced while open.
func (s *Segment) DiscardIndexFiles() {
	s.Offsets.Discard(&s.Files.Dir, fileformat.FileName(s.Base, fileformat.IndexSuffix))
	s.Times.Discard(&s.Files.Dir, fileformat.FileName(s.Base, fileformat.TimeIndexSuffix))
}

// DefaultIndexInterval is the entry interval of a rebuilt index: the default of
// index.interval.bytes.
const DefaultIndexInterval = 4096

// installIndexesLocked replaces both indexes with those in b. Like the time index of a sealed
// segment, the new one ends with the largest timestamp.
func (s *Segment) installIndexesLocked(b *segmentindex.Builder) error {
	b.AddTime()
	if b.KeptOffsets == 0 {
		s.uncheckedTimes.Store(nil) // the builder has seen every batch
	}
	s.mu.lastOffset = s.Base - 1
	if b.KeptOffsets+len(b.Offsets) > 0 {
		s.mu.lastOffset = b.LastOffset
	}
	s.mu.lastTime, s.mu.timesChecked = b.LastTime, b.KeptTimes == 0
	newest := b.Newest
	s.maxTimestamp.Store(&newest)
	s.Offsets.View.Store(&segmentindex.View{OnDisk: b.KeptOffsets, Tail: b.Offsets})
	s.Times.View.Store(&segmentindex.View{OnDisk: b.KeptTimes, Tail: b.Times})
	return errors.Join(s.Offsets.Spill(&s.Files.Dir, s.Base), s.Times.Spill(&s.Files.Dir, s.Base))
}

// WithStableIndexes calls read while nothing writes to the indexes.
func (s *Segment) WithStableIndexes(read func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	read()
}

// FindEnd returns the offset after the last batch.
func (s *Segment) FindEnd() (int64, error) {
	_, end, err := s.FindLast()
	return end, err
}

// FindLast walks from the last entry of the index to the end of the segment.
func (s *Segment) FindLast() (last fileformat.Entry, end int64, err error) {
	size := s.Size.Load()
	if size == 0 {
		return last, s.Base, nil
	}
	f, err := s.Open()
	if err != nil {
		return last, 0, err
	}
	defer s.File.Release()
	pos := int64(0)
	if size > DefaultIndexInterval {
		if pos, err = s.Lookup(f, int64(1)<<62); err != nil {
			return last, 0, err
		}
	}
	sc := NewScanner(f, pos, size, SeekWindow)
	for end = s.Base; ; end = last.Last + 1 {
		e, _, err := sc.Next()
		if err == io.EOF {
			return last, end, nil
		}
		if err != nil {
			return last, 0, err
		}
		last = e
		last.Header = sc.KeepHeader(e)
	}
}

// EntriesIn returns the entries of the offset index with positions in [from, to).
func (s *Segment) EntriesIn(from, to int64) ([]byte, error) {
	x := &s.Offsets
	v, err := s.View(x)
	if err != nil || v.OnDisk == 0 {
		return v.TailOrNil(), err
	}
	f, err := x.Acquire(&s.Files.Dir, fileformat.FileName(s.Base, fileformat.IndexSuffix))
	if err != nil {
		return nil, err
	}
	defer x.Release()
	var buf [segmentindex.OffsetEntryBytes]byte
	search := func(pos int64) int {
		return sort.Search(v.OnDisk, func(i int) bool {
			if failed := x.ReadAt(f, i, buf[:]); failed != nil {
				err = failed
			}
			_, at := segmentindex.OffsetEntry(buf[:], s.Base)
			return at >= pos
		})
	}
	first, end := search(from), search(to)
	entries := make([]byte, max(0, end-first)*segmentindex.OffsetEntryBytes)
	if err == nil {
		err = x.ReadAt(f, first, entries)
	}
	if end == v.OnDisk {
		entries = append(entries, v.Tail...)
	}
	return entries, err
}

// InstallIndexes replaces the segment's indexes with those that a recovery scan built.
func (s *Segment) InstallIndexes(index *segmentindex.Builder, aborted []fileformat.AbortedTxn) error {
	s.IndexSynced.Store(false)
	s.mu.Lock()
	err := s.installIndexesLocked(index)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err := s.ReplaceAborted(aborted); err != nil {
		return err
	}
	list := slices.Clone(aborted)
	s.Aborted.Store(&list)
	return nil
}

// BoundaryBefore returns the position of a batch at or before pos, by the index.
func (s *Segment) BoundaryBefore(pos int64) (int64, error) {
	if pos <= 0 {
		return 0, nil
	}
	v, err := s.View(&s.Offsets)
	if err != nil {
		return 0, err
	}
	var buf [segmentindex.OffsetEntryBytes]byte
	found, err := s.Offsets.Lookup(&s.Files.Dir, s.Base, v, buf[:], func(e []byte) bool {
		_, at := segmentindex.OffsetEntry(e, s.Base)
		return at <= pos
	})
	if err != nil || !found {
		return 0, err
	}
	_, at := segmentindex.OffsetEntry(buf[:], s.Base)
	return at, nil
}

// FirstOffset returns the offset of the first record of the entry at pos. A compressed legacy
// message has to be decompressed for that; if this fails, its last offset is used. Kafka always
// uses the last offset, so after it truncates inside a wrapper, its log end offset is too high
// until the next restart.
func (s *Segment) FirstOffset(f vfs.File, e fileformat.Entry, pos int64, limits record.Limits) (int64, error) {
	if e.Magic == 2 {
		return e.Base, nil
	}
	first := e.Base
	whole, err := NewScanner(f, pos, s.Size.Load(), fileformat.PeekBytes).EntryBytes(pos, e.Size)
	if err != nil {
		return 0, err
	}
	_ = fileformat.EachRecord(whole, limits, func(r record.Record) bool {
		first = min(first, max(r.Offset, s.Base))
		return false
	})
	return first, nil
}
