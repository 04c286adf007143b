package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/recovery"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Loading the ledger, or importing Kafka's files if there is none.

// openLedger reads the ledger. The list of segments of release 1.1.0 becomes one by its new name.
func (ld *loader) openLedger(plan recovery.FilePlan) (err error) {
	l := ld.l
	if ld.stored, err = ledger.Read(l.env.fs, l.Dir(), plan.Ledger); err != nil {
		return err
	}
	all := ld.stored
	if all.State != nil {
		ld.state.TopicID = all.State.TopicID
	}
	ld.stored = all.For(l.TopicID(), ld.c.cleaned)
	l.ledger.Open(ld.stored, plan.Ledger != "")
	if all.Damaged && ld.c.clean { // a power failure can tear the last line
		l.damage.ReportRebuilt("the ledger", changedOnDisk(l.files.PathOf(plan.Ledger), nil))
	}
	if plan.Ledger != fileformat.SegmentListFile {
		return nil
	}
	rename := func(from, to string) error { return l.env.fs.Rename(l.files.PathOf(from), l.files.PathOf(to)) }
	from, to := fileformat.MarkersOf(plan.Ledger), fileformat.MarkersOf(fileformat.LedgerFile)
	return errors.Join(rename(plan.Ledger, fileformat.LedgerFile), rename(from[0], to[0]), rename(from[1], to[1]))
}

// loadState decides the log start offset and the cleaner's offset, and takes the leader epochs that
// the batches are compared with.
func (ld *loader) loadState() (err error) {
	l := ld.l
	ld.checkpointed, ld.checkpointErr = logdir.ReadEpochs(l.env.fs, l.Dir())
	if err := fileformat.IgnoreCorruption(ld.checkpointErr); err != nil {
		return err
	}
	if s := ld.stored.State; s != nil && ld.c.clean && len(ld.checkpointed) > 0 && max(ld.c.start, ld.checkpointed[0].Start) < s.Start {
		ld.stored.State = nil // a clean stop leaves all three equal, so both of Kafka's files were restored
	}
	first, start := l.segmentList()[0].Base, ld.stored.StartOffset(ld.c.start, ld.checkpointed)
	if !l.tiered() || !l.tier.markedTiered() {
		start = max(start, min(ld.c.start, first)) // no record is at stake
	}
	if ld.stored.State != nil {
		ld.state = *ld.stored.State
		if ld.c.cleaned > ld.state.Cleaned {
			ld.overrule(&ld.c.cleaned, ld.state.Cleaned, fileformat.CleanerOffsetFile)
		}
	} else {
		ld.state = ledger.State{
			History: leaderepoch.History{Epochs: ld.checkpointed},
			TopicID: cmp.Or(ld.state.TopicID, readOldTopicIDCopy(l.env.fs, l.Dir()), l.TopicID()), Cleaned: max(ld.c.cleaned, 0),
		}
		if l.Size() == 0 && start > max(l.active().Base, ld.c.highWatermark, ld.c.recoveryPoint) {
			start = l.active().Base // or the log would seem more complete than other replicas' logs
		}
	}
	// After a crash, the checkpoint may lag behind the ledger, and another broker's two files may differ.
	if ordinary := !ld.c.clean && (ld.stored.State == nil || ld.c.start < start); start != ld.c.start && !ordinary {
		ld.overrule(&ld.c.start, start, fileformat.StartOffsetFile)
	}
	ld.c.start = start
	return nil
}

// overrule replaces the offset from a checkpoint of the log directory, and reports that.
func (ld *loader) overrule(checkpointed *int64, offset int64, file string) {
	ld.l.damage.ReportRebuilt(file, fmt.Errorf("%s has offset %d instead of %d", filepath.Join(ld.l.parent.Path, file), *checkpointed, offset))
	*checkpointed = offset
}

// isUnrecorded reports whether e, the last batch after a crash, is unsynced and the only sign of its
// leader epoch. Either its epoch is damaged, or a power failure has kept it and lost the ledger's
// earlier write. Both make it a torn write.
func (ld *loader) isUnrecorded(e fileformat.Entry) bool {
	if ld.stored.State == nil || ld.stored.Damaged || e.Base < ld.durable() {
		return false
	}
	recorded, known := ld.state.Epochs.At(e.Last)
	checkpointed, _ := ld.checkpointed.At(e.Last)
	followsAnother := len(ld.runs) > 0 && ld.runs[len(ld.runs)-1].Lacked
	return known && e.Epoch > max(recorded, checkpointed) && !followsAnother
}

// durable returns the offset below which the ledger and Kafka's checkpoint have all leader epochs.
func (ld *loader) durable() int64 {
	if ld.c.clean {
		return never
	}
	if ld.stored.State == nil {
		return ld.c.recoveryPoint
	}
	return max(ld.c.recoveryPoint, ld.c.highWatermark)
}

// ledgerIsStale reports whether the log has epochs that the ledger lacks. Two logs with the same epoch
// at an offset are equal up to there, so the last batch shows that, unless it is damaged itself.
func (ld *loader) ledgerIsStale(last fileformat.Entry, end int64) bool {
	recorded, known := ld.state.Epochs.At(end - 1)
	checkpointed, _ := ld.checkpointed.At(end - 1)
	if last.Size == 0 {
		return checkpointed > recorded
	}
	if !ld.state.Lacks(last) {
		return false
	}
	if !known || last.Epoch > recorded && (last.Epoch == checkpointed || last.Base >= ld.durable()) {
		return true
	}
	previous, s := ld.l.batchAt(last.Base - 1)
	return s != nil && previous.Base < last.Base && ld.state.Lacks(previous)
}

// settleEpochs sets the leader epochs, once the log end offset is known.
func (ld *loader) settleEpochs() error {
	l, state := ld.l, &ld.state
	start, end := l.StartOffset(), l.EndOffset()
	last := ld.last
	if last.Size == 0 && start < end {
		if last, _ = l.batchAt(end - 1); last.Size > 0 && len(ld.runs) == 0 {
			ld.runs.Add(last, &state.History)
		}
	}
	if ld.stored.State == nil || start < end && ld.ledgerIsStale(last, end) {
		if err := ld.importEpochs(last); err != nil {
			return err
		}
	}
	if last.Size > 0 && last.Magic < 2 {
		state.Epochs = nil
	}
	state.Epochs, _ = state.Epochs.TruncateStart(start)
	state.Epochs, _ = state.Epochs.TruncateEnd(end)
	state.Start, state.Imported, state.Restart = start, min(state.Imported, end), min(state.Restart, end)
	l.ledger.Resume(new(*state), ld.checkpointed)
	l.epochs.Store(&l.history().Epochs)

	from, to := max(start, state.Restart), min(ld.durable(), end)
	if len(state.Epochs) > 0 && (ld.checkpointErr != nil || ld.checkpointIsWrong(from, to)) {
		l.damage.ReportRebuilt("the leader epoch cache", changedOnDisk(l.files.PathOf(fileformat.EpochFile), ld.checkpointErr))
	}
	for _, r := range ld.runs {
		if list := l.segmentList(); r.Last >= start && state.Contradicts(r.Entry) {
			l.damage.Suspect(list[segment.Floor(list, r.Base)].Base)
		}
	}
	// Kafka does not start with an invalid checkpoint, except an empty one.
	if l.ledger.Unsynced(end) || ld.checkpointErr != nil && end > 0 {
		return l.ledger.Sync()
	}
	return nil
}

// checkpointIsWrong reports whether Kafka's checkpoint differs at offsets whose epochs it must have.
func (ld *loader) checkpointIsWrong(from, to int64) bool {
	if !ld.c.clean && ld.stored.State == nil && len(ld.checkpointed) > 0 {
		from = max(from, ld.checkpointed[0].Start) // Kafka trims it before it checkpoints the start offset
	}
	return ld.state.Epochs.AgreeUntil(ld.checkpointed, from, to) < to
}

// importEpochs takes the epochs of Kafka's checkpoint. As Kafka does, it reads the batches only where
// that file may lack epochs: above the recovery point, and before its first entry.
func (ld *loader) importEpochs(last fileformat.Entry) error {
	l, h := ld.l, &ld.state.History
	start, end, complete := max(l.LocalStartOffset(), h.Restart), l.EndOffset(), int64(0)
	if len(ld.checkpointed) > 0 {
		h.Epochs, complete = ld.checkpointed, min(ld.durable(), end)
	}
	h.Epochs, _ = h.Epochs.TruncateEnd(end)
	h.Imported = end
	if last.Size > 0 && last.Magic < 2 {
		return nil
	}
	known := int64(0)
	if n := len(h.Epochs); n > 0 {
		known = max(complete, h.Epochs[n-1].Start)
	}
	l.damage.MarkEpochsUnknown(known)
	if h.Lacks(last) || len(h.Epochs) == 0 || slices.ContainsFunc(ld.runs, func(r leaderepoch.Run) bool { return h.Lacks(r.Entry) }) {
		if err := ld.importBatches(max(start, complete), end, complete); err != nil {
			return err
		}
	}
	if len(h.Epochs) == 0 || h.Epochs[0].Start <= start {
		return nil
	}
	if first, s := l.batchAt(start); s != nil && first.Epoch == leaderepoch.Undefined {
		return nil
	}
	return ld.importBatches(start, h.Epochs[0].Start, complete)
}

func (ld *loader) importBatches(from, to, complete int64) error {
	h := &ld.state.History
	runs, err := ld.l.scanEpochs(from, to, h)
	epochs, restart := h.Epochs.Import(runs, complete, ld.l.EndOffset())
	h.Epochs, h.Restart, ld.runs = epochs, max(h.Restart, restart), append(ld.runs, runs...)
	return err
}
