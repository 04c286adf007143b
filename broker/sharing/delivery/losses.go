package delivery

import (
	"slices"

	"barnabas/internal/protocol/sharestate"
)

// Loss is a number of lost records, which are among the offsets from First to Last.
type Loss struct{ Records, First, Last int64 }

func (l *Loss) add(r sharestate.Range) {
	if l.Records == 0 {
		*l = Loss{First: r.First, Last: r.Last}
	}
	l.Records += r.Len()
	l.First = min(l.First, r.First)
	l.Last = max(l.Last, r.Last)
}

// SetLogStart finishes the records that retention or DeleteRecords has removed, and returns those that
// count as expired. Acquired ones do, since they can no longer be delivered again or get a dead letter.
func (p *Partition) SetLogStart(offset int64) (expired Loss) {
	unfinished := []sharestate.RecordState{sharestate.Available, sharestate.Acquired}
	for s := range p.isolate(max(p.start, p.losses.Floor), offset-1) {
		if slices.Contains(unfinished, s.State) {
			expired.add(s.Range)
		}
	}
	p.losses.Expired += expired.Records
	p.logStart = max(p.logStart, offset)
	p.archive(p.start, offset-1, unfinished...)
	p.advance()
	return expired
}

// Expired returns the offsets that have expired since the last reset, with those below logStart that
// SetLogStart has not seen yet. It omits the acquired ones of these, which may still be accepted.
func (p *Partition) Expired(logStart int64) int64 {
	from := max(p.start, p.losses.Floor)
	n := max(0, logStart-from)
	for s := range p.overlapping(from, logStart-1) {
		if s.State != sharestate.Available {
			n -= s.Overlap(from, logStart)
		}
	}
	return p.losses.Expired + n
}

// kill ends the delivery of records that were rejected or have reached the delivery limit.
func (p *Partition) kill(s *span, rejected bool, rules Rules) {
	p.dead += s.Len()
	s.rejected = rejected
	if rules.DeadLetters {
		p.change(s, sharestate.Archiving)
		return
	}
	p.losses.Dropped += s.Len()
	p.dropped.add(s.Range)
	if !rejected {
		p.exhausted = append(p.exhausted, sharestate.Span{First: s.First, Last: s.Last})
	}
	p.change(s, sharestate.Archived)
}

// HasDropped reports whether TakeDropped has any records.
func (p *Partition) HasDropped() bool { return p.dropped.Records > 0 }

// TakeDropped returns the records that have died without a dead-letter topic since the last call.
func (p *Partition) TakeDropped() Loss {
	taken := p.dropped
	p.dropped = Loss{}
	return taken
}
