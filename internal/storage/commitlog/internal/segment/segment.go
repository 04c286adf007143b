// Package segment is one segment of a log: its batches and indexes, how they are searched and scanned,
// and how a new copy is written.
package segment

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"sync/atomic"

	"barnabas/internal/host/pagecache"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/invariants"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// Segment is one log segment: a file of batches and its indexes.
//
//   - Only the appender, which holds its log's lock, writes to the file, and only in the active segment.
//   - Readers read only below size, which advances after the bytes are in the file.
//   - mu serializes the writers of the indexes (the appender, and a reader that rebuilds a wrong
//     index) and the lazy loading of the files. It is held across disk reads, never across an
//     fsync.
type Segment struct {
	Files *Files
	Base  int64
	Size  atomic.Int64

	File    filecache.Handle // the segment's .log file
	Offsets segmentindex.Index
	Times   segmentindex.Index

	// Largest timestamp, and the last offset of the first batch with it; nil until loaded.
	maxTimestamp atomic.Pointer[segmentindex.TimeOffset]
	Aborted      atomic.Pointer[[]fileformat.AbortedTxn] // content of .txnindex; nil until loaded

	uncheckedTimes atomic.Pointer[uncheckedTimes] // nil unless recovery has left some

	unsyncedAborted atomic.Bool // .txnindex was written and not synced
	IndexSynced     atomic.Bool // both indexes on disk are complete and synced
	// Set for the first segment of a log without appends, whose files may not exist yet.
	NotCreated     atomic.Bool
	GapsInDoubt    atomic.Bool // its offset gaps may be damage that is no longer listed
	AbortedRebuilt atomic.Bool // this process rebuilt .txnindex from the batches

	// The offset after the last batch, as it was when the segment was sealed or listed. It is
	// noOffset in the active segment, and in an unlisted one that has not been read yet.
	End atomic.Int64

	Created  int64 // ms; when this segment was made or loaded
	Modified int64 // ms; last change of the file, for retention of records without timestamps
	Jitter   int64 // subtracted from segment.ms to spread rolls (segment.jitter.ms), in ms
	hasGap   bool  // a follower's append has left an offset gap since the last load or truncation

	mu struct {
		invariants.Mutex[invariants.Segment]
		timesChecked bool  // the time index has been read once and found to be in order
		lastOffset   int64 // last offset in the offset index; base-1 if it is empty
		lastTime     int64 // last timestamp in the time index; -1 if it is empty
	}

	// The following fields are used only by the goroutine that appends.
	sinceIndex int64 // bytes appended since the last entry of the index
	// Disk space was preallocated after the end of the file, possibly before a restart.
	Reserved bool
	// Step is where and when the stretch of the file began by which its growth is timed.
	Step     struct{ From, BeganMs int64 }
	rollTime int64 // largest timestamp of the first batch; noRollTime until known
}

const noRollTime = math.MinInt64

// rebuildEmptyIndexAbove is the segment size above which an empty offset index is suspicious, and
// is rebuilt.
const rebuildEmptyIndexAbove = 64 << 10

// New returns a segment whose files exist, without opening them.
func New(p *Files, base, size, nowMs int64) *Segment {
	s := &Segment{Files: p, Base: base, Created: nowMs, Modified: nowMs, rollTime: noRollTime}
	s.Size.Store(size)
	s.End.Store(fileformat.NoOffset)
	s.Offsets.Suffix, s.Offsets.EntryBytes = fileformat.IndexSuffix, segmentindex.OffsetEntryBytes
	s.Times.Suffix, s.Times.EntryBytes = fileformat.TimeIndexSuffix, segmentindex.TimeEntryBytes
	return s
}

// Create creates the files of a new, empty segment, truncating any files with the same
// names.
func Create(p *Files, base, nowMs int64) (*Segment, error) {
	s := Empty(p, base, nowMs)
	return s, s.CreateFiles()
}

// CreateFiles creates the files of an empty segment.
func (s *Segment) CreateFiles() error {
	for _, suffix := range []string{fileformat.LogSuffix, fileformat.IndexSuffix, fileformat.TimeIndexSuffix} {
		f, err := s.Files.FS.OpenFile(s.Files.PathOf(fileformat.FileName(s.Base, suffix)), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	if err := s.Files.FS.Remove(s.Files.PathOf(fileformat.FileName(s.Base, fileformat.TxnIndexSuffix))); err != nil &&
		!errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.NotCreated.Store(false)
	return nil
}

// These values are replaced and never modified, so all empty segments share them.
var (
	noEntries segmentindex.View
	NoAborted []fileformat.AbortedTxn
)

// Empty returns an empty segment, without creating its files.
func Empty(p *Files, base, nowMs int64) *Segment {
	s := New(p, base, 0, nowMs)
	s.Offsets.View.Store(&noEntries)
	s.Times.View.Store(&noEntries)
	s.mu.timesChecked = true
	s.mu.lastOffset, s.mu.lastTime = base-1, record.NoTimestamp
	s.maxTimestamp.Store(&segmentindex.TimeOffset{Timestamp: record.NoTimestamp, Offset: base})
	s.Aborted.Store(&NoAborted)
	return s
}

// Open acquires the segment's .log file.
func (s *Segment) Open() (vfs.File, error) {
	flag := os.O_RDWR
	if s.NotCreated.Load() {
		flag = os.O_RDWR | os.O_CREATE
	}
	return s.File.Get(&s.Files.Dir, func() string { return fileformat.FileName(s.Base, fileformat.LogSuffix) }, flag)
}

// Append appends whole batches to the file and indexes them. It does not advance size: the log does
// that together with its end offset. On an error, nothing has changed. paused means that the last append
// was not recent.
func (s *Segment) Append(data []byte, entries []AppendEntry, interval int64, paused bool) error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	if err := s.LoadForAppend(); err != nil {
		return err
	}
	s.File.Pin(true)
	s.IndexSynced.Store(false)
	start := s.Size.Load()
	check := pagecache.Of(f).BeginAppend(start, paused)
	if err := f.Append(data); err != nil {
		return err
	}
	check.Passed(start + int64(len(data)))
	if start == 0 {
		s.rollTime = entries[0].MaxTime
		for i := range entries[1:] {
			s.rollTime = max(s.rollTime, entries[1+i].MaxTime)
		}
	}
	for i := range entries {
		b := &entries[i]
		newest := s.maxTimestamp.Load()
		if b.MaxTime > newest.Timestamp {
			newest = &segmentindex.TimeOffset{Timestamp: b.MaxTime, Offset: b.Last}
			s.maxTimestamp.Store(newest)
		}
		if s.sinceIndex > interval {
			s.addEntries(b.Last, start+b.At, *newest)
			s.sinceIndex = 0
		}
		s.sinceIndex += b.Size
	}
	if err := s.writeIndexesIfManyPending(); !s.Files.Damage.ScheduleScan(err) {
		return err
	}
	return nil // the batches are written, and the index entries stay in memory
}

// LoadForAppend loads the indexes and the largest timestamp, which append updates.
func (s *Segment) LoadForAppend() error {
	if s.Offsets.View.Load() != nil && s.Times.View.Load() != nil && s.maxTimestamp.Load() != nil {
		return nil
	}
	if _, err := s.View(&s.Offsets); err != nil {
		return err
	}
	if _, err := s.View(&s.Times); err != nil {
		return err
	}
	_, err := s.LargestTimestamp()
	return err
}

func (s *Segment) addEntries(offset, pos int64, newest segmentindex.TimeOffset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset > s.mu.lastOffset {
		var buf [segmentindex.OffsetEntryBytes]byte
		binary.BigEndian.PutUint32(buf[:], uint32(offset-s.Base))
		binary.BigEndian.PutUint32(buf[4:], uint32(pos))
		s.Offsets.Append(buf[:])
		s.mu.lastOffset = offset
	}
	s.addTimeLocked(newest)
}

func (s *Segment) addTimeLocked(newest segmentindex.TimeOffset) {
	if newest.Timestamp <= s.mu.lastTime {
		return
	}
	var buf [segmentindex.TimeEntryBytes]byte
	binary.BigEndian.PutUint64(buf[:], uint64(newest.Timestamp))
	binary.BigEndian.PutUint32(buf[8:], uint32(newest.Offset-s.Base))
	s.Times.Append(buf[:])
	s.mu.lastTime = newest.Timestamp
}

func (s *Segment) writeIndexesIfManyPending() error {
	if !s.Offsets.SpillDue() && !s.Times.SpillDue() {
		return nil
	}
	return s.WritePendingIndexEntries()
}

// WritePendingIndexEntries writes the pending index entries to their files.
func (s *Segment) WritePendingIndexEntries() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.Offsets.Spill(&s.Files.Dir, s.Base), s.Times.Spill(&s.Files.Dir, s.Base))
}

// Seal finalizes the indexes of a segment that gets no more batches: it adds the largest timestamp
// to the time index and trims both files to their entries.
func (s *Segment) Seal() error {
	if err := s.ReleasePreallocated(); err != nil {
		return err
	}
	return s.CompleteIndexes()
}

// PreallocateDiskSpace preallocates disk space up to the given size. Unlike in Kafka, the file's
// size does not change, so a crash leaves no trailing zeros for recovery to deal with.
func (s *Segment) PreallocateDiskSpace(bytes int64) error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	f.Reserve(bytes)
	s.Reserved = true
	return nil
}

// ReleasePreallocated releases preallocated disk space that was not used.
func (s *Segment) ReleasePreallocated() error {
	if !s.Reserved {
		return nil
	}
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	s.Reserved = false
	return f.Truncate(f.Size())
}

// Sync makes the batches durable.
func (s *Segment) Sync() error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	s.File.Pin(false) // before the sync: a concurrent append pins the file again
	if err := f.Sync(); err != nil {
		return err
	}
	return s.syncAborted()
}

// SyncAll makes batches and indexes durable; for a segment that gets no more batches.
func (s *Segment) SyncAll() error {
	if s.IndexSynced.Load() {
		return nil
	}
	if err := s.Sync(); err != nil {
		return err
	}
	if err := s.Offsets.Sync(&s.Files.Dir, s.Base); err != nil {
		return err
	}
	if err := s.Times.Sync(&s.Files.Dir, s.Base); err != nil {
		return err
	}
	s.IndexSynced.Store(true)
	return nil
}

// Truncate truncates the file at pos and the indexes at offset. Both are the start of a batch.
func (s *Segment) Truncate(offset, pos int64, nowMs int64) error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	if err := s.LoadForAppend(); err != nil {
		return err
	}
	s.IndexSynced.Store(false)
	s.End.Store(fileformat.NoOffset)
	s.truncateUncheckedTimes(offset)
	if err := s.truncateIndexes(offset); err != nil {
		return err
	}
	if err := s.truncateAborted(offset); err != nil {
		return err
	}
	s.File.Pin(true)
	s.Size.Store(pos)
	if err := f.Truncate(pos); err != nil {
		return err
	}
	s.sinceIndex, s.hasGap = 0, false
	if pos == 0 {
		s.Created, s.rollTime = nowMs, noRollTime
	}
	if err := s.recomputeLargestTimestamp(f); !s.Files.Damage.ScheduleScan(err) {
		return err
	}
	// The segment is damaged and is now scheduled for examination. Until then its largest timestamp
	// may be too high.
	return nil
}

func (s *Segment) truncateIndexes(offset int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	keep := func(x *segmentindex.Index, before func(buf []byte) bool) (last []byte, err error) {
		f, err := x.Create(&s.Files.Dir, fileformat.FileName(s.Base, x.Suffix))
		if err != nil {
			return nil, err
		}
		defer x.Release()
		v := x.View.Load()
		buf := make([]byte, x.EntryBytes)
		n := v.Entries(x.EntryBytes)
		for ; n > 0; n-- {
			if err := x.Entry(v, f, n-1, buf); errors.Is(err, segmentindex.ErrMismatch) {
				continue // an unreadable entry is dropped too
			} else if err != nil {
				return nil, err
			}
			if before(buf) {
				last = buf
				break
			}
		}
		x.Truncate(n)
		return last, x.Spill(&s.Files.Dir, s.Base)
	}
	last, err := keep(&s.Offsets, func(buf []byte) bool { o, _ := segmentindex.OffsetEntry(buf, s.Base); return o < offset })
	if err != nil {
		return err
	}
	s.mu.lastOffset = s.Base - 1
	if last != nil {
		s.mu.lastOffset, _ = segmentindex.OffsetEntry(last, s.Base)
	}
	last, err = keep(&s.Times, func(buf []byte) bool { _, o := segmentindex.TimeEntry(buf, s.Base); return o < offset })
	if err != nil {
		return err
	}
	s.mu.lastTime = record.NoTimestamp
	if last != nil {
		s.mu.lastTime, _ = segmentindex.TimeEntry(last, s.Base)
	}
	return nil
}

// recomputeLargestTimestamp recomputes the largest timestamp from the last time index entry and the
// batches after it.
func (s *Segment) recomputeLargestTimestamp(f vfs.File) error {
	s.mu.Lock()
	newest := segmentindex.TimeOffset{Timestamp: record.NoTimestamp, Offset: s.Base}
	from := int64(0)
	if v := s.Times.View.Load(); v.Entries(segmentindex.TimeEntryBytes) > 0 {
		var buf [segmentindex.TimeEntryBytes]byte
		tf, err := s.Times.Create(&s.Files.Dir, fileformat.FileName(s.Base, fileformat.TimeIndexSuffix))
		if err == nil {
			err = s.Times.Entry(v, tf, v.Entries(segmentindex.TimeEntryBytes)-1, buf[:])
			s.Times.Release()
		}
		if err != nil {
			s.mu.Unlock()
			return err
		}
		newest.Timestamp, newest.Offset = segmentindex.TimeEntry(buf[:], s.Base)
	}
	s.mu.Unlock()
	if newest.Offset > s.Base {
		pos, err := s.Lookup(f, newest.Offset)
		if err != nil {
			return err
		}
		from = pos
	}
	sc := NewScanner(f, from, s.Size.Load(), WalkWindow)
	for {
		e, _, err := sc.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if e.MaxTime > newest.Timestamp {
			newest = segmentindex.TimeOffset{Timestamp: e.MaxTime, Offset: e.Last}
		}
	}
	s.maxTimestamp.Store(&newest)
	return nil
}

// FirstTime returns the largest timestamp of the first batch, from which segment.ms counts, or
// noRollTime if the segment is empty.
func (s *Segment) FirstTime() (int64, error) {
	if s.rollTime != noRollTime || s.Size.Load() == 0 {
		return s.rollTime, nil
	}
	f, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer s.File.Release()
	e, _, err := NewScanner(f, 0, s.Size.Load(), fileformat.PeekBytes).Next()
	if err != nil {
		return 0, err
	}
	s.rollTime = e.MaxTime
	return s.rollTime, nil
}

// CloseWhenIdle closes the segment's files once they are not in use.
func (s *Segment) CloseWhenIdle() {
	s.File.CloseWhenIdle()
	s.Offsets.CloseWhenIdle()
	s.Times.CloseWhenIdle()
}
