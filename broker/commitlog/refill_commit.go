package commitlog

import (
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/segment"
)

// Putting the batches of a Refill into the log.

// Commit puts the fetched batches into the log and updates the damage list.
func (r *Refill) Commit() error {
	r.l.rewriter.mu.Lock()
	defer r.l.rewriter.mu.Unlock()
	return r.commitLocked()
}

func (r *Refill) commitLocked() (err error) {
	l := r.l
	if l.rewriter.segmentChanged(r.s) {
		return errLogChanged
	}
	if !slices.ContainsFunc(r.outcome, func(part refillPart) bool { return part.changed }) {
		err = r.copy.storeEpochs()
	} else if err = r.copy.failed(r.copy.keepOwn(r.s.Bound)); err == nil {
		err = r.copy.swapIn()
	}
	if err == nil && r.transactions {
		err = l.rewriter.fail(r.deriveAborted())
	}
	for i := 0; i < len(r.outcome) && err == nil; i++ {
		err = r.applyResult(r.outcome[i])
	}
	if err != nil {
		return err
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
	if l.Err() != nil || l.truncations.Load() != r.s.Truncations {
		return errLogChanged
	}
	left := *l.damage.List()
	for _, part := range r.outcome {
		if part.result != refillFailed {
			left.Remove(part.From, part.To)
		}
	}
	if left.Lacks(r.s.Base, r.s.Bound) {
		// Batches are still missing, so keep the existing index entries: a rebuild would find
		// fewer.
		return nil
	}
	list := l.segmentList()
	for _, s := range list[segment.Floor(list, r.s.Base):] {
		if s.Base >= r.s.Bound {
			break
		}
		if err := l.txnCheck.deriveAbortedLocked(s, false); err != nil {
			return err
		}
	}
	return nil
}

// applyResult updates the damage list with the outcome for one part of a range, and logs that
// outcome.
func (r *Refill) applyResult(part refillPart) error {
	l := r.l
	listed := l.damage.List().First(part.From, part.To)
	if listed == nil {
		return nil // the range was skipped or deleted meanwhile
	}
	if part.result == refillFailed {
		r.keepInDamageList(part, *listed)
		return nil
	}
	repaired := part.result == refillCopied && (part.changed || part.Kind == damagelist.Lost)
	if part.result == refillCleared && part.Kind == damagelist.Gap && r.isFirstSegment(part.Damage) {
		l.warnf("Offsets %d to %d are gone, and no other replica has them; the log starts behind them", part.From, part.To-1)
		_, err := l.AdvanceStartOffset(min(part.To, l.HighWatermark()), "its first segment is gone")
		return err
	}
	l.damage.Change(func(d *damagelist.List) {
		if rest := *listed; repaired && part.Presumed && !rest.Presumed {
			rest.Presumed = true
			d.Add(rest)
		}
		d.Remove(part.From, part.To)
		if !repaired {
			d.Accepted = append(d.Accepted, damagelist.Span{From: part.From, To: part.To})
		}
	})
	if part.Kind == damagelist.Mismatch && !repaired {
		l.damage.Suspect(r.s.Base) // the batch is right, so the index may be wrong
	}
	if part.result == refillCopied && (repaired || listed.Reported) {
		l.damage.ReportRepaired(part.Damage, listed.Reported, part.source)
	}
	return nil
}

// keepInDamageList keeps a part of a range that could not be repaired in the damage list. It logs
// the damage when it is first reported, and each time the part turns out to have no good copy on
// any replica.
func (r *Refill) keepInDamageList(part refillPart, listed damagelist.Range) {
	l := r.l
	if !listed.Reported {
		l.damage.ReportFound(part.Damage, "fetching these offsets from another replica")
	} else if listed == part.Range {
		return
	}
	part.Reported = true
	l.damage.Change(func(d *damagelist.List) { d.Add(part.Range) })
	if part.NoCopy && !listed.NoCopy {
		l.env.log.WithField("partition", l.tp.String()).Errorf(
			"No replica has a good copy of offsets %d to %d, so reads of them fail; barnabas doctor gives the command that skips them",
			part.From, part.To-1)
	}
}
