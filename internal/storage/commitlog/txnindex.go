package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/recovery"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// abortedOf is like Segment.AbortedList, but rebuilds a corrupt file. This happens on first use,
// because startup reads no old segment.
func (l *Log) abortedOf(s *segment.Segment) ([]fileformat.AbortedTxn, error) {
	list, err := s.AbortedList()
	if !fileformat.IsCorruption(err) {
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
	return s.AbortedList()
}

// loadAbortedLocked loads the entries of one of the log's segments, and rebuilds a broken file.
func (l *Log) loadAbortedLocked(s *segment.Segment) error {
	_, err := s.AbortedList()
	if !fileformat.IsCorruption(err) {
		return err
	}
	return l.txnCheck.rebuildAbortedLocked(s, err)
}

// rebuildAbortedLocked derives a segment's entries from the batches, replayed from the nearest good
// snapshot on.
func (tc *txnCheck) rebuildAbortedLocked(s *segment.Segment, why error) error {
	tc.l.damage.ReportRebuilt("the transaction index", why)
	return tc.deriveAbortedLocked(s, true)
}

// deriveAbortedLocked is like rebuildAbortedLocked, but without the log message. mayLack means that
// the segments may still lack batches because of damage; the result is then marked as stale.
func (tc *txnCheck) deriveAbortedLocked(s *segment.Segment, mayLack bool) (err error) {
	l := tc.l
	list := l.segmentList()
	bound := boundOfSegment(list, segment.Floor(list, s.Base), l.EndPosition())
	list = list[:segment.Floor(list, s.Base)+1]
	var p producerstate.State
	p.Reset(0, producerstate.KeepOpenTransactions)
	for _, from := range slices.Backward(list) {
		err := segment.LoadSnapshot(l.env.fs, l.Dir(), from.Base, &p, producerstate.KeepOpenTransactions)
		if err == nil {
			break
		}
		if !fileformat.IsCorruption(err) {
			return err
		}
	}
	if mayLack {
		l.damage.MarkStaleIfBatchesMissing(&p, bound)
	}
	var aborted []fileformat.AbortedTxn
	for _, next := range list[segment.Floor(list, p.End):] {
		if aborted, err = l.replaySegment(next, &p, math.MaxInt64); err != nil {
			return err
		}
		p.Committed(p.End)
	}
	if err := s.ReplaceAborted(aborted); err != nil {
		return err
	}
	s.SetAborted(aborted)
	s.AbortedRebuilt.Store(true)
	return nil
}

// reindex rebuilds the indexes of segments that have neither .index nor .txnindex, and reports
// whether it found producers. If the .index was deleted, the .txnindex may have been too, and
// aborted records would count as committed. This cannot be left to the first read: once the .index
// is rebuilt, nothing shows the loss.
func (ld *loader) reindex(list []*segment.Segment, plan recovery.FilePlan) (found bool, err error) {
	var p producerstate.State
	reached := -1 // the index of the segment up to which p has been replayed
	for i, s := range list {
		if has := plan.Indexed[s.Base]; has.Offsets || has.Aborted || s.Size.Load() == 0 {
			continue
		}
		var err error
		if reached != i {
			p, err = ld.l.producersBefore(s.Base)
		}
		if err == nil {
			err = ld.reindexSegment(s, &p)
		}
		if err != nil {
			return false, err
		}
		found, reached = found || p.Len() > 0, i+1
	}
	return found, nil
}

func (ld *loader) reindexSegment(s *segment.Segment, p *producerstate.State) error {
	aborted, err := ld.l.replaySegment(s, p, math.MaxInt64)
	if err != nil {
		return err
	}
	p.Committed(p.End)
	if err := s.ReplaceAborted(aborted); err != nil {
		return err
	}
	s.Aborted.Store(&aborted)
	return s.RebuildBothIndexes(fmt.Errorf("%s is missing", fileformat.FileName(s.Base, fileformat.IndexSuffix)))
}
