package segment

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// The part of a segment below a resume point, which recovery keeps without reading its batches.

// Prefix describes the batches of a segment below an offset.
type Prefix struct {
	Size    int64            // their bytes
	Last    fileformat.Entry // the last of them
	Index   segmentindex.Builder
	Aborted []fileformat.AbortedTxn
}

// CompleteIndexes adds the largest timestamp to the time index and writes all pending entries. The
// files then are those of a segment that is sealed here. The caller excludes appends.
func (s *Segment) CompleteIndexes() error {
	s.mu.Lock()
	if newest := s.maxTimestamp.Load(); newest != nil && s.Times.View.Load() != nil {
		s.addTimeLocked(*newest)
	}
	s.mu.Unlock()
	return s.WritePendingIndexEntries()
}

// SyncWritten makes the batches durable, and the index entries that are in the files. Unlike
// SyncAll it may run during appends, and does not delay them.
func (s *Segment) SyncWritten() error {
	if err := s.Sync(); err != nil {
		return err
	}
	for _, x := range []*segmentindex.Index{&s.Offsets, &s.Times} {
		f, err := x.Create(&s.Files.Dir, fileformat.FileName(s.Base, x.Suffix))
		if err != nil {
			return err
		}
		err = f.Sync()
		x.Release()
		if err != nil {
			return err
		}
	}
	return nil
}

// PrefixBelow describes the batches below offset from the index files, which were complete and
// synced up to there. Their later entries may be torn, and are left out. It reads the batch headers
// at the last entry of each index, and returns an error if those disagree with the files or no
// batch ends at offset. The caller must then rebuild the indexes, or else install Prefix.Index.
func (s *Segment) PrefixBelow(offset, interval int64) (p Prefix, err error) {
	f, err := s.Open()
	if err != nil {
		return p, err
	}
	defer s.File.Release()
	offsets, lastOffset, err := s.keepEntriesBelow(&s.Offsets, offset, func(entry []byte) int64 {
		indexed, _ := segmentindex.OffsetEntry(entry, s.Base)
		return indexed
	})
	if err != nil {
		return p, err
	}
	times, lastTime, err := s.keepEntriesBelow(&s.Times, offset, func(entry []byte) int64 {
		_, indexed := segmentindex.TimeEntry(entry, s.Base)
		return indexed
	})
	if err != nil {
		return p, err
	}
	p.Index = segmentindex.NewBuilder(s.Base, interval, 0)
	p.Index.Continue(offsets, lastOffset, times, lastTime)
	if err := s.checkLargestTimestamp(f, p.Index.Newest); err != nil {
		return p, err
	}
	// The batches from the last offset index entry on are read below.
	if indexed := p.Index.Newest; indexed.Offset < p.Index.LastOffset {
		s.uncheckedTimes.Store(&uncheckedTimes{from: indexed.Offset, to: p.Index.LastOffset, largest: indexed.Timestamp})
	}
	if err := s.addLastBatches(f, &p, offset); err != nil {
		return p, err
	}
	p.Aborted, err = s.abortedBelow(offset)
	return p, err
}

// keepEntriesBelow loads an index without its entries from offset on. It returns how many are left,
// and the last of those. It searches backwards: a power failure can leave zeros between the later
// entries, which would mislead a binary search.
func (s *Segment) keepEntriesBelow(x *segmentindex.Index, offset int64, offsetOf func(entry []byte) int64) (int, []byte, error) {
	const entriesPerRead = 512
	f, err := x.Acquire(&s.Files.Dir, fileformat.FileName(s.Base, x.Suffix))
	if err != nil {
		return 0, nil, err
	}
	defer x.Release()
	zeros := make([]byte, x.EntryBytes)
	buf := make([]byte, entriesPerRead*x.EntryBytes)
	for n := int(f.Size() / int64(x.EntryBytes)); n > 0; {
		first := max(0, n-entriesPerRead)
		if err := x.ReadAt(f, first, buf[:(n-first)*x.EntryBytes]); err != nil {
			return 0, nil, err
		}
		for ; n > first; n-- {
			entry := buf[(n-1-first)*x.EntryBytes:][:x.EntryBytes]
			if offsetOf(entry) < offset && !bytes.Equal(entry, zeros) {
				x.View.Store(&segmentindex.View{OnDisk: n})
				return n, entry, nil
			}
		}
	}
	x.View.Store(&noEntries)
	return 0, nil, nil
}

// checkLargestTimestamp compares the last entry of the time index, if there is one, with its batch.
func (s *Segment) checkLargestTimestamp(f vfs.File, newest segmentindex.TimeOffset) error {
	if newest.Timestamp == record.NoTimestamp {
		return nil
	}
	from, err := s.tryLookup(f, newest.Offset)
	if err != nil {
		return err
	}
	sc := PooledScanner(f, from, s.Size.Load(), SeekWindow)
	defer sc.Done()
	for {
		e, _, err := sc.Next()
		switch {
		case err != nil && err != io.EOF:
			return err
		case err == io.EOF || e.Last >= newest.Offset && e.MaxTime != newest.Timestamp:
			return errWrongTimes
		case e.Last >= newest.Offset:
			return nil
		}
	}
}

// addLastBatches completes p with the batches from its last offset index entry up to offset.
func (s *Segment) addLastBatches(f vfs.File, p *Prefix, offset int64) error {
	from, err := s.tryLookup(f, offset-1)
	if err != nil {
		return err
	}
	sc := NewScanner(f, from, s.Size.Load(), SeekWindow)
	for next := s.Base; next < offset; next = p.Last.Last + 1 {
		e, pos, err := sc.Next()
		if err != nil && err != io.EOF {
			return err
		}
		if err == io.EOF || e.FirstInOrder() < next || e.Last >= offset {
			return fmt.Errorf("no batch ends before offset %d", offset)
		}
		// A batch with an offset index entry has its timestamp in the time index, or a larger one.
		// Otherwise that index has lost entries, and retention could delete the segment too early.
		if pos == from && pos > 0 && e.MaxTime > p.Index.Newest.Timestamp {
			return errWrongTimes
		}
		p.Index.Add(e, pos)
		p.Size = pos + e.Size
		p.Last = e
		p.Last.Header = slices.Clone(sc.KeepHeader(e))
	}
	return nil
}

// abortedBelow returns the transaction index's entries for the markers below offset.
func (s *Segment) abortedBelow(offset int64) ([]fileformat.AbortedTxn, error) {
	path := s.Files.PathOf(fileformat.FileName(s.Base, fileformat.TxnIndexSuffix))
	data, err := logdir.ReadFile(s.Files.FS, path, MaxAbortedBytes)
	if err != nil {
		return nil, err
	}
	list, err := ParseAborted(path, data, s.Base)
	if err != nil {
		// Whether the bad entry is a torn one from after offset is unknown, so none is kept.
		return nil, err
	}
	return slices.DeleteFunc(list, func(a fileformat.AbortedTxn) bool { return a.Last >= offset }), nil
}
