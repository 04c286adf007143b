package delivery

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
)

// The acknowledgement types.
const (
	Gap int8 = iota // the offset has no record for the application
	Accept
	Release
	Reject
	Renew
)

// Acknowledgement has one type for all its offsets, or one for each.
type Acknowledgement struct {
	First, Last int64
	Types       []int8
}

// Validate checks what does not depend on the state. renews is the request's IsRenewAck.
func Validate(acks []Acknowledgement, renews bool) error {
	previous := int64(-1)
	for _, a := range acks {
		var problem string
		switch n := int64(len(a.Types)); {
		case a.First > a.Last || a.First < previous:
			problem = "its offsets do not ascend"
		case n == 0 || n > 1 && n != a.Last-a.First+1:
			problem = "it needs one type, or one for each offset"
		case slices.Min(a.Types) < Gap || slices.Max(a.Types) > Renew:
			problem = "it has an unknown type"
		case !renews && slices.Contains(a.Types, Renew):
			problem = "a renewal needs IsRenewAck"
		}
		if problem != "" {
			return refusal.New(kerr.InvalidRequest, "the acknowledgement of offsets %d to %d is invalid: %s", a.First, a.Last, problem)
		}
		previous = a.Last
	}
	return nil
}

// Acknowledge applies valid acknowledgements, all or none. They are confirmed once Version is
// stored. As in Kafka, offsets below the start offset are ignored.
func (p *Partition) Acknowledge(nowMs int64, member string, acks []Acknowledgement, rules Rules) error {
	floor := max(p.start, p.logStart)
	for i, a := range acks {
		if a.Last < floor {
			continue
		}
		if err := p.checkOwner(member, max(a.First, floor), a.Last); err != nil {
			return err
		}
		if i > 0 && a.First >= floor && a.First == acks[i-1].Last {
			return refusal.New(kerr.InvalidRecordState, "offset %d is acknowledged twice", a.First)
		}
		if !rules.MayRenew && slices.Contains(a.Types, Renew) {
			return refusal.New(kerr.InvalidRecordState, "the group has share.renew.acknowledge.enable=false")
		}
	}
	for _, a := range acks {
		first := a.First
		for i, kind := range a.Types {
			last := a.First + int64(i)
			if i == len(a.Types)-1 {
				last = a.Last
			} else if a.Types[i+1] == kind {
				continue
			}
			for s := range p.isolate(max(first, floor), last) {
				p.apply(nowMs, s, kind, rules)
			}
			first = last + 1
		}
	}
	p.advance()
	return nil
}

// ErrNotOwner refuses the acknowledgement of a record that is in the window.
var ErrNotOwner = refusal.New(kerr.InvalidRecordState, "the record is not acquired by this member; its lock may have expired")

func (p *Partition) checkOwner(member string, first, last int64) error {
	switch {
	case len(p.spans) == 0:
		return refusal.New(kerr.InvalidRecordState, "offset %d is not acquired", first)
	case last >= p.end():
		return refusal.New(kerr.InvalidRequest, "offset %d is beyond the acquired records", last)
	}
	for s := range p.overlapping(first, last) {
		if s.State != sharestate.Acquired || s.member != member {
			return fmt.Errorf("offset %d: %w", max(first, s.First), ErrNotOwner)
		}
	}
	return nil
}

func (p *Partition) apply(nowMs int64, s *span, kind int8, rules Rules) {
	switch {
	case kind == Gap:
		p.change(s, sharestate.Archived)
	case kind == Accept:
		p.change(s, sharestate.Acknowledged)
	case kind == Renew:
		s.expiryMs = nowMs + rules.LockMs
		p.nextExpiryMs = min(p.nextExpiryMs, s.expiryMs)
	case kind == Release && s.Count < rules.DeliveryLimit:
		p.change(s, sharestate.Available)
	default:
		p.kill(s, kind == Reject, rules)
	}
}

// ReleaseAll releases the records of a member whose session has ended.
func (p *Partition) ReleaseAll(member string, rules Rules) {
	p.releaseIf(rules, func(s *span) bool { return s.member == member })
}

// NextExpiry returns when Expire is due, or false if it is not.
func (p *Partition) NextExpiry() (atMs int64, ok bool) {
	return p.nextExpiryMs, p.nextExpiryMs != never
}

// Expire releases the records whose locks have expired, and returns their number.
func (p *Partition) Expire(nowMs int64, rules Rules) int64 {
	return p.releaseIf(rules, func(s *span) bool { return s.expiryMs <= nowMs })
}

func (p *Partition) releaseIf(rules Rules, matches func(*span) bool) (released int64) {
	p.nextExpiryMs = never
	for i := range p.spans {
		switch s := &p.spans[i]; {
		case s.State != sharestate.Acquired:
		case matches(s):
			released += s.Len()
			p.apply(0, s, Release, rules)
		default:
			p.nextExpiryMs = min(p.nextExpiryMs, s.expiryMs)
		}
	}
	p.advance()
	return released
}
