package partition

// A follower of a compacted log copies it again if its own log cannot become equal to the leader's by
// appending: it has missed a tombstone or a transaction marker, or was compacted against records that an
// election has lost.
//
// The fetcher then fills a new log, and reports that log's offsets. Everything else goes on using the old
// one. The new log takes over before the fetch with which the replica could join the ISR.

import (
	"errors"

	"barnabas/broker/diskspace"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog"
)

// purges returns the leader's report, or zero without one.
func (f *Fetched) purges() cleanup.Purges {
	if f.Purges == nil {
		return cleanup.Purges{}
	}
	return *f.Purges
}

// rejectFetched reports whether the fetched records do not continue log. It has then changed the offset
// to fetch from. The caller holds io.
func (p *Partition) rejectFetched(log *commitlog.Log, f Fetched) (rejected bool, err error) {
	purges := f.purges()
	// A damaged leader may have lost the batch, and then needs this replica's.
	unconfirmed := purges.Unconfirmed && !purges.Damaged
	if log.MissesPurged(purges) {
		if !unconfirmed {
			// A repair reads only committed records. The leader's high watermark may be waiting for that repair.
			committed := min(max(f.HighWatermark, purges.Compacted), log.EndOffset())
			log.SetHighWatermark(max(log.HighWatermark(), committed))
		}
		return true, p.beginRecopy(f.LogStartOffset, "the leader has removed tombstones or transaction markers that this replica has not fetched")
	}
	committed := max(log.PresumedHighWatermark(), log.CleanedOffset())
	if !unconfirmed || committed >= log.EndOffset() || log != p.role.log {
		return false, nil
	}
	// No leader confirms this batch, and the fetch that brought it has checked the records before it.
	if isBatchForLastOffsets(log, log.EndOffset()-1) {
		return false, nil
	}
	p.m.cfg.Log.WithField("partition", p.tp.String()).Infof(
		"Truncating to offset %d, the high watermark: the leader has compacted the offsets up to %d, and cannot confirm them", committed, log.EndOffset())
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	if p.role.keepsTruncated {
		_, err = log.TruncateAndKeepAll(committed)
		return true, err
	}
	return true, log.TruncateTo(committed)
}

// beginRecopy makes the fetcher start again at an offset. The caller holds io.
func (p *Partition) beginRecopy(start int64, why string) error {
	p.abandonRecopy()
	next, err := p.m.logs.BeginRecopy(p.role.log, start)
	if err != nil {
		return err
	}
	p.recopy.Store(next)
	p.m.cfg.Log.WithField("partition", p.tp.String()).Warnf(
		"Appending the log again from offset %d: %s. The old log, which ends at offset %d, is kept until then", start, why, p.role.log.EndOffset())
	return nil
}

// recopyIfIncomplete begins a new copy of a log that may lack values. An ISR member keeps its log, since
// the leader counts on its records. The caller holds io.
func (p *Partition) recopyIfIncomplete() error {
	log := p.role.log
	if !log.IsIncomplete() || p.role.followsInISR || p.recopy.Load() != nil || log.StartOffset() == log.EndOffset() {
		return nil
	}
	return p.beginRecopy(log.StartOffset(), "it was compacted against records that the leader does not have")
}

// abandonRecopy deletes the new copy, if there is one. The caller holds io.
func (p *Partition) abandonRecopy() {
	if next := p.recopy.Swap(nil); next != nil {
		p.m.logs.AbandonRecopy(next)
	}
}

// reviewRecopy precedes a new leader epoch as a follower. After a loss of records, the copy could be long
// enough to join the ISR with its first fetch. The caller holds io for writing.
func (p *Partition) reviewRecopy(o *LeaderAndISRPartition) {
	if o.Leader != p.state.leader || o.topicHasLosses || o.mirrorRules().mayGiveUpRecords() {
		p.abandonRecopy()
	}
}

// advanceRecopy follows each append to a new copy, which has returned appendErr. It returns the offsets
// to fetch from.
func (p *Partition) advanceRecopy(f Fetched, appendErr error) (FollowerState, error) {
	p.io.Lock()
	defer p.io.Unlock()
	next, err := p.followerLog(f.LeaderEpoch)
	if err != nil {
		return FollowerState{}, err
	}
	old, purges := p.role.log, f.purges()
	switch {
	case next == old:
		err = appendErr
	case errors.Is(appendErr, diskspace.ErrFull) && next.Size() > 0 && f.Purges != nil && !purges.Damaged:
		err = p.giveUpOldLog(f.LogStartOffset)
	case appendErr != nil:
		err = appendErr
	case next.EndOffset() >= max(f.HighWatermark, purges.JoinOffset):
		err = p.finishRecopy(next)
	default: // the leader takes the copy's log start offset for this replica's
		_, err = old.AdvanceStartOffset(min(next.StartOffset(), old.HighWatermark()), "leader offset increment")
	}
	return p.stateOf(p.fetchedLog()), err
}

// giveUpOldLog empties the log, if the disk has no space for both. The caller holds io for writing.
func (p *Partition) giveUpOldLog(start int64) error {
	p.m.cfg.Log.WithField("partition", p.tp.String()).Warn("Deleting the old log before its new copy is complete: the disk has no space for both")
	p.abandonRecopy()
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	return p.role.log.TruncateFullyAndStartAt(start, None)
}

// finishRecopy replaces the log with its new copy. The caller holds io for writing.
func (p *Partition) finishRecopy(next *commitlog.Log) error {
	if err := next.Flush(); err != nil { // before readers have to wait
		return err
	}
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	p.role.Lock()
	defer p.role.Unlock()
	err := p.m.logs.FinishRecopy(p.role.log, next)
	if p.m.logs.Get(p.tp) != next {
		p.abandonRecopy() // a fetch from its end would count for the old log
		return err
	}
	p.recopy.Store(nil)
	p.role.log = next
	p.reportChange()
	p.m.cfg.Log.WithField("partition", p.tp.String()).Infof("Replaced the log with its new copy, which ends at offset %d", next.EndOffset())
	return err
}

// fetchedLog returns the log that the fetcher appends to. The caller holds role.
func (p *Partition) fetchedLog() *commitlog.Log {
	if next := p.recopy.Load(); next != nil {
		return next
	}
	return p.role.log
}
