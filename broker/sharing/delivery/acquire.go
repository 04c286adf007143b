package delivery

import (
	"math"
	"slices"

	"barnabas/internal/protocol/sharestate"
)

// Request is a member's demand for records.
type Request struct {
	Member     string
	MaxRecords int64
	BatchSize  int64 // the preferred size of an acquired range
	Strict     bool  // acquire mode record_limit: MaxRecords holds even within a batch
}

// Batch is a record batch of the log.
type Batch struct {
	First, Last int64
	Epoch       int32
	Aborted     bool // set only under read_committed
}

func (p *Partition) isAvailable(s *span) bool {
	return s.State == sharestate.Available && s.changed <= p.stored
}

// NextRead returns the offsets whose batches Acquire needs for up to maxRecords, or false if
// nothing can be acquired whatever the log holds.
func (p *Partition) NextRead(maxRecords int64, rules Rules) (first, last int64, ok bool) {
	first, last = p.end(), sharestate.None
	for i := 0; i < len(p.spans) && maxRecords > 0; i++ {
		if s := &p.spans[i]; p.isAvailable(s) {
			n := min(s.Len(), maxRecords)
			first, last, maxRecords = min(first, s.First), max(s.First+n, s.unit.end)-1, maxRecords-n
		}
	}
	if n := min(maxRecords, rules.MaxLocks-p.Pending()); n > 0 {
		last = p.end() + min(n, math.MaxInt64-p.end()) - 1
	}
	return first, last, !p.paused && first <= last
}

// Acquire locks records for a member and returns their ranges. batches are consecutive batches of
// the log, at least one, as a read at offset from has returned them.
func (p *Partition) Acquire(nowMs int64, req Request, rules Rules, from int64, batches []Batch) []sharestate.Range {
	if p.paused {
		return nil
	}
	defer p.advance()
	p.archive(from, batches[0].First-1, sharestate.Available) // compaction has removed them
	p.advance()

	a := acquisition{Partition: p, req: req, rules: rules, batches: batches, expiryMs: nowMs + rules.LockMs, left: req.MaxRecords}
	newest := batches[len(batches)-1]
	p.logEpoch = max(p.logEpoch, newest.Epoch)
	last := newest.Last
	if free := rules.MaxLocks - p.Pending(); free > 0 {
		a.left = min(a.left, free)
	} else {
		last = min(last, p.end()-1)
	}
	for at := max(batches[0].First, p.start); at <= last && a.left > 0; {
		at = a.step(at, last) + 1
	}
	return a.withoutAborted()
}

// acquisition is one call of Acquire.
type acquisition struct {
	*Partition
	req      Request
	rules    Rules
	batches  []Batch
	expiryMs int64
	left     int64
	acquired []sharestate.Range
}

// step acquires from the unit or the undelivered offsets at first, and returns where they end.
func (a *acquisition) step(first, last int64) int64 {
	if first >= a.end() {
		a.deliver(first, last)
		return last
	}
	s := &a.spans[a.find(first)]
	last = min(last, max(s.Last, s.unit.end-1))
	if s.unit != (unit{}) {
		a.redeliver(first, last, s.unit.end-s.unit.first)
	} else if a.isAvailable(s) {
		a.deliver(first, last)
	}
	return last
}

// maxOverrun limits how far an acquisition exceeds its demand to reach the end of a batch. Each
// delivered offset may become a range of the stored state, and a batch can have millions of records.
const maxOverrun = 20_000

// deliver acquires undelivered offsets, in units that end where batches end.
func (a *acquisition) deliver(first, last int64) {
	end := min(last, first+a.left-1)
	last = end + min(last-end, maxOverrun)
	for _, b := range a.batches {
		if b.First > end {
			break
		}
		end = min(last, max(end, b.Last))
		if !a.req.Strict && b.First-first >= max(a.req.BatchSize, 1) {
			a.deliverUnit(first, b.First-1)
			first = b.First
		}
	}
	a.deliverUnit(first, end)
}

func (a *acquisition) deliverUnit(first, last int64) {
	for s := range a.isolate(first, last) {
		s.unit = unit{first, last + 1}
	}
	a.acquired = append(a.acquired, a.lock(first, last))
}

// lock acquires offsets of one span, as far as a strict limit allows.
func (a *acquisition) lock(first, last int64) (r sharestate.Range) {
	if a.req.Strict {
		last = min(last, first+a.left-1)
	}
	for s := range a.isolate(first, last) {
		s.State, s.member, s.expiryMs = sharestate.Acquired, a.req.Member, a.expiryMs
		s.Count++
		r = s.Range
	}
	a.left -= r.Len()
	a.nextExpiryMs = min(a.nextExpiryMs, a.expiryMs)
	return r
}

// redeliver acquires the available offsets of a unit. To isolate a poison record, those that have
// used half of their deliveries come without other units, in portions that halve with each attempt,
// and the last attempt has a single record.
func (a *acquisition) redeliver(first, last, unitSize int64) {
	limit := a.rules.DeliveryLimit
	half := max(2, (limit+1)/2)
	var available, taken []sharestate.Range
	for s := range a.overlapping(first, last) {
		if a.isAvailable(s) {
			available = append(available, sharestate.Range{First: max(first, s.First), Last: min(last, s.Last), Count: s.Count})
		}
	}
	if slices.ContainsFunc(available, func(r sharestate.Range) bool { return r.Count >= half }) {
		defer func() { a.left = 0 }()
		if len(a.acquired) > 0 {
			return
		}
	}
	var count, portion int64
	for _, r := range available {
		if limit > 2 && r.Count == limit-1 {
			if count > 0 {
				break
			}
			portion = 1
		} else if r.Count >= half && portion == 0 {
			portion = max(1, unitSize>>(r.Count-half+1))
		}
		if portion > count {
			r.Last = min(r.Last, r.First+portion-count-1)
		}
		r = a.lock(r.First, r.Last)
		taken, count = sharestate.AppendRange(taken, r), count+r.Len()
		if count == portion || a.req.Strict && a.left == 0 {
			break
		}
	}
	a.acquired = append(a.acquired, taken...)
}

// withoutAborted finishes the aborted batches that were acquired, and returns the other ranges.
func (a *acquisition) withoutAborted() []sharestate.Range {
	if !slices.ContainsFunc(a.batches, func(b Batch) bool { return b.Aborted }) {
		return a.acquired
	}
	var kept []sharestate.Range
	for _, r := range a.acquired {
		for _, b := range a.batches {
			if !b.Aborted || b.Last < r.First || b.First > r.Last {
				continue
			}
			a.archive(b.First, b.Last, sharestate.Available, sharestate.Acquired)
			if before := r; r.First < b.First {
				before.Last = b.First - 1
				kept = append(kept, before)
			}
			r.First = b.Last + 1
		}
		if r.First <= r.Last {
			kept = append(kept, r)
		}
	}
	return kept
}
