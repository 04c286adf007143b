package commitlog

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"sync/atomic"

	"barnabas/broker/commitlog/internal/filecache"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/invariants"
	"barnabas/broker/commitlog/internal/segmentindex"
	"barnabas/broker/record"
	"barnabas/broker/vfs"
	"barnabas/internal/base/pagecache"
)

// segment is one log segment: a file of batches and its indexes.
//
//   - Only the appender, which holds Log.mu, writes to the file, and only in the active segment.
//   - Readers read only below size, which advances after the bytes are in the file.
//   - mu serializes the writers of the indexes (the appender, and a reader that rebuilds a wrong
//     index) and the lazy loading of the files. It is held across disk reads, never across an
//     fsync.
type segment struct {
	files *logFiles
	base  int64
	size  atomic.Int64

	file    filecache.Handle // the segment's .log file
	offsets segmentindex.Index
	times   segmentindex.Index

	// Largest timestamp, and the last offset of the first batch with it; nil until loaded.
	maxTimestamp atomic.Pointer[segmentindex.TimeOffset]
	aborted      atomic.Pointer[[]fileformat.AbortedTxn] // content of .txnindex; nil until loaded

	unsyncedAborted atomic.Bool // .txnindex was written and not synced
	indexSynced     atomic.Bool // both indexes on disk are complete and synced
	// Set for the first segment of a log without appends, whose files may not exist yet.
	notCreated     atomic.Bool
	gapsInDoubt    atomic.Bool // its offset gaps may be damage that is no longer listed
	abortedRebuilt atomic.Bool // this process rebuilt .txnindex from the batches

	// The offset after the last batch, as it was when the segment was sealed or listed. It is
	// noOffset in the active segment, and in an unlisted one that has not been read yet.
	end atomic.Int64

	created  int64 // ms; when this segment was made or loaded
	modified int64 // ms; last change of the file, for retention of records without timestamps
	jitter   int64 // subtracted from segment.ms to spread rolls (segment.jitter.ms), in ms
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
	reserved bool
	rollTime int64 // largest timestamp of the first batch; noRollTime until known
}

const noRollTime = math.MinInt64

// rebuildEmptyIndexAbove is the segment size above which an empty offset index is suspicious, and
// is rebuilt.
const rebuildEmptyIndexAbove = 64 << 10

func newSegment(p *logFiles, base, size, nowMs int64) *segment {
	s := &segment{files: p, base: base, created: nowMs, modified: nowMs, rollTime: noRollTime}
	s.size.Store(size)
	s.end.Store(noOffset)
	s.offsets.Suffix, s.offsets.EntryBytes = fileformat.IndexSuffix, segmentindex.OffsetEntryBytes
	s.times.Suffix, s.times.EntryBytes = fileformat.TimeIndexSuffix, segmentindex.TimeEntryBytes
	return s
}

// createSegment creates the files of a new, empty segment, truncating any files with the same
// names.
func createSegment(p *logFiles, base, nowMs int64) (*segment, error) {
	s := emptySegment(p, base, nowMs)
	return s, s.createFiles()
}

func (s *segment) createFiles() error {
	for _, suffix := range []string{fileformat.LogSuffix, fileformat.IndexSuffix, fileformat.TimeIndexSuffix} {
		f, err := s.files.FS.OpenFile(s.files.PathOf(fileformat.FileName(s.base, suffix)), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	if err := s.files.FS.Remove(s.files.PathOf(fileformat.FileName(s.base, fileformat.TxnIndexSuffix))); err != nil &&
		!errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.notCreated.Store(false)
	return nil
}

// These values are replaced and never modified, so all empty segments share them.
var (
	noEntries segmentindex.View
	noAborted []fileformat.AbortedTxn
)

func emptySegment(p *logFiles, base, nowMs int64) *segment {
	s := newSegment(p, base, 0, nowMs)
	s.offsets.View.Store(&noEntries)
	s.times.View.Store(&noEntries)
	s.mu.timesChecked = true
	s.mu.lastOffset, s.mu.lastTime = base-1, record.NoTimestamp
	s.maxTimestamp.Store(&segmentindex.TimeOffset{Timestamp: record.NoTimestamp, Offset: base})
	s.aborted.Store(&noAborted)
	return s
}

// open acquires the segment's .log file.
func (s *segment) open() (vfs.File, error) {
	flag := os.O_RDWR
	if s.notCreated.Load() {
		flag = openCreate
	}
	return s.file.Get(&s.files.Dir, func() string { return fileformat.FileName(s.base, fileformat.LogSuffix) }, flag)
}

// append appends whole batches to the file and indexes them. It does not advance size: the log does
// that together with its end offset. On an error, nothing has changed.
func (s *segment) append(data []byte, entries []appendEntry, interval int64) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	if err := s.loadForAppend(); err != nil {
		return err
	}
	s.file.Pin(true)
	s.indexSynced.Store(false)
	start := s.size.Load()
	checked := pagecache.Of(f)
	check := checked.BeginAppend(start, checked.Active() && !s.files.log.isRecent(s, start))
	if err := f.Append(data); err != nil {
		return err
	}
	check.Passed(start + int64(len(data)))
	if start == 0 {
		s.rollTime = entries[0].maxTime
		for i := range entries[1:] {
			s.rollTime = max(s.rollTime, entries[1+i].maxTime)
		}
	}
	for i := range entries {
		b := &entries[i]
		newest := s.maxTimestamp.Load()
		if b.maxTime > newest.Timestamp {
			newest = &segmentindex.TimeOffset{Timestamp: b.maxTime, Offset: b.last}
			s.maxTimestamp.Store(newest)
		}
		if s.sinceIndex > interval {
			s.addEntries(b.last, start+b.at, *newest)
			s.sinceIndex = 0
		}
		s.sinceIndex += b.size
	}
	if err := s.writeIndexesIfManyPending(); !s.files.log.damage.scheduleScan(err) {
		return err
	}
	return nil // the batches are written, and the index entries stay in memory
}

// loadForAppend loads the indexes and the largest timestamp, which append updates.
func (s *segment) loadForAppend() error {
	if s.offsets.View.Load() != nil && s.times.View.Load() != nil && s.maxTimestamp.Load() != nil {
		return nil
	}
	if _, err := s.view(&s.offsets); err != nil {
		return err
	}
	if _, err := s.view(&s.times); err != nil {
		return err
	}
	_, err := s.largestTimestamp()
	return err
}

func (s *segment) addEntries(offset, pos int64, newest segmentindex.TimeOffset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset > s.mu.lastOffset {
		var buf [segmentindex.OffsetEntryBytes]byte
		binary.BigEndian.PutUint32(buf[:], uint32(offset-s.base))
		binary.BigEndian.PutUint32(buf[4:], uint32(pos))
		s.offsets.Append(buf[:])
		s.mu.lastOffset = offset
	}
	s.addTimeLocked(newest)
}

func (s *segment) addTimeLocked(newest segmentindex.TimeOffset) {
	if newest.Timestamp <= s.mu.lastTime {
		return
	}
	var buf [segmentindex.TimeEntryBytes]byte
	binary.BigEndian.PutUint64(buf[:], uint64(newest.Timestamp))
	binary.BigEndian.PutUint32(buf[8:], uint32(newest.Offset-s.base))
	s.times.Append(buf[:])
	s.mu.lastTime = newest.Timestamp
}

func (s *segment) writeIndexesIfManyPending() error {
	if len(s.offsets.View.Load().Tail) < segmentindex.SpillBytes && len(s.times.View.Load().Tail) < segmentindex.SpillBytes {
		return nil
	}
	return s.writePendingIndexEntries()
}

// writePendingIndexEntries writes the pending index entries to their files.
func (s *segment) writePendingIndexEntries() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.offsets.Spill(&s.files.Dir, s.base), s.times.Spill(&s.files.Dir, s.base))
}

// seal finalizes the indexes of a segment that gets no more batches: it adds the largest timestamp
// to the time index and trims both files to their entries.
func (s *segment) seal() error {
	if err := s.releasePreallocated(); err != nil {
		return err
	}
	s.mu.Lock()
	if newest := s.maxTimestamp.Load(); newest != nil && s.times.View.Load() != nil {
		s.addTimeLocked(*newest)
	}
	s.mu.Unlock()
	return s.writePendingIndexEntries()
}

// preallocateDiskSpace preallocates disk space for the whole segment. Unlike in Kafka, the file's
// size does not change, so a crash leaves no trailing zeros for recovery to deal with.
func (s *segment) preallocateDiskSpace(bytes int64) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	f.Reserve(bytes)
	s.reserved = true
	return nil
}

// releasePreallocated releases preallocated disk space that was not used.
func (s *segment) releasePreallocated() error {
	if !s.reserved {
		return nil
	}
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	s.reserved = false
	return f.Truncate(s.size.Load())
}

// sync makes the batches durable.
func (s *segment) sync() error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	s.file.Pin(false) // before the sync: a concurrent append pins the file again
	if err := f.Sync(); err != nil {
		return err
	}
	return s.syncAborted()
}

// syncAll makes batches and indexes durable; for a segment that gets no more batches.
func (s *segment) syncAll() error {
	if s.indexSynced.Load() {
		return nil
	}
	if err := s.sync(); err != nil {
		return err
	}
	if err := s.offsets.Sync(&s.files.Dir, s.base); err != nil {
		return err
	}
	if err := s.times.Sync(&s.files.Dir, s.base); err != nil {
		return err
	}
	s.indexSynced.Store(true)
	return nil
}

// truncate truncates the file at pos and the indexes at offset. Both are the start of a batch.
func (s *segment) truncate(offset, pos int64, nowMs int64) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	if err := s.loadForAppend(); err != nil {
		return err
	}
	s.indexSynced.Store(false)
	s.end.Store(noOffset)
	if err := s.truncateIndexes(offset); err != nil {
		return err
	}
	if err := s.truncateAborted(offset); err != nil {
		return err
	}
	s.file.Pin(true)
	s.size.Store(pos)
	if err := f.Truncate(pos); err != nil {
		return err
	}
	s.sinceIndex, s.hasGap = 0, false
	if pos == 0 {
		s.created, s.rollTime = nowMs, noRollTime
	}
	if err := s.recomputeLargestTimestamp(f); !s.files.log.damage.scheduleScan(err) {
		return err
	}
	// The segment is damaged and is now scheduled for examination. Until then its largest timestamp
	// may be too high.
	return nil
}

func (s *segment) truncateIndexes(offset int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	keep := func(x *segmentindex.Index, before func(buf []byte) bool) (last []byte, err error) {
		f, err := x.Create(&s.files.Dir, fileformat.FileName(s.base, x.Suffix))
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
		return last, x.Spill(&s.files.Dir, s.base)
	}
	last, err := keep(&s.offsets, func(buf []byte) bool { o, _ := segmentindex.OffsetEntry(buf, s.base); return o < offset })
	if err != nil {
		return err
	}
	s.mu.lastOffset = s.base - 1
	if last != nil {
		s.mu.lastOffset, _ = segmentindex.OffsetEntry(last, s.base)
	}
	last, err = keep(&s.times, func(buf []byte) bool { _, o := segmentindex.TimeEntry(buf, s.base); return o < offset })
	if err != nil {
		return err
	}
	s.mu.lastTime = record.NoTimestamp
	if last != nil {
		s.mu.lastTime, _ = segmentindex.TimeEntry(last, s.base)
	}
	return nil
}

// recomputeLargestTimestamp recomputes the largest timestamp from the last time index entry and the
// batches after it.
func (s *segment) recomputeLargestTimestamp(f vfs.File) error {
	s.mu.Lock()
	newest := segmentindex.TimeOffset{Timestamp: record.NoTimestamp, Offset: s.base}
	from := int64(0)
	if v := s.times.View.Load(); v.Entries(segmentindex.TimeEntryBytes) > 0 {
		var buf [segmentindex.TimeEntryBytes]byte
		tf, err := s.times.Create(&s.files.Dir, fileformat.FileName(s.base, fileformat.TimeIndexSuffix))
		if err == nil {
			err = s.times.Entry(v, tf, v.Entries(segmentindex.TimeEntryBytes)-1, buf[:])
			s.times.Release()
		}
		if err != nil {
			s.mu.Unlock()
			return err
		}
		newest.Timestamp, newest.Offset = segmentindex.TimeEntry(buf[:], s.base)
	}
	s.mu.Unlock()
	if newest.Offset > s.base {
		pos, err := s.lookup(f, newest.Offset)
		if err != nil {
			return err
		}
		from = pos
	}
	sc := newScanner(f, from, s.size.Load(), walkWindow)
	for {
		e, _, err := sc.next()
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

// firstTime returns the largest timestamp of the first batch, from which segment.ms counts, or
// noRollTime if the segment is empty.
func (s *segment) firstTime() (int64, error) {
	if s.rollTime != noRollTime || s.size.Load() == 0 {
		return s.rollTime, nil
	}
	f, err := s.open()
	if err != nil {
		return 0, err
	}
	defer s.file.Release()
	e, _, err := newScanner(f, 0, s.size.Load(), fileformat.PeekBytes).next()
	if err != nil {
		return 0, err
	}
	s.rollTime = e.MaxTime
	return s.rollTime, nil
}

// closeWhenIdle closes the segment's files once they are not in use.
func (s *segment) closeWhenIdle() {
	s.file.CloseWhenIdle()
	s.offsets.CloseWhenIdle()
	s.times.CloseWhenIdle()
}
