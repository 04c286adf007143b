// Package delivery decides which member of a share group gets which record of a partition
// (KIP-932). It runs on the partition's leader, and does no I/O.
//
// Invariants:
//
//   - a record is acquired by at most one member, and a finished record is never acquired
//   - the start offset passes only finished records
//   - a released record is acquired again, and a dead letter written, only once that state is stored
//   - a record that is deleted unfinished, or dies, is counted in the update that finishes it
//   - a change is never undone: a failed write is repeated, and nothing is acquired meanwhile
package delivery

import (
	"math"
	"slices"

	"barnabas/internal/protocol/sharestate"
)

// Rules are the group's configs. They may differ from one call to the next.
type Rules struct {
	LockMs        int64
	DeliveryLimit int16
	MaxLocks      int64
	MayRenew      bool
	DeadLetters   bool
}

// Version counts the changes that have to be stored.
type Version int64

// Partition is the delivery state of one share partition under one leader.
type Partition struct {
	window
	logStart     int64
	logEpoch     int32
	dead, unsent int64
	losses       sharestate.Losses
	dropped      Loss // since the last TakeDropped
	// exhausted has the records for a redrive that no write has yet, and storing those of the last write.
	exhausted, storing sharestate.Spans
	nextExpiryMs       int64 // no lock expires before this

	version, writing, stored Version // writing is 0 unless a write is in flight
	paused                   bool    // nothing is acquired until a write succeeds
}

const never = math.MaxInt64

// Load continues from a claimed state. If that has no start offset, delivery begins at initial,
// once that is stored: the next leader would otherwise choose a later offset.
func Load(s *sharestate.State, initial int64, rules Rules) *Partition {
	p := &Partition{window: window{start: s.Start}, logEpoch: s.LogEpoch, dead: s.Dead, unsent: s.Unsent, losses: s.Losses, nextExpiryMs: never}
	if s.Start == sharestate.None {
		p.start, p.paused = initial, true
		p.version++
	} else if s.Start > 0 && s.LogEpoch == sharestate.None {
		p.version++ // a reset has not learned the epoch, which CoverEnd adds to this write
	}
	for _, r := range s.Ranges {
		p.extend(r.First - 1)
		p.spans = append(p.spans, span{Range: r, unit: unit{r.First, r.Last + 1}, rejected: r.Count < rules.DeliveryLimit})
	}
	p.advance()
	return p
}

// Truncated reports whether the log has lost offsets that have a state, as after an unclean
// election, and returns the offset to reset the state to. New records at those offsets would
// otherwise count as finished. epochEnd is where s.LogEpoch ends in the log, or negative if unknown.
func Truncated(s *sharestate.State, logStart, epochEnd int64) (restart int64, truncated bool) {
	kept := max(logStart, epochEnd)
	return min(s.Start, kept), s.LogEpoch >= 0 && epochEnd >= 0 && kept < s.End()
}

// Log is what a leader knows of its log without reading it. A *commitlog.Log is one.
type Log interface {
	StartOffset() int64
	HighWatermark() int64
	EpochAt(offset int64) (epoch int32, known bool)
}

// CoverEnd raises an update's LogEpoch to that of its last offset, so that Truncated also holds for
// offsets that were passed without a read: by share.auto.offset.reset or by the log start offset.
// It also sets the update's LogStart.
func CoverEnd(u *sharestate.State, log Log) {
	if len(u.Exhausted) > 0 {
		u.LogStart = log.StartOffset()
	}
	u.LogEpoch = max(u.LogEpoch, EpochBefore(u.End(), log, u.LeaderEpoch))
}

// EpochBefore returns the LogEpoch of a state that ends at end, or None if the leader cannot tell.
func EpochBefore(end int64, log Log, leaderEpoch int32) int32 {
	epoch, known := log.EpochAt(max(end-1, log.StartOffset()))
	if !known || epoch > leaderEpoch || end > log.HighWatermark() { // a reset may point beyond the log
		return sharestate.None
	}
	return epoch
}

// Start is the offset below which all records are finished.
func (p *Partition) Start() int64 { return p.start }

// Version returns the version that has to be stored before the changes so far are confirmed.
func (p *Partition) Version() Version { return p.version }

// Stored returns the latest version that is stored.
func (p *Partition) Stored() Version { return p.stored }

// Verify causes a write without a change, which fails if the state was reset or claimed since.
func (p *Partition) Verify() { p.version++ }

// NextWrite returns the update to store, if there is one and no write is in flight. The caller sets
// the epochs, and reports the outcome to Written.
func (p *Partition) NextWrite() (u sharestate.State, ok bool) {
	if p.writing != 0 || p.stored == p.version {
		return u, false
	}
	p.writing = p.version
	u = sharestate.State{Start: p.start, LogEpoch: p.logEpoch, Dead: p.dead, Unsent: p.unsent, Losses: p.losses}
	p.storing, p.exhausted = p.storing.With(p.exhausted...), nil
	u.Exhausted = p.storing
	for i := range p.spans {
		if s := &p.spans[i]; s.changed > p.stored {
			u.Ranges = sharestate.AppendRange(u.Ranges, s.Range)
		}
	}
	return u, true
}

// Written ends the write in flight.
func (p *Partition) Written(ok bool) {
	if ok {
		p.stored, p.storing = p.writing, nil
	}
	p.writing, p.paused = 0, !ok
}

func (p *Partition) change(s *span, to sharestate.RecordState) {
	p.version++
	s.State, s.member, s.changed = to, "", p.version
}

// archive finishes the offsets of a range that have one of the states, without dead letters.
func (p *Partition) archive(first, last int64, states ...sharestate.RecordState) {
	for s := range p.isolate(first, last) {
		if slices.Contains(states, s.State) {
			p.change(s, sharestate.Archived)
		}
	}
}

// DeadLetters is a range of records that wait for the dead-letter topic.
type DeadLetters struct {
	sharestate.Range
	Rejected bool // false if they reached the delivery limit
}

// NextDeadLetters returns the first records, at most limit, whose dead letters have to be written.
func (p *Partition) NextDeadLetters(limit int64) (list []DeadLetters) {
	for i := range p.spans {
		if s := &p.spans[i]; s.State == sharestate.Archiving && s.changed <= p.stored && limit > 0 {
			d := DeadLetters{s.Range, s.rejected}
			d.Last = min(d.Last, d.First+limit-1)
			list, limit = append(list, d), limit-d.Len()
		}
	}
	return list
}

// EndDeadLetters finishes records from NextDeadLetters. sent is false if the topic refuses them.
func (p *Partition) EndDeadLetters(first, last int64, sent bool) {
	if !sent {
		p.unsent += last - first + 1
		p.exhausted = append(p.exhausted, sharestate.Span{First: first, Last: last})
	}
	p.archive(first, last, sharestate.Archiving)
	p.advance()
}

// Pending returns the number of offsets from the start offset to the last one that was delivered.
func (p *Partition) Pending() int64 { return p.end() - p.start }

// InFlight returns the number of acquired records, and the member that has the start offset, if any.
func (p *Partition) InFlight() (records int64, holder string) {
	for i := range p.spans {
		if s := &p.spans[i]; s.State == sharestate.Acquired {
			records, holder = records+s.Len(), p.spans[0].member
		}
	}
	return records, holder
}

// Holds reports whether a member has acquired records that it has not acknowledged.
func (p *Partition) Holds(member string) bool {
	return slices.ContainsFunc(p.spans, func(s span) bool { return s.member == member })
}
