package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/commitlog/internal/recovery"
)

const maxAbortedBytes = 1 << 30

// parseAborted parses the .txnindex of the segment at base. file names it in errors.
func parseAborted(file string, data []byte, base int64) ([]fileformat.AbortedTxn, error) {
	list, err := fileformat.ParseTxnIndex(data, base)
	return list, corruptionIn(file, err)
}

// abortedList returns the entries of the segment's transaction index, loading them on first use.
func (s *segment) abortedList() ([]fileformat.AbortedTxn, error) {
	if p := s.aborted.Load(); p != nil {
		return *p, nil
	}
	path := s.files.PathOf(fileformat.FileName(s.base, fileformat.TxnIndexSuffix))
	data, err := readSmallFile(s.files.FS, path, maxAbortedBytes)
	if err != nil {
		return nil, err
	}
	list, err := parseAborted(path, data, s.base)
	if err != nil {
		return nil, err
	}
	s.aborted.CompareAndSwap(nil, &list)
	// Return the stored list, not the one just read: a concurrent call may have loaded it first,
	// and the file may have been deleted before this call read it.
	return *s.aborted.Load(), nil
}

// abortedOf is like abortedList, but rebuilds a corrupt file. This happens on first use, because
// startup reads no old segment.
func (l *Log) abortedOf(s *segment) ([]fileformat.AbortedTxn, error) {
	list, err := s.abortedList()
	if !isCorruption(err) {
		return list, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || !slices.Contains(l.segmentList(), s) {
		// Do not rebuild the file: its name may belong to another segment by now.
		return nil, errors.Join(err, fs.ErrNotExist)
	}
	if err := l.loadAbortedLocked(s); err != nil {
		return nil, err
	}
	return s.abortedList()
}

// loadAbortedLocked loads the entries of one of the log's segments, and rebuilds a broken file.
func (l *Log) loadAbortedLocked(s *segment) error {
	_, err := s.abortedList()
	if !isCorruption(err) {
		return err
	}
	return l.txnCheck.rebuildAbortedLocked(s, err)
}

// rebuildAbortedLocked derives a segment's entries from the batches, replayed from the nearest good
// snapshot on.
func (tc *txnCheck) rebuildAbortedLocked(s *segment, why error) error {
	tc.l.damage.reportRebuilt("the transaction index", why)
	return tc.deriveAbortedLocked(s, true)
}

// deriveAbortedLocked is like rebuildAbortedLocked, but without the log message. mayLack means that
// the segments may still lack batches because of damage; the result is then marked as stale.
func (tc *txnCheck) deriveAbortedLocked(s *segment, mayLack bool) (err error) {
	l := tc.l
	list := l.segmentList()
	bound := boundOfSegment(list, floorSegmentIndex(list, s.base), l.EndPosition())
	list = list[:floorSegmentIndex(list, s.base)+1]
	var p producerstate.State
	for _, from := range slices.Backward(list) {
		known, err := readSnapshot(l.env.fs, l.Dir(), from.base)
		if err == nil {
			p.Load(known, from.base, 0, math.MaxInt64)
			break
		}
		if !isCorruption(err) {
			return err
		}
	}
	if mayLack {
		l.damage.markStaleIfBatchesMissing(&p, bound)
	}
	var aborted []fileformat.AbortedTxn
	for _, next := range list[floorSegmentIndex(list, p.End):] {
		if aborted, err = l.replaySegment(next, &p, math.MaxInt64); err != nil {
			return err
		}
		p.Committed(p.End)
	}
	if err := s.replaceAborted(aborted); err != nil {
		return err
	}
	s.aborted.Store(&aborted)
	s.abortedRebuilt.Store(true)
	return nil
}

// reindex rebuilds the indexes of segments that have neither .index nor .txnindex, and reports
// whether it found producers. If the .index was deleted, the .txnindex may have been too, and
// aborted records would count as committed. This cannot be left to the first read: once the .index
// is rebuilt, nothing shows the loss.
func (ld *loader) reindex(list []*segment, plan recovery.FilePlan) (found bool, err error) {
	var p producerstate.State
	reached := -1 // the index of the segment up to which p has been replayed
	for i, s := range list {
		if has := plan.Indexed[s.base]; has.Offsets || has.Aborted || s.size.Load() == 0 {
			continue
		}
		var err error
		if reached != i {
			p, err = ld.l.producersBefore(s.base)
		}
		if err == nil {
			err = ld.reindexSegment(s, &p)
		}
		if err != nil {
			return false, err
		}
		found, reached = found || len(p.ByID) > 0, i+1
	}
	return found, nil
}

func (ld *loader) reindexSegment(s *segment, p *producerstate.State) error {
	aborted, err := ld.l.replaySegment(s, p, math.MaxInt64)
	if err != nil {
		return err
	}
	p.Committed(p.End)
	if err := s.replaceAborted(aborted); err != nil {
		return err
	}
	s.aborted.Store(&aborted)
	return s.rebuildBothIndexes(fmt.Errorf("%s is missing", fileformat.FileName(s.base, fileformat.IndexSuffix)))
}

// addAborted appends an entry to the transaction index. The write need not be atomic: if a crash
// tears the entry, recovery reads its marker and writes it again.
func (s *segment) addAborted(a fileformat.AbortedTxn) error {
	list, err := s.abortedList()
	if err != nil {
		return err
	}
	list = append(list, a) // no copy: readers use only the length that they loaded
	if err := s.writeAborted(a.Encode(), int64(len(list)-1)*fileformat.AbortedTxnBytes); err != nil {
		return err
	}
	s.aborted.Store(&list)
	return nil
}

// truncateAborted drops the entries of markers at or after offset.
func (s *segment) truncateAborted(offset int64) error {
	list, err := s.abortedList()
	if err != nil {
		return err
	}
	keep := len(list)
	for keep > 0 && list[keep-1].Last >= offset {
		keep--
	}
	if keep == len(list) {
		return nil
	}
	// Limit the capacity, so that the next append copies the slice instead of overwriting an entry
	// that a reader still uses.
	list = list[:keep:keep]
	if err := s.replaceAborted(list); err != nil {
		return err
	}
	s.aborted.Store(&list)
	return nil
}

// writeAborted truncates the file to size bytes and appends data.
func (s *segment) writeAborted(data []byte, size int64) error {
	f, err := s.files.FS.OpenFile(s.files.PathOf(fileformat.FileName(s.base, fileformat.TxnIndexSuffix)), openCreate, 0o644)
	if err != nil {
		return err
	}
	if f.Size() != size {
		err = f.Truncate(size)
	}
	if err == nil && len(data) > 0 {
		err = f.Append(data)
	}
	s.unsyncedAborted.Store(true)
	return errors.Join(err, f.Close())
}

// syncAborted makes the entries durable.
func (s *segment) syncAborted() error {
	if !s.unsyncedAborted.Swap(false) {
		return nil
	}
	f, err := s.files.FS.OpenFile(s.files.PathOf(fileformat.FileName(s.base, fileformat.TxnIndexSuffix)), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// replaceAborted replaces the file's content with list, or removes the file if list is empty.
func (s *segment) replaceAborted(list []fileformat.AbortedTxn) error {
	path := s.files.PathOf(fileformat.FileName(s.base, fileformat.TxnIndexSuffix))
	if len(list) == 0 {
		err := s.files.FS.Remove(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	data := make([]byte, 0, len(list)*fileformat.AbortedTxnBytes)
	for _, a := range list {
		data = append(data, a.Encode()...)
	}
	return logdir.ReplaceFile(s.files.FS, filepath.Dir(path), filepath.Base(path), data)
}
