package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/record"
)

// Putting the batches of a Refill into the log.

// Commit puts the fetched batches into the log and updates the damage list.
func (r *Refill) Commit() error {
	l := r.l
	l.rewriter.mu.Lock()
	defer l.rewriter.mu.Unlock()
	if l.rewriter.segmentChanged(r.s) {
		return errLogChanged
	}
	same, sameRecords, err := r.matchesLocalBatches()
	if err == nil && !sameRecords && r.confirmCompactedMismatches() {
		return l.damage.save()
	}
	if err == nil && !same {
		err = r.merge()
	}
	if err != nil {
		return r.failed(err)
	}
	if r.unknownEpoch {
		l.damage.markProducerStateStale(&producerstate.State{End: r.s.base})
	}
	for _, part := range r.outcome {
		if err := r.applyResult(part, same); err != nil {
			return err
		}
	}
	if err := l.damage.rebuildEpochsAndProducers(); err != nil {
		return err
	}
	return l.listed.update()
}

// confirmCompactedMismatches reports the batches of a compacted log whose records differ from
// another replica's, so that the log is replaced. It reports whether there are any.
func (r *Refill) confirmCompactedMismatches() (found bool) {
	for _, part := range r.outcome {
		if listed := r.l.damage.list().First(part.From, part.To); listed != nil && part.hasLocalBatches() && r.isCompactedAt(part.From) {
			part.Presumed = true
			r.l.damage.change(func(d *damagelist.List) { d.Add(part.Range) })
			r.keepInDamageList(part, *listed)
			found = true
		}
	}
	return found
}

func (r *Refill) spooled() *checkedScan {
	if r.spool == nil {
		return &checkedScan{scanner: &scanner{}}
	}
	return &checkedScan{scanner: newScanner(r.spool, 0, r.spool.Size(), walkWindow), bound: r.s.bound}
}

// hasLocalBatches reports whether this part of a range was fetched from another replica although
// the local segment also has batches for its offsets.
func (part refillPart) hasLocalBatches() bool {
	return part.result == refillCopied && part.Kind == damagelist.Mismatch
}

// replaces reports whether the fetched batches replace the segment's own batch at an offset.
func (r *Refill) replaces(offset int64) bool {
	return slices.ContainsFunc(r.outcome, func(part refillPart) bool {
		return part.hasLocalBatches() && part.From <= offset && offset < part.To
	})
}

// matchesLocalBatches reports whether the segment already has exactly the fetched batches, and
// whether they differ at most in the fields that their CRC leaves out.
func (r *Refill) matchesLocalBatches() (same, sameRecords bool, _ error) {
	if !slices.ContainsFunc(r.outcome, refillPart.hasLocalBatches) {
		return r.spool == nil, true, nil
	}
	f, err := r.s.open()
	if err != nil {
		return false, false, err
	}
	defer r.s.file.Release()
	const magicAt = 16
	same = true
	fetched, differs := r.spooled(), errors.New("differs")
	err = r.s.validatingScanner(newScanner(f, 0, r.s.size, walkWindow), r.s.bound).each(func(e fileformat.Entry, own []byte) error {
		if !r.replaces(e.Last) {
			return nil
		}
		other, pos, err := fetched.next()
		if err != nil {
			return differs
		}
		whole, err := fetched.entryBytes(pos, other.Size)
		if err != nil || !bytes.Equal(whole[magicAt:], own[magicAt:]) {
			return differs
		}
		same = same && bytes.Equal(whole, own)
		return nil
	})
	if errors.Is(err, differs) {
		return false, false, nil
	}
	sameRecords = err == nil && fetched.pos == fetched.limit
	return same && sameRecords, sameRecords, err
}

// merge replaces the segment with one that has both its own batches and the fetched ones.
func (r *Refill) merge() error {
	l, s := r.l, r.s
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	o := rewriteOptions{roll: max(int64(l.Config().SegmentBytes), s.size)}
	if r.spool != nil {
		o.below = max(0, s.base-r.first)
	}
	o.keep = slices.ContainsFunc(r.outcome, func(part refillPart) bool { return part.Kind == damagelist.Mismatch })
	transactions := false
	err = l.rewriter.rewrite(s, o, func(take func(fileformat.Entry, []byte) error) error {
		fetched, low := r.spooled(), int64(0)
		head, pos, headErr := fetched.next()
		takeFetched := func(upTo int64) error {
			for ; headErr == nil && head.Base <= upTo; head, pos, headErr = fetched.next() {
				whole, err := fetched.entryBytes(pos, head.Size)
				if err == nil {
					err = take(head, whole)
				}
				if err != nil {
					return err
				}
				low, transactions = head.Last+1, transactions || head.Header != nil && record.Batch(whole).IsTransactional()
			}
			if headErr == io.EOF {
				return nil
			}
			return headErr
		}
		err := s.validatingScanner(newScanner(f, 0, s.size, walkWindow), s.bound).each(func(e fileformat.Entry, whole []byte) error {
			if err := takeFetched(e.Last); err != nil || e.FirstInOrder() < low || r.replaces(e.Last) {
				return err
			}
			return take(e, whole)
		})
		if err != nil {
			return err
		}
		return takeFetched(math.MaxInt64)
	})
	if err != nil || !transactions {
		return err
	}
	return r.deriveAborted()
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
	if l.Err() != nil || l.truncations.Load() != r.s.truncations {
		return errLogChanged
	}
	if slices.ContainsFunc(r.outcome, func(part refillPart) bool { return part.result == refillFailed }) {
		// Batches are still missing, so keep the existing index entries: a rebuild would find
		// fewer.
		return nil
	}
	list := l.segmentList()
	for _, s := range list[floorSegmentIndex(list, r.s.base):] {
		if s.base >= r.s.bound {
			break
		}
		if err := l.txnCheck.deriveAbortedLocked(s, false); err != nil {
			return err
		}
	}
	return nil
}

// replacesDamage reports whether this part of a range was really damaged and now has another
// replica's batches. unchanged means that the segment already had exactly those batches.
func (part refillPart) replacesDamage(unchanged bool) bool {
	return part.result == refillCopied &&
		(part.Kind == damagelist.Lost || part.Kind == damagelist.Gap && part.records ||
			part.Kind == damagelist.Mismatch && !unchanged)
}

// applyResult updates the damage list with the outcome for one part of a range, and logs that
// outcome.
func (r *Refill) applyResult(part refillPart, unchanged bool) error {
	l := r.l
	listed := l.damage.list().First(part.From, part.To)
	if listed == nil {
		return nil // the range was skipped or deleted meanwhile
	}
	if part.result == refillFailed {
		r.keepInDamageList(part, *listed)
		l.damage.endEpochWaitIfDue()
		return nil
	}
	repaired := part.replacesDamage(unchanged)
	action, source := "fetching these offsets from another replica", fmt.Sprintf("broker %d", part.broker)
	if part.broker == fromEpochCache {
		action, source = "restoring the leader epoch, which is out of order", "the leader epoch cache"
	}
	if repaired && !listed.Reported {
		l.damage.reportFound(part.Damage, action)
	}
	if part.result == refillCleared && part.Kind == damagelist.Gap && r.isFirstSegment(part.Damage) {
		l.warnf("Offsets %d to %d are gone, and no other replica has them; the log starts behind them", part.From, part.To-1)
		_, err := l.AdvanceStartOffset(min(part.To, l.HighWatermark()), "its first segment is gone")
		return err
	}
	if repaired && listed.EpochsUnknown {
		l.damage.with(func(d *damageState) { d.epochsNeedRebuild, d.epochWait.repaired = true, true })
	}
	l.damage.change(func(d *damagelist.List) {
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
		l.damage.suspect(r.s.base) // the batch is right, so the index or the checkpoint is wrong
	}
	// An epoch that starts after the offsets may have been read from the log while they were missing,
	// even by an earlier process. A start that could not read them has recovered no earlier epoch.
	first, known := l.EpochAt(part.From)
	next, _ := l.EpochAt(part.To)
	if part.Kind == damagelist.Mismatch || repaired && (l.damage.epochCacheWasRebuilt() || l.recovered.Ran || first != next || !known) {
		l.damage.with(func(d *damageState) { d.epochsNeedRebuild = true })
	}
	if part.result == refillCopied && (repaired || listed.Reported) {
		l.env.damage.repaired.Add(1)
		l.warnf("Repaired offsets %d to %d of %s from %s", part.From, part.To-1, part.File, source)
	}
	return nil
}

// keepInDamageList keeps a part of a range that could not be repaired in the damage list. It logs
// the damage when it is first reported, and each time the part turns out to have no good copy on
// any replica.
func (r *Refill) keepInDamageList(part refillPart, listed damagelist.Range) {
	l := r.l
	if !listed.Reported {
		l.damage.reportFound(part.Damage, "fetching these offsets from another replica")
	} else if listed.NoCopy == part.NoCopy && listed.Withheld == part.Withheld && listed.From == part.From && listed.To == part.To {
		return
	}
	part.Reported = true
	l.damage.change(func(d *damagelist.List) { d.Add(part.Range) })
	if part.NoCopy && !listed.NoCopy {
		l.env.log.WithField("partition", l.tp.String()).Errorf(
			"No replica has a good copy of offsets %d to %d, so reads of them fail; barnabas doctor gives the command that skips them",
			part.From, part.To-1)
	}
}
