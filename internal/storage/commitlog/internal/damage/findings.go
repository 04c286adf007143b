package damage

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/producerstate"
)

// MarkLost lists and reports offsets that the log is known to have had.
func (dt *Tracker) MarkLost(lost damagelist.Span, file, cause string) {
	if lost.From < lost.To && !dt.List().IsLost(lost.From, lost.To) {
		d := damagelist.Damage{From: lost.From, To: lost.To, File: file, Cause: cause, Since: dt.l.Now()}
		dt.Change(func(list *damagelist.List) {
			list.Add(damagelist.Range{Damage: d, Kind: damagelist.Lost, Presumed: true, Reported: true})
		})
		dt.ReportFound(d, "fetching these offsets from another replica")
	}
}

// MarkUnverified notes a gap of a compacted log, for a comparison with the other replicas.
func (dt *Tracker) MarkUnverified(gap damagelist.Span) {
	if from := max(gap.From, dt.l.StartOffset()); from < gap.To && !dt.List().Knows(from, gap.To) {
		dt.Change(func(d *damagelist.List) { d.AddUnverified(gap) })
	}
}

// MarkMismatch lists batches that disagree with the leader epochs or the offset index.
func (dt *Tracker) MarkMismatch(odd damagelist.Span, path, cause string) {
	odd.From = max(odd.From, dt.l.StartOffset())
	if odd.From >= odd.To || dt.List().Knows(odd.From, odd.To) {
		return
	}
	d := damagelist.Damage{From: odd.From, To: odd.To, File: path, Cause: cause, Since: dt.l.Now()}
	dt.Change(func(list *damagelist.List) { list.AddAround(damagelist.Range{Damage: d, Kind: damagelist.Mismatch}) })
}

// MarkProducerStateStale notes that p was derived without some batches.
func (dt *Tracker) MarkProducerStateStale(p *producerstate.State) {
	offset := p.End
	if open, ok := p.FirstUnstable(); ok {
		offset = min(offset, open.Offset)
	}
	dt.Change(func(d *damagelist.List) {
		if !d.Stale || offset < d.StaleFrom {
			d.Stale, d.StaleFrom = true, offset
		}
	})
}

// MarkStaleIfBatchesMissing marks the producer state and transaction indexes as
// stale if batches are missing between the end of p and offset end, which the caller is about to
// replay.
func (dt *Tracker) MarkStaleIfBatchesMissing(p *producerstate.State, end int64) {
	if dt.List().Lacks(p.End, end) {
		dt.MarkProducerStateStale(p)
	}
}

// MarkEpochsUnknown records that no file has the leader epochs of the missing batches above offset.
func (dt *Tracker) MarkEpochsUnknown(offset int64) {
	if !dt.List().Lacks(offset, millis.Never) {
		return
	}
	dt.Change(func(d *damagelist.List) {
		for i, r := range d.Ranges {
			d.Ranges[i].EpochsUnknown = r.EpochsUnknown || r.To > offset
		}
	})
}

// NoteNoSpace shows in the damage list that the repair waits for disk space, if err says so. It
// returns err.
func (dt *Tracker) NoteNoSpace(err error) error {
	if logdir.IsFull(err) && slices.ContainsFunc(dt.List().Ranges, func(r damagelist.Range) bool { return !r.NoSpace }) {
		dt.Change(func(d *damagelist.List) {
			for i := range d.Ranges {
				d.Ranges[i].NoSpace = true
			}
		})
	}
	return err
}

// ReportFound counts newly found damage and logs one message about it.
func (dt *Tracker) ReportFound(d damagelist.Damage, action string) {
	dt.counters.Found.Add(1)
	dt.with(func(d *damageState) { d.handedOver = false })
	offsets := "no offset is affected"
	if d.From < d.To {
		offsets = fmt.Sprintf("offsets %d to %d", d.From, d.To-1)
	}
	dt.l.Logger().Errorf("Found damage in %s, %s: %s; %s", d.File, offsets, d.Cause, action)
}

// ReportRebuilt counts and logs that a derived file, such as an index, was bad and is rebuilt.
func (dt *Tracker) ReportRebuilt(what string, cause error) {
	dt.counters.Rebuilt.Add(1)
	dt.l.Logger().Warnf("Rebuilding %s: %v", what, cause)
}

// ReportRepaired counts and logs the repair of a range.
func (dt *Tracker) ReportRepaired(d damagelist.Damage, reported bool, source string) {
	if !reported {
		dt.ReportFound(d, "repairing these offsets")
	}
	dt.counters.Repaired.Add(1)
	dt.l.Logger().Warnf("Repaired offsets %d to %d of %s from %s", d.From, d.To-1, d.File, source)
}

// ErrStaleProducers returns the error for a request that needs the producer state.
func (dt *Tracker) ErrStaleProducers() error {
	return fmt.Errorf("%w: the producer state of %s is incomplete until its damaged offsets are repaired",
		kerr.KafkaStorageError, dt.l.Name())
}
