package commitlog

import (
	"errors"
	"fmt"
	"io"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
)

// Loading the leader epoch checkpoint, and reconciling it with the log.

// loadEpochs reads the leader epochs. broken means that the file is corrupt (H07).
func (ld *loader) loadEpochs() (list leaderepoch.List, broken bool, err error) {
	list, err = readEpochs(ld.l.env.fs, ld.l.Dir())
	if bad := (*CorruptionError)(nil); errors.As(err, &bad) {
		// In an empty log this is no damage: Kafka leaves the checkpoint file empty there.
		if ld.l.Size() > 0 {
			ld.l.damage.reportRebuilt("the leader epoch cache from the log", err)
		}
		return nil, true, nil
	}
	if len(list) > 0 {
		ld.l.epochs.saved.Store(&list)
	}
	return list, false, err
}

// recoverMissingEpochs reads the leader epochs of the batches between the log start offset and the
// first known epoch. They are missing if the leader epoch checkpoint was trimmed to a new log start
// offset, and a crash then lost the checkpoint of that start offset. Legacy messages have no epochs
// and end the scan.
func (ld *loader) recoverMissingEpochs(start int64, clean bool) error {
	l := ld.l
	known := l.epochs.load()
	end := l.EndPosition()
	if len(known) > 0 {
		end.Offset = min(end.Offset, known[0].Start)
	}
	var found leaderepoch.List
	list := l.segmentList()
	for _, s := range list[floorSegmentIndex(list, start):] {
		if s.base >= end.Offset {
			break
		}
		if s.size.Load() == 0 {
			continue // the segment was emptied by compaction, or is the active one
		}
		more, err := s.epochs(start, end.Offset, &found)
		if err != nil {
			return err
		}
		if !more {
			return nil
		}
	}
	if len(found) == 0 || len(known) > 0 && found[len(found)-1].Epoch > known[0].Epoch {
		return nil
	}
	if len(known) > 0 && found[0].Start < known[0].Start && l.epochs.saved.Load() != nil {
		l.damage.with(func(d *damageState) { d.startOffsetFromEpochs = known[0].Start })
	} else if (clean || l.RecoveryPoint() > start) && l.epochs.saved.Load() == nil {
		l.damage.reportRebuilt("the leader epoch cache from the log", fmt.Errorf("%s is missing", l.files.PathOf(fileformat.EpochFile)))
	}
	if len(known) > 0 && found[len(found)-1].Epoch == known[0].Epoch {
		known = known[1:]
	}
	if l.epochs.saved.Load() == nil {
		l.damage.markEpochsUnknown(end.Offset)
	}
	l.epochs.set(append(found, known...), true)
	return nil
}

// epochs adds the leader epochs of the batches between offsets start and end to found. It returns
// false if the batches have no epochs.
func (s *segment) epochs(start, end int64, found *leaderepoch.List) (bool, error) {
	f, err := s.open()
	if err != nil {
		return false, err
	}
	defer s.file.Release()
	pos, err := s.lookup(f, start)
	if err != nil {
		return false, err
	}
	sc := newScanner(f, pos, s.size.Load(), seekWindow)
	for {
		e, _, err := sc.next()
		if err == io.EOF || err == nil && e.Base >= end {
			return true, nil
		}
		if err != nil {
			return false, ignoreCorruption(err)
		}
		if e.Last < start {
			continue
		}
		if e.Epoch < 0 {
			return false, nil
		}
		if latest, ok := found.Latest(); !ok || e.Epoch > latest {
			*found, _ = found.Assign(e.Epoch, max(start, e.Base))
		}
	}
}

// trimEpochs drops the leader epochs outside the log's offsets. If only the end of the list is
// trimmed, the checkpoint file is not rewritten until the log grows, since the next startup trims
// it the same way. Otherwise a broker with thousands of idle partitions would write as many files.
func (ld *loader) trimEpochs(start, end int64) {
	l := ld.l
	dirty := l.epochs.dirty.Load()
	l.epochs.set(l.epochs.load().TruncateEnd(end))
	l.epochs.dirty.Store(dirty)
	l.epochs.set(l.epochs.load().TruncateStart(start))
}
