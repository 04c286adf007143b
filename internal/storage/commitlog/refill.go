package commitlog

import (
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/refill"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Refill is the repair of one segment with batches fetched from other replicas. Only one goroutine
// may use it, and must call Close at the end. Package refill makes its decisions.
type Refill struct {
	l      *Log
	ranges *refill.Ranges
	copy   *segmentCopy
}

// BeginRefill begins the repair of the first segment that has a range in the damage list at or
// after offset. It returns nil if there is none.
func (l *Log) BeginRefill(offset int64) (*Refill, error) {
	return l.beginRefill(l.damage.List().Ranges, max(offset, l.inspector.waitsForSpace()), unlockedSuffix)
}

func (l *Log) beginRefill(ranges []damagelist.Range, offset int64, suffix string) (*Refill, error) {
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r damagelist.Range) bool { return r.To <= offset })
	if len(ranges) == 0 {
		return nil, nil
	}
	from := max(ranges[0].From, offset)
	s := l.rewriter.segmentStateAt(from)
	if s.Active {
		if err := l.rewriter.rollForRepair(s); err != nil {
			return nil, err
		}
		s = l.rewriter.segmentStateAt(from)
		if s.Active {
			return nil, errLogChanged
		}
	}
	c := l.rewriter.copyOf(s, suffix)
	c.RollBytes = max(int64(l.Config().SegmentBytes), s.Size, ranges[0].KeptBytes)
	return &Refill{l, refill.NewRanges(&c.Copy, s, ranges, from), c}, nil
}

// End returns the exclusive end offset of the segment that is being repaired.
func (r *Refill) End() int64 { return r.copy.Bound }

// Add takes the records that a broker returned for a fetch at the start of the Wanted range. If they
// begin after a gap that compaction does not explain, it takes nothing and returns the gap's end.
func (r *Refill) Add(broker int32, records []byte) (gapEnd int64, err error) {
	gapEnd, err = r.ranges.Add(broker, records)
	return gapEnd, r.copy.failed(err)
}

// RestoreEpoch settles the leader epoch of the first Wanted batch without another replica, if it can.
func (r *Refill) RestoreEpoch() (bool, error) {
	restored, err := r.ranges.RestoreEpoch()
	return restored, r.copy.failed(err)
}

// Close removes the files of a repair that was not committed.
func (r *Refill) Close() { r.copy.Close() }

// Commit puts the fetched batches into the log and updates the damage list.
func (r *Refill) Commit() error {
	r.l.rewriter.mu.Lock()
	defer r.l.rewriter.mu.Unlock()
	return r.commitLocked()
}

func (r *Refill) commitLocked() (err error) {
	l := r.l
	if l.rewriter.segmentChanged(r.ranges.Segment) {
		return errLogChanged
	}
	if !r.ranges.Changed() {
		err = r.copy.storeEpochs()
	} else if err = r.copy.failed(r.copy.KeepOwn(r.End())); err == nil {
		err = r.copy.swapIn()
	}
	if err == nil && r.ranges.Transactions {
		err = l.rewriter.fail(r.deriveAborted())
	}
	if err != nil {
		return err
	}
	if start := r.ranges.Report(); start > 0 {
		if _, err := l.AdvanceStartOffset(min(start, l.HighWatermark()), "its first segment is gone"); err != nil {
			return err
		}
	}
	return l.rewriter.finishRepair()
}

// finishRepair rebuilds what was derived without the repaired batches, and stores the damage list.
func (rw *rewriter) finishRepair() error {
	if err := rw.rebuildStaleProducers(); err != nil {
		return err
	}
	return rw.l.listSegments()
}

// deriveAborted rebuilds the transaction indexes of the new segments: the old segment's index may
// have been lost with its batches.
func (r *Refill) deriveAborted() error {
	l := r.l
	l.txnCheck.forgetScans()
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || l.truncations.Load() != r.copy.truncations {
		return errLogChanged
	}
	if !r.ranges.IsComplete() {
		return nil // a rebuild would find fewer entries than the index has
	}
	list := l.segmentList()
	for _, s := range list[segment.Floor(list, r.copy.First):] {
		if s.Base >= r.End() {
			break
		}
		if err := l.txnCheck.deriveAbortedLocked(s, false); err != nil {
			return err
		}
	}
	return nil
}

// restoreFromQuarantine repairs what the quarantined files have. The caller holds rewriter.mu.
func (rw *rewriter) restoreFromQuarantine() error {
	l := rw.l
	if rw.quarantined == nil {
		rw.quarantined = &refill.Quarantined{Log: logView{l}, Dir: &l.quarantine, Pace: rw.stopIfClosed, Repair: rw.refillLocked}
	}
	err := rw.quarantined.Restore(l.damage.List().Ranges, l.Config().CleanupCompact)
	if err != nil && l.Err() == nil && !IsInterrupted(err) {
		l.warnf("Cannot repair the log from %v", err)
		return nil // the repair from other replicas goes on
	}
	return err
}

func (rw *rewriter) refillLocked(parts []damagelist.Range, fill func(*refill.Ranges) error) (err error) {
	for offset := int64(0); err == nil; {
		var r *Refill
		if r, err = rw.l.beginRefill(parts, offset, ""); r == nil {
			break
		}
		if err = r.copy.failed(fill(r.ranges)); err == nil {
			rw.l.txnCheck.forgetScans()
			offset, err = r.End(), r.commitLocked()
			rw.l.damage.Suspect(r.copy.First) // it is examined like any other, now that all of it can be seen
		}
		r.Close()
	}
	return err
}

// ErrBadCopy is wrapped by the errors of Refill.Add that blame the other replica's batches.
var ErrBadCopy = refill.ErrBadCopy

// Wanted returns the offsets to fetch next, or false if none are left.
func (r *Refill) Wanted() (from, to int64, ok bool) { return r.ranges.Wanted() }

// NeedsReplacement reports whether records need Replace instead of Add, since the log is compacted.
func (r *Refill) NeedsReplacement(records []byte) bool { return r.ranges.NeedsReplacement(records) }

// SameGap accepts a gap up to upTo that all replicas have, unless this log had records there.
func (r *Refill) SameGap(upTo int64) bool { return r.ranges.SameGap(upTo) }

// Leave gives up on the Wanted offsets below upTo. noCopy means that all replicas have responded.
func (r *Refill) Leave(upTo int64, noCopy bool) { r.ranges.Leave(upTo, noCopy) }

// AwaitCopy is Leave for known damage that another replica stores above its high watermark.
func (r *Refill) AwaitCopy(upTo int64) bool { return r.ranges.AwaitCopy(upTo) }

// Postpone leaves the Wanted range to a later repair, unless it has been reported as damage.
func (r *Refill) Postpone() bool { return r.ranges.Postpone() }
