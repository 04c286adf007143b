package commitlog

import (
	"errors"
	"slices"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/arrival"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/recovery"
)

// Loading a log. After a clean shutdown, only the last few batches of the last segment are read.
// After a crash, recover.go checks the batches after the resume point (recover_resume.go).
// load_files.go selects the files, and load_ledger.go the leader epochs and the log start offset.

// checkpoints is what the log directory's checkpoint files contain for one partition.
type checkpoints struct {
	clean         bool
	listed        bool // the recovery point checkpoint has a line for the partition
	recoveryPoint int64
	start         int64
	startListed   bool // the start offset checkpoint has a line for the partition
	highWatermark int64
	cleaned       int64 // the cleaner's checkpoint; noOffset if the partition has none
}

// knownEndOffset returns an offset up to which the log is known to have had batches. After a crash
// it adds one to the checkpointed recovery point, which a running broker may keep one below the
// real value (see recoveryPointToCheckpoint).
func (c checkpoints) knownEndOffset() int64 {
	if c.clean || c.recoveryPoint == 0 {
		return max(c.recoveryPoint, c.highWatermark)
	}
	return max(c.recoveryPoint+1, c.highWatermark)
}

// committed returns the checkpointed high watermark if it is above the log start offset, else 0.
func (c checkpoints) committed() int64 {
	if c.highWatermark > c.start {
		return c.highWatermark
	}
	return 0
}

// loader opens one log from its files. No other goroutine knows the log yet.
type loader struct {
	l *Log
	c checkpoints

	progress      *ThreadProgress // may be nil
	wholeSegments bool            // recovery does not begin at a resume point

	stored        ledger.Content
	state         ledger.State
	checkpointed  leaderepoch.List // the epochs in Kafka's checkpoint
	checkpointErr error
	last          fileformat.Entry // the last batch, if it has been read
	runs          leaderepoch.Runs // the epochs of the batches that have been read
	presumed      []arrival.Span   // see presumeLostArrivals
}

// load opens the log. A *CorruptionError makes this log unusable; any other error is a disk
// failure.
func (ld *loader) load() error {
	l := ld.l
	l.mu.Lock()
	defer l.mu.Unlock()
	defer func() { l.loadedEnd = l.EndOffset() }()
	plan, err := ld.arrangeFiles()
	if err != nil {
		return err
	}
	if len(plan.Segments)+len(plan.Snapshots) == 0 && plan.Ledger == "" && max(ld.c.recoveryPoint, ld.c.start, ld.c.highWatermark, ld.c.cleaned) <= 0 {
		return ld.loadUnused(plan)
	}
	if c := l.Config(); (c.RemoteIgnored || c.RemoteDropped) && l.tier.markedTiered() {
		l.tier.wasTiered.Store(true)
	}
	if err := l.damage.Load(plan); err != nil {
		return err
	}
	if err := ld.openSegments(plan); err != nil {
		return err
	}
	l.mu.lacksArrivals = !ld.c.clean
	defer func() { l.mu.lacksArrivals = false }()
	if plan.HasArrivals {
		if err := ld.loadArrivals(); err != nil {
			return err
		}
		defer ld.closeLastArrival()
	}
	if err := ld.loadTopicID(); err != nil {
		return err
	}
	if err := ld.applySegmentList(&plan); err != nil {
		return err
	}
	l.recoveryPoint.Store(ld.c.recoveryPoint)
	if err := ld.loadState(); err != nil {
		return err
	}
	l.cleanerCheckpoint.Store(ld.c.cleaned)
	epochs := ld.state.Epochs
	if err := ld.markLostSegmentsDamaged(&plan, epochs); err != nil {
		return err
	}
	if !l.tiered() {
		l.start.Store(max(ld.c.start, l.segmentList()[0].Base))
	} else if err := ld.loadTieredStart(plan, epochs); err != nil {
		return err
	}
	first := recovery.FirstToCheck(plan.Segments, ld.c.clean, ld.c.recoveryPoint)
	foundProducers, err := ld.reindex(l.segmentList()[:first], plan)
	if err != nil {
		return err
	}
	if first < len(plan.Segments) {
		err = ld.recover(first)
	} else {
		err = ld.findEnd()
	}
	if err != nil {
		return err
	}
	if err := ld.alignToEnd(foundProducers); err != nil {
		return err
	}
	ld.presumeLostArrivals()
	ld.noteCleanResumePoint()
	if err := ld.loadPurgeState(plan); err != nil {
		return err
	}
	if err := l.ledger.Forget(l.active().Base, never); err != nil { // the log may have become shorter
		return err
	}
	for _, name := range plan.Expired {
		if err := logdir.RemoveIfExists(l.env.fs, l.files.PathOf(name)); err != nil {
			return err
		}
	}
	return nil
}

// loadUnused opens a log that was never appended to, and removes its leader epoch checkpoint.
func (ld *loader) loadUnused(plan recovery.FilePlan) error {
	ld.l.active().NotCreated.Store(true)
	ld.l.creationUnsynced.Store(true)
	ld.l.recovered.Ran = !ld.c.clean
	// Remove the leader epoch checkpoint, or a later startup would apply its stale epochs to new
	// records.
	if plan.HasEpochFile {
		if err := logdir.RemoveIfExists(ld.l.env.fs, ld.l.files.PathOf(fileformat.EpochFile)); err != nil {
			return err
		}
	}
	if err := ld.loadPurgeState(plan); err != nil {
		return err
	}
	return ld.loadTopicID()
}

// loadTopicID reads partition.metadata. If the log is empty, a corrupt file is the result of a
// crash right after the log's creation.
func (ld *loader) loadTopicID() error {
	l := ld.l
	id, err := logdir.ReadTopicID(l.env.fs, l.Dir())
	if corrupt := (*CorruptionError)(nil); errors.As(err, &corrupt) {
		if id := ReadTopicIDCopy(l.env.fs, l.Dir()); !id.IsZero() {
			l.damage.ReportRebuilt(fileformat.PartitionMetadataFile, err)
			l.topicID.Store(&id) // not SetTopicID, whose lock comes before the one held here
			err := logdir.ReplaceFile(l.env.fs, l.Dir(), fileformat.PartitionMetadataFile, fileformat.EncodePartitionMetadata(id))
			if logdir.IsResourceShortage(err) {
				return nil // a scrub or the next start writes it
			}
			return err
		}
		if l.Size() == 0 {
			l.warnf("Ignoring the unreadable topic id of an empty log: %v", err)
		} else {
			l.damage.ReportRebuilt("the topic id from the controller's next request", err)
		}
		l.dirNeedsSync.Store(true)
		return logdir.RemoveIfExists(l.env.fs, l.files.PathOf(fileformat.PartitionMetadataFile))
	}
	if err != nil {
		return err
	}
	l.topicID.Store(new(topicref.TopicID(id)))
	if len(l.segmentList()) == 1 && l.active().Base == 0 && l.Size() == 0 {
		l.creationUnsynced.Store(true) // the previous process may not have synced it
	}
	return nil
}

// findEnd finds the end offset of a log that was closed cleanly. It reads only the batches after
// the last index entry of the last segment.
func (ld *loader) findEnd() error {
	l := ld.l
	s := l.active()
	last, end, err := s.FindLast()
	if err == nil && ld.c.listed && end != ld.c.recoveryPoint && s.Size.Load() > 0 {
		// A clean shutdown leaves the recovery point at the log end offset. Here the two differ, so
		// the last batch or the checkpoint is wrong.
		return ld.recover(len(l.segmentList()) - 1)
	}
	if corrupt := (*CorruptionError)(nil); errors.As(err, &corrupt) {
		l.warnf("The end of the log is corrupt despite a clean shutdown: %v", err)
		return ld.recover(len(l.segmentList()) - 1)
	}
	if err != nil {
		return err
	}
	if ld.last = last; last.Size > 0 {
		ld.runs.Add(last, &ld.state.History)
	}
	l.end.Store(&Position{end, s.Base, s.Size.Load()})
	l.recoveryPoint.Store(end)
	l.txnCheck.below.Store(end)
	if ld.c.highWatermark > end {
		l.warnf("%s has offset %d, but the log ends at offset %d", fileformat.HighWatermarkFile, ld.c.highWatermark, end)
	}
	// The log lost files while it was closed, or an earlier crash shortened it and that loss has
	// not been accepted yet.
	if committed := max(ld.c.highWatermark, ld.c.recoveryPoint); committed > end {
		l.recovered = Recovery{Ran: true, KnownCommitted: committed, EndOffset: end}
		ld.rememberLoss()
	}
	return nil
}

// rememberLoss keeps the end of the lost offsets in the high watermark checkpoint. The next start
// takes all records below that offset for committed, so they must be. Otherwise only the replica's
// stored doubt outlasts a restart.
func (ld *loader) rememberLoss() {
	if r := ld.l.recovered; ld.c.highWatermark >= r.EndOffset {
		ld.l.committedBeforeLoss.Store(r.KnownCommitted)
	}
}

// alignToEnd aligns start offset, leader epochs, high watermark and producer state with the log end
// offset, once that is known.
func (ld *loader) alignToEnd(foundProducers bool) error {
	l := ld.l
	end := l.EndOffset()
	if end < ld.c.start {
		// The log's segments were deleted, or a crash truncated it to below its start offset.
		l.warnf("Log end offset %d is below log start offset %d; the log restarts empty at the start offset", end, ld.c.start)
		if err := l.truncateFullyLocked(ld.c.start, ld.c.start); err != nil {
			return err
		}
		l.recovered.EndOffset = ld.c.start
	}
	end = l.EndOffset()
	if err := ld.settleEpochs(); err != nil {
		return err
	}
	l.damage.Clip(l.LocalStartOffset(), l.EndOffset())
	high := min(max(ld.c.highWatermark, l.LocalStartOffset()), end)
	// A follower without leader epochs truncates to its high watermark, so it keeps the checkpoint's.
	if _, hasEpochs := l.LatestEpoch(); ld.c.highWatermark > end && hasEpochs && l.Config().CleanupCompact && l.Config().Format == FormatV2 {
		l.presumedHigh.Store(end)
		high = l.LocalStartOffset()
	}
	h := offsetOnly(high)
	if high == end {
		h = l.EndPosition()
	}
	l.highWatermarkPos.Store(&h)
	// Even after a clean shutdown, the log is replayed if it has lost indexes or its last records,
	// because producer snapshots may have been lost with them.
	if err := ld.alignProducers(ld.c.clean && !foundProducers && !l.recovered.LostCommitted()); err != nil {
		return err
	}
	l.updateUnstableLocked()
	if err := l.saveDamageLocked(); err != nil {
		return err
	}
	if l.dirNeedsSync.Swap(false) {
		// Sync the directory before any append. Otherwise a removed producer snapshot could
		// reappear after a power failure, when its offsets hold other records.
		return l.env.fs.SyncDir(l.Dir())
	}
	return nil
}

// mayHaveProducers reports whether the log ends with a v2 batch. Kafka releases that write those
// also write snapshots.
func (ld *loader) mayHaveProducers() bool {
	for _, s := range slices.Backward(ld.l.segmentList()) {
		if s.Size.Load() > 0 {
			last, _, err := s.FindLast()
			return err == nil && last.Header != nil
		}
	}
	return false
}

// alignProducers loads the producer state at the log end. A cleanly closed log that has no snapshot
// and no v2 batch at its end was written before Kafka had producer ids, and is not replayed.
func (ld *loader) alignProducers(clean bool) error {
	l := ld.l
	end := l.EndOffset()
	if clean && len(l.mu.snapshots) == 0 && !ld.mayHaveProducers() {
		l.mu.producers = producerstate.State{End: end}
		return nil
	}
	keep := l.mu.snapshots[:0]
	for _, o := range l.mu.snapshots {
		if o > end || o < l.segmentList()[0].Base {
			l.dirNeedsSync.Store(true)
			if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(o, fileformat.SnapshotSuffix)); err != nil {
				return err
			}
			continue
		}
		keep = append(keep, o)
	}
	builtByRecovery := l.mu.producers.End == end && end > l.active().Base && len(keep) == len(l.mu.snapshots)
	l.mu.snapshots = keep
	if builtByRecovery {
		return nil
	}
	return l.loadProducersLocked(end)
}
