package commitlog

import (
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/producerstate"
)

// Replicas of a compacted log differ: one may still have a value whose tombstone another has
// dropped, or a transaction's records whose marker another has dropped. Mixing their ranges could
// restore a deleted key or an aborted record. So if either replica has compacted a damaged range,
// the repair also fetches all earlier offsets and everything that this log has compacted.

// mixesCompaction reports whether the fetched batches may be more or less compacted than the local
// ones.
func (r *Refill) mixesCompaction(unchanged bool) bool {
	return r.l.mayBeCompacted() && slices.ContainsFunc(r.outcome, func(part refillPart) bool {
		return part.replacesDamage(unchanged) && (r.sparse || part.From < r.l.cleanerCheckpoint.Load())
	})
}

// markOffsetsForResync adds to the damage list the offsets that have to be fetched from another
// replica along with those of this refill.
func (r *Refill) markOffsetsForResync() error {
	l := r.l
	list := l.segmentList()
	last := floorSegmentIndex(list, max(l.cleanerCheckpoint.Load(), r.s.bound)-1)
	from, to := l.LocalStartOffset(), list[min(last+1, len(list)-1)].base
	d := Damage{File: l.Dir(), Cause: "they are fetched again after a repair of the compacted log", Since: l.env.now()}
	l.damage.change(func(damage *damagelist.List) {
		listed := damage.Ranges
		damage.Ranges = nil
		d.From, d.To = from, to
		if from < to {
			damage.Add(damagelist.Range{Damage: d, Kind: damagelist.Resync})
		}
		for _, r := range listed {
			damage.Add(r)
		}
	})
	if l.hasTransactions() {
		l.damage.markProducerStateStale(&producerstate.State{End: from})
	}
	if err := l.damage.save(); err != nil {
		return err
	}
	// Lower the cleaner's checkpoint: the fetched batches may not be compacted yet.
	l.offsetsMu.Lock()
	l.cleanerCheckpoint.Store(min(l.cleanerCheckpoint.Load(), from))
	l.offsetsMu.Unlock()
	return l.env.checkpointCleaned(l)
}
