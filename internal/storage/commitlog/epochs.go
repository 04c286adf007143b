package commitlog

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// LatestEpoch returns the newest leader epoch in the log.
func (l *Log) LatestEpoch() (int32, bool) { return l.epochList().Latest() }

// EpochAt returns the leader epoch under which the record at offset was written.
func (l *Log) EpochAt(offset int64) (int32, bool) { return l.epochList().At(offset) }

// EndOffsetForEpoch returns the largest epoch that is at most the requested one, and the start
// offset of the next epoch, or the log end offset for the latest epoch (KIP-279). It returns (-1,
// -1) if there is no such epoch. An epoch older than all known ones is returned unchanged, with the
// start offset of the first known epoch.
func (l *Log) EndOffsetForEpoch(epoch int32) (foundEpoch int32, endOffset int64) {
	return l.epochList().EndOf(epoch, l.EndOffset())
}

// CheckedEndOffsetForEpoch is EndOffsetForEpoch for a result that a log is truncated by. An imported
// one is compared with the batches on both sides. While they disagree, IsDamage is true of the error.
func (l *Log) CheckedEndOffsetForEpoch(epoch int32) (foundEpoch int32, endOffset int64, err error) {
	foundEpoch, endOffset = l.EndOffsetForEpoch(epoch)
	if endOffset <= 0 || endOffset >= l.history().Imported {
		return foundEpoch, endOffset, nil
	}
	// An epoch that wrongly starts in remote storage disagrees with the first local batch.
	for _, offset := range []int64{endOffset - 1, max(endOffset, l.LocalStartOffset())} {
		if err := l.checkImportedEpoch(offset); err != nil {
			return -1, -1, err
		}
	}
	return foundEpoch, endOffset, nil
}

// ServedEndOffsetForEpoch is CheckedEndOffsetForEpoch for a leader. It also fails if the batches before
// the result were lost together with the ledger and Kafka's checkpoint, until they are repaired or
// skipped. A follower would keep uncommitted records in their place, and the repair would copy those.
func (l *Log) ServedEndOffsetForEpoch(epoch int32) (foundEpoch int32, endOffset int64, err error) {
	foundEpoch, endOffset, err = l.CheckedEndOffsetForEpoch(epoch)
	latest, _ := l.LatestEpoch()
	if r := l.damage.List().First(endOffset-1, endOffset); r != nil && r.EpochsUnknown && epoch < latest {
		return -1, -1, l.damage.Retriable(fmt.Errorf("the leader epoch of offset %d is unknown until it is repaired", endOffset-1))
	}
	return foundEpoch, endOffset, err
}

// checkImportedEpoch fails while the local batch at offset contradicts an imported epoch.
func (l *Log) checkImportedEpoch(offset int64) error {
	h := l.history()
	e, s := l.batchAt(offset)
	if disputed := s != nil && e.Base < h.Imported && h.Contradicts(e); !disputed || l.damage.List().Accepts(e.Base, e.Last+1) {
		return nil
	}
	l.damage.Suspect(s.Base)
	return l.damage.Retriable(fmt.Errorf("%s does not match offset %d", fileformat.EpochFile, e.Base))
}

// HasBatchOfEpoch reads the log, and reports whether a batch of that leader epoch contains offset.
func (l *Log) HasBatchOfEpoch(offset int64, epoch int32) bool {
	e, s := l.batchAt(offset)
	return s != nil && e.Base <= offset && e.Epoch == epoch
}

// batchAt returns the first batch of offset's segment that does not end before it. The segment is nil
// if there is no such batch on the local disk or it cannot be read; a read of it reports that.
func (l *Log) batchAt(offset int64) (fileformat.Entry, *segment.Segment) {
	list := l.segmentList()
	if offset < max(l.StartOffset(), list[0].Base) {
		return fileformat.Entry{}, nil
	}
	s := list[segment.Floor(list, offset)]
	f, err := s.Open()
	if err != nil {
		return fileformat.Entry{}, nil
	}
	defer s.File.Release()
	e, _, err := s.Locate(f, offset, l.readableSize(s, l.EndPosition()))
	if err != nil {
		return fileformat.Entry{}, nil
	}
	return e, s
}

// AssignEpochStart notes that a leader epoch starts at offset. The ledger gets it only with its first
// batch, so a broker that becomes leader of thousands of partitions writes nothing.
func (l *Log) AssignEpochStart(epoch int32, offset int64) error {
	if err := l.Err(); err != nil {
		return err
	}
	if epoch < 0 || offset < 0 {
		return fmt.Errorf("%w: epoch %d cannot start at offset %d", kerr.InvalidRequest, epoch, offset)
	}
	if l.Config().Format != FormatV2 {
		return nil // v0 and v1 messages have no epochs, so followers truncate to the high watermark
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteRestart(epoch, offset)
	l.setEpochs(l.epochList().Assign(epoch, offset))
	return nil
}

// history returns the leader epochs that batches are checked against.
func (l *Log) history() *leaderepoch.History { return &l.ledger.State().History }

// epochList returns the leader epochs, with that of a leader that has written nothing yet.
func (l *Log) epochList() leaderepoch.List {
	if p := l.epochs.Load(); p != nil {
		return *p
	}
	return nil
}

// setEpochs replaces the leader epochs, after they or the log end have changed. The caller holds mu.
func (l *Log) setEpochs(list leaderepoch.List, changed bool) {
	if changed {
		l.epochs.Store(new(list))
		l.queueForAllTasks()
	}
	l.recordEpochs(list, l.EndOffset())
}

func (l *Log) recordEpochs(list leaderepoch.List, end int64) {
	list, _ = list.TruncateEnd(end)
	if h := l.history(); max(h.Imported, h.Restart) <= end && slices.Equal(h.Epochs, list) {
		return
	}
	l.ledger.Edit(func(s *ledger.State) {
		s.Epochs, s.Imported, s.Restart = list, min(s.Imported, end), min(s.Restart, end)
	})
	l.queueForAllTasks()
}

// noteRestart records that the epochs start again, if the epoch at offset is below the last batch's.
func (l *Log) noteRestart(epoch int32, offset int64) {
	if latest, _ := l.history().Epochs.Latest(); 0 <= epoch && epoch < latest {
		l.ledger.Edit(func(s *ledger.State) { s.Restart = offset })
	}
}

// recordEpochsOf writes the leader epochs of an append to the ledger, before its batches are written.
// It returns the list to publish with them.
func (l *Log) recordEpochsOf(entries []segment.AppendEntry) (list leaderepoch.List, changed bool, _ error) {
	list = l.epochList()
	end := entries[len(entries)-1].Last + 1
	for i := range entries {
		if next, differs := entries[i].EpochsAfterAppend(list); differs {
			list, changed = next, true
			epoch, _ := list.Latest()
			l.noteRestart(epoch, entries[i].Base)
			l.recordEpochs(list, end)
		}
	}
	if len(list) != len(l.history().Epochs) { // a leader's first batch
		l.recordEpochs(list, end)
	}
	return list, changed, l.ledger.Write()
}

// syncLedger makes the log start offset and the leader epochs durable, unless the log's directory is
// not durable yet. An error takes the log directory offline.
func (l *Log) syncLedger() {
	if !l.ledger.Unsynced(l.EndOffset()) || l.creationUnsynced.Load() {
		return
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.Err() == nil {
		_ = l.syncLedgerLocked()
	}
}

// syncLedgerLocked is syncLedger for a caller that holds flushMu.
func (l *Log) syncLedgerLocked() error {
	if !l.ledger.Unsynced(l.EndOffset()) {
		return nil
	}
	defer l.queueForAllTasks() // the checkpoints do not pass what is synced
	return l.fail(l.ledger.Sync())
}
