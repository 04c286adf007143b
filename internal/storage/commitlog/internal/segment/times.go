package segment

import (
	"errors"
	"io"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// A segment's time index: its largest timestamp, and where to begin a search for a time.

// LargestTimestamp returns the largest timestamp of the segment, NoTimestamp when no record has
// one.
func (s *Segment) LargestTimestamp() (segmentindex.TimeOffset, error) {
	if n := s.maxTimestamp.Load(); n != nil {
		return *n, nil
	}
	if s.Size.Load() == 0 {
		s.maxTimestamp.CompareAndSwap(nil, &segmentindex.TimeOffset{Timestamp: record.NoTimestamp, Offset: s.Base})
		return *s.maxTimestamp.Load(), nil
	}
	f, err := s.Open()
	if err != nil {
		return segmentindex.TimeOffset{}, err
	}
	defer s.File.Release()
	v, err := s.View(&s.Times)
	if err != nil {
		return segmentindex.TimeOffset{}, err
	}
	if n := s.maxTimestamp.Load(); n != nil {
		return *n, nil
	}
	n, ok, err := s.lastTimeEntry(f, v)
	if err != nil && !errors.Is(err, segmentindex.ErrMismatch) {
		return segmentindex.TimeOffset{}, err
	}
	if !ok {
		if err := s.RebuildBothIndexes(errWrongTimes); err != nil {
			return segmentindex.TimeOffset{}, err
		}
		return *s.maxTimestamp.Load(), nil
	}
	s.maxTimestamp.CompareAndSwap(nil, &n)
	return *s.maxTimestamp.Load(), nil
}

// lastTimeEntry returns the last entry of the time index, and reports whether it is right: the
// batch at its offset must have its timestamp. An empty index is right only for a segment of v0
// messages, which have no timestamps.
func (s *Segment) lastTimeEntry(f vfs.File, v *segmentindex.View) (segmentindex.TimeOffset, bool, error) {
	none := segmentindex.TimeOffset{Timestamp: record.NoTimestamp, Offset: s.Base}
	if v.Entries(segmentindex.TimeEntryBytes) == 0 {
		e, _, err := NewScanner(f, 0, s.Size.Load(), fileformat.PeekBytes).Next()
		return none, err == nil && e.Magic == 0, fileformat.IgnoreCorruption(err)
	}
	var buf [segmentindex.TimeEntryBytes]byte
	found, err := s.Times.Lookup(&s.Files.Dir, s.Base, v, buf[:], func([]byte) bool { return true })
	if err != nil || !found {
		return none, false, err
	}
	ts, offset := segmentindex.TimeEntry(buf[:], s.Base)
	e, _, err := s.Locate(f, offset, s.Size.Load())
	if err == io.EOF {
		return none, false, nil
	}
	if err != nil || e.MaxTime != ts {
		return none, false, fileformat.IgnoreCorruption(err)
	}
	// Check the last batches too: an index that has lost its last entries would let retention
	// delete the segment too early.
	_, from := s.IndexedUpTo(s.Size.Load())
	sc := PooledScanner(f, from, s.Size.Load(), SeekWindow)
	defer sc.Done()
	for {
		later, _, err := sc.Next()
		if err != nil || later.MaxTime > ts {
			if err == io.EOF {
				return segmentindex.TimeOffset{Timestamp: ts, Offset: e.Last}, true, nil
			}
			return none, false, fileformat.IgnoreCorruption(err)
		}
	}
}

// SearchStartForTime returns an offset such that every batch that ends before it is older than ts.
func (s *Segment) SearchStartForTime(f vfs.File, ts int64) (int64, error) {
	if err := s.checkTimeIndex(); err != nil {
		return 0, err
	}
	v, err := s.View(&s.Times)
	if err != nil {
		return 0, err
	}
	var buf [segmentindex.TimeEntryBytes]byte
	found, err := s.Times.Lookup(&s.Files.Dir, s.Base, v, buf[:], func(e []byte) bool {
		t, _ := segmentindex.TimeEntry(e, s.Base)
		return t <= ts
	})
	if errors.Is(err, segmentindex.ErrMismatch) { // the index has changed since checkTimes read it
		return s.Base, s.RebuildBothIndexes(err)
	}
	if err != nil || !found {
		return s.Base, err
	}
	indexed, offset := segmentindex.TimeEntry(buf[:], s.Base)
	e, _, err := s.Locate(f, offset, s.Size.Load())
	if err == io.EOF || err == nil && e.MaxTime != indexed {
		return s.Base, s.RebuildBothIndexes(errWrongTimes)
	}
	return offset, err
}

// checkTimeIndex validates the whole time index once: a wrong entry would hide records, and
// checking the batch that it points to does not reveal that.
func (s *Segment) checkTimeIndex() error {
	v, err := s.View(&s.Times)
	if err != nil {
		return err
	}
	newest, err := s.LargestTimestamp()
	if err != nil {
		return err
	}
	good, err := s.timeIndexIsValid(v, newest)
	if err != nil || good {
		return err
	}
	return s.RebuildBothIndexes(errWrongTimes)
}

func (s *Segment) timeIndexIsValid(v *segmentindex.View, newest segmentindex.TimeOffset) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.timesChecked {
		return true, nil
	}
	data := make([]byte, v.OnDisk*segmentindex.TimeEntryBytes)
	f, err := s.Times.Create(&s.Files.Dir, fileformat.FileName(s.Base, fileformat.TimeIndexSuffix))
	if err != nil {
		return false, err
	}
	n, err := f.ReadAt(data, 0)
	s.Times.Release()
	if n < len(data) {
		if err = logdir.ShortRead(err); logdir.IsUnreadable(err) {
			return false, nil
		}
		return false, err
	}
	s.mu.timesChecked = timesInOrder(data, s.Base, newest)
	return s.mu.timesChecked, nil
}

func timesInOrder(data []byte, base int64, newest segmentindex.TimeOffset) bool {
	last := segmentindex.TimeOffset{Timestamp: -1, Offset: base - 1}
	for ; len(data) >= segmentindex.TimeEntryBytes; data = data[segmentindex.TimeEntryBytes:] {
		ts, offset := segmentindex.TimeEntry(data, base)
		if ts <= last.Timestamp || offset <= last.Offset || ts > newest.Timestamp || offset > newest.Offset {
			return false
		}
		last = segmentindex.TimeOffset{Timestamp: ts, Offset: offset}
	}
	return true
}

// RetentionTime returns the segment's largest timestamp, or the file's modification time if records
// have none.
func (s *Segment) RetentionTime() (int64, error) {
	newest, err := s.LargestTimestamp()
	if err != nil {
		return 0, err
	}
	if newest.Timestamp == record.NoTimestamp {
		return s.Modified, nil
	}
	return newest.Timestamp, nil
}
