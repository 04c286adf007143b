package refill

import (
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
)

// rangePart is the outcome of a repair for one part of a damaged range. A range has several parts
// if its offsets had different outcomes or came from different brokers.
type rangePart struct {
	damagelist.Range
	result  result
	source  string
	changed bool // the source had batches that the segment did not have
}

// isContinuedBy reports whether two parts can be joined. Those that stay listed must agree in all
// that the damage list knows of them, such as their file in the quarantine.
func (part rangePart) isContinuedBy(next rangePart) bool {
	joined := part.Range
	joined.From, joined.To = next.From, next.To
	sameOutcome := part.result == next.result && part.source == next.source && part.Kind == next.Kind
	return part.To == next.From && sameOutcome && (part.result != failed || joined == next.Range)
}

type result int8

const (
	copied  result = iota // a source has supplied the part
	cleared               // the part leaves the damage list: nothing shows that it is damaged
	failed                // the part stays damaged
)

// advance records the outcome for the offsets from the start of the Wanted range up to upTo, and
// removes them from that range.
func (r *Ranges) advance(upTo int64, result result, source string, changed bool) {
	part := rangePart{r.todo[0], result, source, changed}
	part.To = min(part.To, upTo)
	if n := len(r.outcome); n > 0 && r.outcome[n-1].isContinuedBy(part) {
		r.outcome[n-1].To, r.outcome[n-1].changed = part.To, changed || r.outcome[n-1].changed
	} else {
		r.outcome = append(r.outcome, part)
	}
	r.todo[0].From = part.To
	if part.To == r.todo[0].To {
		r.todo = r.todo[1:]
	}
}

// Changed reports whether a source had batches that the segment lacks.
func (r *Ranges) Changed() bool {
	return slices.ContainsFunc(r.outcome, func(part rangePart) bool { return part.changed })
}

// IsComplete reports whether the copy lacks no batch.
func (r *Ranges) IsComplete() bool {
	left := *r.copy.Damage.List()
	for _, part := range r.outcome {
		if part.result != failed {
			left.Remove(part.From, part.To)
		}
	}
	return !left.Lacks(r.Segment.Base, r.Segment.Bound)
}

// Report updates the damage list once the copy is swapped in, and logs the outcome. It returns the
// offset at which the log has to start, if no replica has its first segment.
func (r *Ranges) Report() (start int64) {
	for _, part := range r.outcome {
		switch listed := r.copy.Damage.List().First(part.From, part.To); {
		case listed == nil: // skipped or deleted meanwhile
		case part.result == failed:
			r.keepInDamageList(part, *listed)
		case part.result == cleared && part.Kind == damagelist.Gap && r.isFirstSegment(part.Damage):
			r.l.Logger().Warnf("Offsets %d to %d are gone, and no other replica has them; the log starts behind them", part.From, part.To-1)
			start = part.To
		default:
			r.removeFromDamageList(part, *listed)
		}
	}
	return start
}

// isFirstSegment reports whether range d is exactly the empty segment that stands in for a lost
// first segment, at the log start offset.
func (r *Ranges) isFirstSegment(d damagelist.Damage) bool {
	return r.Segment.Size == 0 && d.From == r.l.StartOffset() && d.To == r.Segment.Bound && !r.l.MayBeCompacted()
}

func (r *Ranges) removeFromDamageList(part rangePart, listed damagelist.Range) {
	repaired := part.result == copied && (part.changed || part.Kind == damagelist.Lost)
	// Accepted offsets are never checked again. A confirmed epoch is in the ledger, and needs no exception.
	confirmed := part.result == copied && part.Cause == damagelist.WrongEpoch
	r.copy.Damage.Change(func(d *damagelist.List) {
		if rest := listed; repaired && part.Presumed && !rest.Presumed {
			rest.Presumed = true
			d.Add(rest)
		}
		d.Remove(part.From, part.To)
		if !repaired && !confirmed {
			d.Accepted = append(d.Accepted, damagelist.Span{From: part.From, To: part.To})
		}
	})
	if part.Kind == damagelist.Mismatch && !repaired {
		r.copy.Damage.Suspect(r.Segment.Base) // the batch is right, so the index may be wrong
	}
	if part.result == copied && (repaired || listed.Reported) {
		r.copy.Damage.ReportRepaired(part.Damage, listed.Reported, part.source)
	}
}

// keepInDamageList keeps a part of a range that could not be repaired in the damage list. It logs
// the damage when it is first reported, and each time the part turns out to have no good copy on
// any replica.
func (r *Ranges) keepInDamageList(part rangePart, listed damagelist.Range) {
	if !listed.Reported {
		r.copy.Damage.ReportFound(part.Damage, "fetching these offsets from another replica")
	} else if listed == part.Range {
		return
	}
	part.Reported = true
	r.copy.Damage.Change(func(d *damagelist.List) {
		d.Add(part.Range)
		d.Remove(0, r.l.StartOffset()) // it may have advanced during the repair
	})
	if part.NoCopy && !listed.NoCopy {
		r.l.Logger().Errorf(
			"No replica has a good copy of offsets %d to %d, so reads of them fail; barnabas doctor gives the command that skips them",
			part.From, part.To-1)
	}
}
