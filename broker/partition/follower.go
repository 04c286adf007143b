package partition

import (
	"errors"
	"fmt"
	"slices"

	"barnabas/broker/diskspace"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// ErrStale is returned to a fetcher that uses an outdated leader epoch. The LeaderAndIsr request
// that changed the epoch has already updated the fetcher, so the error only means that a fetch
// response arrived late (hazard H04).
var ErrStale = errors.New("the replica is no longer a follower in this leader epoch")

// FollowerState holds the offsets of a follower's log.
type FollowerState struct {
	Start, End    int64
	HighWatermark int64
	LatestEpoch   int32 // -1 if the log or its message format has no leader epochs
}

// Fetched is one partition of the leader's fetch response.
type Fetched struct {
	LeaderEpoch    int32  // the leader epoch that the fetch request carried
	Offset         int64  // the fetch offset
	Records        []byte // whole batches
	HighWatermark  int64
	LogStartOffset int64 // the leader's log start offset
	wire.FollowerExtras
}

// followerLog returns the fetcher's log if this replica follows in the given epoch, and is not paused. The
// caller holds io.
func (p *Partition) followerLog(epoch int32) (*commitlog.Log, error) {
	if _, err := p.localLog(None, false); err != nil {
		return nil, err
	}
	if p.state.role != roleFollower || p.state.leaderEpoch != epoch {
		return nil, ErrStale
	}
	if p.isPaused() {
		return nil, ErrPaused
	}
	return p.fetchedLog(), nil
}

// FollowerState returns the offsets of a follower's log, after flushing it if the flush policy
// requires that: the next fetch acknowledges everything up to the log end offset. The flush
// includes records left unflushed by an earlier leader epoch or a crash.
func (p *Partition) FollowerState(epoch int32) (FollowerState, error) {
	if p.isPaused() { // the recopier may hold io across syncs
		return FollowerState{}, ErrPaused
	}
	p.io.RLock()
	defer p.io.RUnlock()
	log, err := p.followerLog(epoch)
	if err != nil {
		return FollowerState{}, err
	}
	s := p.stateOf(log)
	if p.state.flushesAsFollower() && log.RecoveryPoint() < s.End {
		err = log.Flush()
	}
	return s, p.containCopyError(log, err)
}

// FlushesAsFollower reports whether AppendFetched flushes the log, or the files of a new one.
func (p *Partition) FlushesAsFollower() bool {
	p.role.RLock()
	defer p.role.RUnlock()
	return p.state.flushesAsFollower() || p.role.log != nil && p.role.log.IsCreationUnsynced()
}

// LogDir returns the log directory that AppendFetched writes to, or "" if the replica has no log.
func (p *Partition) LogDir() string {
	if log := p.Log(); log != nil {
		return log.ParentDir()
	}
	return ""
}

// stateOf returns the offsets of a follower's log, whose end the next fetch acknowledges. The caller
// holds role.
func (p *Partition) stateOf(log *commitlog.Log) FollowerState {
	s := FollowerState{Start: log.StartOffset(), End: log.EndOffset(), HighWatermark: log.HighWatermark(), LatestEpoch: None}
	p.role.logEnd.Set(p.role.log.EndOffset())
	// After a message format downgrade the leader clears its leader epochs, and rejects a fetch
	// that names one.
	if e, ok := log.LatestEpoch(); ok && log.Config().Format == commitlog.FormatV2 {
		s.LatestEpoch = e
	}
	return s
}

// EndOffsetForEpoch calls CheckedEndOffsetForEpoch on the log, if this replica is a follower
// in the given epoch.
func (p *Partition) EndOffsetForEpoch(epoch, requested int32) (found int32, end int64, err error) {
	p.io.RLock() // the check may wait for the disk
	defer p.io.RUnlock()
	log, err := p.followerLog(epoch)
	if err != nil {
		return None, None, err
	}
	found, end, err = log.CheckedEndOffsetForEpoch(requested)
	return found, end, p.containCopyError(log, err)
}

// AppendFetched appends fetched records, then advances the high watermark and the log start offset
// to the leader's, limited to the local log.
func (p *Partition) AppendFetched(f Fetched) (FollowerState, error) {
	p.io.RLock()
	s, moved, err := p.handleFetched(f)
	p.io.RUnlock()
	if moved {
		p.wakeConsumers()
	}
	return s, p.failIfInvariantError(err)
}

// handleFetched is the part of AppendFetched that holds io. moved is set if the high watermark has moved.
func (p *Partition) handleFetched(f Fetched) (s FollowerState, moved bool, err error) {
	log, err := p.followerLog(f.LeaderEpoch)
	if err != nil {
		return FollowerState{}, false, err
	}
	r := p.recopy.Load()
	if r == nil {
		return p.appendFetched(log, f)
	}
	if f.Offset != log.EndOffset() {
		return FollowerState{}, false, ErrPaused // the copy has begun again since the request
	}
	s, moved, err = p.appendFetched(log, f)
	if !r.hasEnded() {
		err = p.advanceRecopy(r, log, f, err)
	}
	return s, moved, err
}

func (p *Partition) appendFetched(log *commitlog.Log, f Fetched) (FollowerState, bool, error) {
	if end := log.EndOffset(); f.Offset != end {
		return p.stateOf(log), false, fmt.Errorf("fetched from offset %d, but the log end offset is %d", f.Offset, end)
	}
	if err := p.truncateUnverifiedLog(log, f); err != nil {
		return p.stateOf(log), false, err
	}
	if rejected, err := p.rejectFetched(log, f); rejected {
		return p.stateOf(log), false, err
	}
	if f.LowAcks {
		p.noteFetchedLowAcks()
	}
	var refused error
	if len(f.Records) > 0 {
		if err := p.restartAtFetchedBatch(log, f); err != nil {
			return p.stateOf(log), false, err
		}
		switch err := p.appendFetchedIfSpace(log, f); {
		case errors.Is(err, diskspace.ErrFull):
			refused = err // the leader's log start offset still applies, and may free the disk
		case err != nil:
			return p.stateOf(log), false, err
		default:
			p.countReplicated(len(f.Records))
		}
		if p.state.flushesAsFollower() { // the next fetch offset acknowledges these records
			if err := log.Flush(); err != nil {
				return p.stateOf(log), false, err
			}
		}
	}
	// A response never lowers the high watermark: everything below it is committed, even if a new
	// leader does not know that yet. The high watermark is advanced after the append, and before
	// the log start offset, which must never exceed it (hazard H09).
	hw := log.HighWatermark()
	moved := false
	if to := followerHW(f.HighWatermark, log.StartOffset(), log.EndOffset()); to > hw {
		log.SetHighWatermark(to)
		moved = true
	}
	if start := min(f.LogStartOffset, log.HighWatermark()); start > log.StartOffset() {
		if _, err := log.AdvanceStartOffset(start, "leader offset increment"); err != nil {
			return p.stateOf(log), moved, err
		}
	}
	if err := checkOffsets(log); err != nil {
		return p.stateOf(log), moved, invariantError{err}
	}
	return p.stateOf(log), moved, refused
}

// truncateUnverifiedLog empties a follower's log in one case: the log ends at the leader's log
// start offset, and has records of an earlier epoch that were never known to be committed. Those
// records may have diverged from the leader's. Only advancing the log start offset would not be
// enough, because a crash can set it back and expose them again. In a mirrored topic, committed
// records may have diverged too.
func (p *Partition) truncateUnverifiedLog(log *commitlog.Log, f Fetched) error {
	end := log.EndOffset()
	if f.LogStartOffset < end {
		return nil
	}
	latest, _ := log.LatestEpoch()
	rules := p.role.mirrorRules
	if latest == f.LeaderEpoch || log.HighWatermark() == end && !rules.committedMayDiverge(latest, f.LeaderEpoch) {
		return nil
	}
	if log.StartOffset() == end && !rules.mustForgetTransaction(log) {
		return nil
	}
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	if rules.isMirrored(f.LeaderEpoch) {
		return deleteMirroredRecords(log)
	}
	return log.TruncateFullyAndStartAt(end, None)
}

// restartAtFetchedBatch restarts a log at the base offset of the first fetched batch, if the leader
// has none of the log's records any more. After DeleteRecords the leader's log may start inside a
// batch, and a follower that begins there gets the whole batch (BR-034). A follower whose own,
// possibly diverged, records end there is emptied too: truncation by epoch cannot remove them,
// since the leader has nothing to compare them with.
//
// A log whose last records were unreadable ends at its checkpointed high watermark. If that is inside
// the batch, the log is truncated to the batch's base offset, which removes no record.
func (p *Partition) restartAtFetchedBatch(log *commitlog.Log, f Fetched) error {
	end := log.EndOffset()
	first, _, err := record.NextEntry(f.Records)
	if err != nil {
		return nil // the append that follows reports the error
	}
	// a legacy wrapper message has only its last offset, so it is appended unchanged
	b, ok := first.Batch()
	if !ok || b.BaseOffset() >= end || b.LastOffset() < end {
		return nil
	}
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	switch {
	case max(log.StartOffset(), f.LogStartOffset) >= end:
		return log.TruncateFullyAndStartAt(b.BaseOffset(), None)
	case slices.ContainsFunc(log.Damage(), func(d commitlog.Damage) bool { return d.From <= b.BaseOffset() && d.To >= end }):
		return log.TruncateTo(b.BaseOffset())
	}
	return nil
}

// TruncateTo truncates a follower's log to the offset where it diverges from the leader's.
func (p *Partition) TruncateTo(epoch int32, offset int64) (FollowerState, error) {
	return p.truncate(epoch, func(log *commitlog.Log) error {
		if log != p.role.log {
			return log.TruncateTo(offset) // a new copy has only the leader's records
		}
		rules, truncate := p.role.mirrorRules, log.TruncateAndKeep
		// A recovery may have chosen the leader without knowing of this broker.
		last, _ := log.LatestEpoch()
		if p.role.keepsTruncated || logreport.PredatesRecovery(last, epoch) && !rules.isMirrored(epoch) {
			truncate = log.TruncateAndKeepAll
		}
		offset = rules.truncationOffset(p, log, offset, epoch)
		if last >= 0 && !rules.mayGiveUpRecords() { // without leader epochs, followers also truncate committed records
			if err := log.PrepareToDiverge(offset); err != nil {
				return err
			}
		}
		start := log.StartOffset()
		kept, err := truncate(offset)
		if err == nil && offset >= start {
			err = rules.restoreStartOffset(log, start)
		}
		if kept != "" {
			p.m.cfg.Log.WithField("partition", p.tp.String()).Warnf(
				"Keeping the committed records that the leader does not have in %s; read them with 'barnabas log dump --records'", kept)
		}
		if err == nil {
			p.recopyIfIncomplete()
		}
		return err
	})
}

// TruncateFully empties a follower's log and restarts it at offset, the leader's log start offset.
// The leader no longer has any of the follower's records.
func (p *Partition) TruncateFully(epoch int32, offset int64) (FollowerState, error) {
	return p.truncate(epoch, func(log *commitlog.Log) error {
		if log != p.role.log && offset < p.role.log.EndOffset() {
			return log.TruncateFullyAndStartAt(offset, None)
		}
		p.endRecopy() // nothing is left of the old log that a new copy would have to replace
		log = p.role.log
		if err := p.role.mirrorRules.setAsideBeforeRestart(p, log); err != nil {
			return err
		}
		return log.TruncateFullyAndStartAt(offset, None)
	})
}

func (p *Partition) truncate(epoch int32, do func(*commitlog.Log) error) (FollowerState, error) {
	p.io.RLock()
	log, err := p.followerLog(epoch)
	var s FollowerState
	if err == nil {
		before := p.stateOf(log)
		p.role.truncating.Lock()
		err = do(log)
		p.role.truncating.Unlock()
		p.reportChange()
		p.reportTruncation(p.state.leader, epoch, before, p.stateOf(log))
		s = p.stateOf(p.fetchedLog())
		if err == nil {
			if e := checkOffsets(log); e != nil {
				err = invariantError{e}
			}
		}
		if err = p.containCopyError(log, err); err == nil && p.isPaused() {
			err = ErrPaused
		}
	}
	p.io.RUnlock()
	return s, p.failIfInvariantError(err)
}

// invariantError marks an error as a violated invariant.
type invariantError struct{ error }

// failIfInvariantError takes a partition with a violated invariant offline.
func (p *Partition) failIfInvariantError(err error) error {
	if b, ok := errors.AsType[invariantError](err); ok {
		p.m.failInvariant(p, b.error)
	}
	return err
}
