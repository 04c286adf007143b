package commitlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/segmentindex"
	"barnabas/broker/record"
	"barnabas/broker/vfs"
)

// Looking up positions in a segment by its indexes, and rebuilding indexes that are missing or
// wrong.

var errWrongTimes = errors.New("the time index does not match its segment")

// errNoEntries means that the offset index is empty. That is correct for a segment with one large
// batch.
var errNoEntries = fmt.Errorf("%w: it is empty", segmentindex.ErrMismatch)

// view returns the current view of an index, loading or rebuilding it if necessary.
func (s *segment) view(x *segmentindex.Index) (*segmentindex.View, error) {
	if v := x.View.Load(); v != nil {
		return v, nil
	}
	err := s.loadIndexes()
	if errors.Is(err, segmentindex.ErrMismatch) || errors.Is(err, fs.ErrNotExist) {
		err = s.rebuildBothIndexes(err)
	}
	return x.View.Load(), err
}

func (s *segment) loadIndexes() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.offsets.View.Load() != nil && s.times.View.Load() != nil {
		return nil
	}
	return s.loadIndexesLocked()
}

// loadIndexesLocked loads the entry count and the last entry of both index files.
func (s *segment) loadIndexesLocked() error {
	offsets, last, err := s.loadIndexLocked(&s.offsets)
	if err != nil {
		return err
	}
	lastOffset, lastPos := s.base-1, int64(-1)
	if offsets.OnDisk > 0 {
		lastOffset, lastPos = segmentindex.OffsetEntry(last, s.base)
	}
	times, last, err := s.loadIndexLocked(&s.times)
	if err != nil {
		return err
	}
	lastTime := record.NoTimestamp
	if times.OnDisk > 0 {
		lastTime, _ = segmentindex.TimeEntry(last, s.base)
	}
	if lastPos >= s.size.Load() {
		return segmentindex.ErrMismatch
	}
	if offsets.OnDisk == 0 && s.size.Load() > rebuildEmptyIndexAbove {
		return errNoEntries
	}
	s.mu.lastOffset, s.mu.lastTime, s.mu.timesChecked = lastOffset, lastTime, false
	s.offsets.View.Store(offsets)
	s.times.View.Store(times)
	return nil
}

func (s *segment) loadIndexLocked(x *segmentindex.Index) (*segmentindex.View, []byte, error) {
	f, err := x.Acquire(&s.files.Dir, fileformat.FileName(s.base, x.Suffix))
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

// lookup returns a file position at or before the batch that contains offset target, or the next
// batch if none does.
func (s *segment) lookup(f vfs.File, target int64) (int64, error) {
	if s.size.Load() == 0 || target <= s.base {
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
		if err := s.rebuildBothIndexes(err); err != nil {
			return 0, err
		}
	}
}

func (s *segment) tryLookup(f vfs.File, target int64) (int64, error) {
	v, err := s.view(&s.offsets)
	if err != nil {
		return 0, err
	}
	var buf [segmentindex.OffsetEntryBytes]byte
	found, err := s.offsets.Lookup(&s.files.Dir, s.base, v, buf[:], func(e []byte) bool {
		o, _ := segmentindex.OffsetEntry(e, s.base)
		return o <= target
	})
	if err != nil || !found {
		return 0, err
	}
	offset, pos := segmentindex.OffsetEntry(buf[:], s.base)
	if pos >= s.size.Load() {
		return 0, segmentindex.ErrMismatch
	}
	sc := pooledScanner(f, pos, s.size.Load(), fileformat.PeekBytes)
	e, _, err := sc.next()
	sc.done()
	if isCorruption(err) {
		return 0, segmentindex.ErrMismatch
	}
	if err != nil {
		return 0, err
	}
	if l := s.files.log; e.Last > offset && e.Base != offset && l.mayBeCompacted() {
		// The batch may be damaged rather than the index, and rebuilding the index would hide that.
		if !l.damage.list().Knows(e.Base, e.Last+1) {
			l.damage.suspect(s.base)
		}
		return 0, nil
	}
	if e.Base > offset || e.Last > offset {
		return 0, segmentindex.ErrMismatch
	}
	return pos, nil
}

// indexedUpTo returns the last offset index entry whose batch starts at or before pos, or the
// segment's start if there is none or it is unreadable. The entry is not verified, since that would
// cost a cold disk a seek. Use it only where a wrong value is harmless, as for the end of a read.
func (s *segment) indexedUpTo(pos int64) (offset, at int64) {
	v := s.offsets.View.Load()
	if v == nil {
		return s.base, 0
	}
	var buf [segmentindex.OffsetEntryBytes]byte
	found, err := s.offsets.Lookup(&s.files.Dir, s.base, v, buf[:], func(e []byte) bool {
		_, at := segmentindex.OffsetEntry(e, s.base)
		return at <= pos
	})
	if err != nil || !found {
		return s.base, 0
	}
	return segmentindex.OffsetEntry(buf[:], s.base)
}

// offsetAfter returns the offset after the batches that overlap the byte range [from, to). A batch
// must start at from. It returns false if the batches cannot be read.
func (s *segment) offsetAfter(from, to int64) (int64, bool) {
	f, err := s.open()
	if err != nil {
		return 0, false
	}
	defer s.file.Release()
	if offset, at := s.indexedUpTo(to - 1); at > from {
		if checked, err := s.tryLookup(f, offset); err == nil && checked == at {
			from = at
		}
	}
	sc := pooledScanner(f, from, s.size.Load(), seekWindow)
	defer sc.done()
	for {
		e, at, err := sc.next()
		if err != nil || at+e.Size >= to {
			return e.Last + 1, err == nil
		}
	}
}

// locate returns the first batch before file position limit that ends at or after offset target. It
// returns io.EOF if there is none.
func (s *segment) locate(f vfs.File, target, limit int64) (fileformat.Entry, int64, error) {
	pos, err := s.lookup(f, target)
	if err != nil {
		return fileformat.Entry{}, 0, err
	}
	sc := pooledScanner(f, pos, limit, seekWindow)
	defer sc.done()
	for {
		e, at, err := sc.next()
		if err != nil || e.Last >= target {
			e.Header = nil // the header points into the scanner's buffer
			return e, at, err
		}
	}
}

// rebuildBothIndexes rebuilds both indexes from the batches. If why is not nil, it is logged as the
// reason.
func (s *segment) rebuildBothIndexes(why error) error {
	s.mu.Lock()
	err := s.rebuildBothIndexesLocked()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if why != nil && (why != errNoEntries || s.offsets.View.Load().Entries(segmentindex.OffsetEntryBytes) > 0) {
		s.files.log.damage.reportRebuilt("the indexes of "+s.files.PathOf(fileformat.FileName(s.base, fileformat.LogSuffix)), why)
	}
	// Sync both indexes: one that a power failure left incomplete would hide the largest timestamp.
	return errors.Join(s.offsets.Sync(&s.files.Dir, s.base), s.times.Sync(&s.files.Dir, s.base))
}

func (s *segment) rebuildBothIndexesLocked() error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	b := segmentindex.NewBuilder(s.base, defaultIndexInterval, s.files.log.gapIndexBytes())
	sc := s.validatingScanner(newScanner(f, 0, s.size.Load(), walkWindow), never)
	for {
		e, pos, err := sc.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return fmt.Errorf("while building an index: %w", err)
		}
		b.Add(e, pos)
	}
	s.discardIndexFiles()
	return s.installIndexesLocked(&b)
}

// discardIndexFiles removes the index files so that new ones are created: the old ones may be
// unreadable, or may have been replaced while open.
func (s *segment) discardIndexFiles() {
	s.offsets.Discard(&s.files.Dir, fileformat.FileName(s.base, fileformat.IndexSuffix))
	s.times.Discard(&s.files.Dir, fileformat.FileName(s.base, fileformat.TimeIndexSuffix))
}

// defaultIndexInterval is the entry interval of a rebuilt index: the default of
// index.interval.bytes.
const defaultIndexInterval = 4096

// installIndexesLocked replaces both indexes with those in b. Like the time index of a sealed
// segment, the new one ends with the largest timestamp.
func (s *segment) installIndexesLocked(b *segmentindex.Builder) error {
	b.AddTime()
	s.mu.lastOffset = s.base - 1
	if len(b.Offsets) > 0 {
		s.mu.lastOffset = b.LastOffset
	}
	s.mu.lastTime, s.mu.timesChecked = b.LastTime, true
	newest := b.Newest
	s.maxTimestamp.Store(&newest)
	s.offsets.View.Store(&segmentindex.View{Tail: b.Offsets})
	s.times.View.Store(&segmentindex.View{Tail: b.Times})
	return errors.Join(s.offsets.Spill(&s.files.Dir, s.base), s.times.Spill(&s.files.Dir, s.base))
}
