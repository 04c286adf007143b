package tier

import (
	"encoding/binary"
	"slices"
)

// Whether a segment's objects are intact is each broker's own finding, and is not in MetadataTopic.
// A broker that finds damage repeats the segment's COPY_SEGMENT_FINISHED record, which Kafka accepts.
// That makes the other replicas check the segment, also after a restart.

// Fault is why the objects of a finished segment cannot be read.
type Fault struct {
	Cause    string
	Since    int64 // in milliseconds
	Changed  bool  // only a download shows it, so it is checked again less often
	Archived bool  // the records may be intact
}

// condition is what a broker knows about the objects of a finished segment.
type condition struct {
	fault     *Fault
	suspected bool // a request of this broker has failed since the last check
	disputed  bool // COPY_SEGMENT_FINISHED was repeated since the last check
	announced bool // it was repeated since the objects were last found intact
}

func (c condition) inDoubt() bool { return c.suspected || c.disputed }

// Suspect asks for a check of a segment that this broker could not read.
func (s *Segments) Suspect(id ID) {
	if e := s.byID[id]; e != nil && e.State == CopyFinished && e.fault == nil {
		e.suspected = true
	}
}

// Judge records the result of a check, which is nil if a whole segment was read. It reports whether
// the segment has become damaged or intact by that.
func (s *Segments) Judge(id ID, f *Fault) (changed bool) {
	e := s.byID[id]
	if e == nil || e.State != CopyFinished {
		return false
	}
	changed = (f == nil) != (e.fault == nil)
	if f != nil && e.fault != nil {
		f.Since = e.fault.Since
	}
	e.condition = condition{fault: f, announced: e.announced && f != nil}
	return changed
}

// Fault returns why a segment is damaged, or nil.
func (s *Segments) Fault(id ID) *Fault {
	if e := s.byID[id]; e != nil {
		return e.fault
	}
	return nil
}

// Check is a segment whose objects are to be looked at.
type Check struct {
	Segment
	Download bool // read all of it; otherwise see that the objects are there with their sizes
}

// Damaged segments are checked again in case they were restored: after this many rounds, and only so
// many in one round.
const (
	missingRounds = 4
	changedRounds = 120
	maxRechecks   = 32
)

// Checks returns the segments that a replica checks in a round. A follower checks on another
// broker's word only what it could upload again.
func (s *Segments) Checks(l Log, leader bool, round int) (checks []Check) {
	var damaged []*entry
	for _, e := range s.list {
		switch {
		case e.suspected || e.disputed && (leader || e.End > l.LocalStart):
			checks = append(checks, Check{e.Segment, true})
		case e.fault != nil:
			damaged = append(damaged, e)
		}
	}
	for i, e := range damaged {
		every := max(missingRounds, len(damaged)/maxRechecks)
		if e.fault.Changed {
			every = max(every, changedRounds)
		}
		if (round+i)%every == 0 {
			checks = append(checks, Check{e.Segment, true})
		}
	}
	return checks
}

// Scrub returns the segments that are due between two times, so that each is checked once per period.
// A segment's id decides when, so a restart or another leader continues without any state. Downloads
// may cost money, so a period has about budget bytes of them, and the segments take turns.
func (s *Segments) Scrub(after, now, period, budget int64) (checks []Check) {
	var bytes int64
	for _, e := range s.list {
		bytes += int64(e.Size)
	}
	turns := bytes/budget + 1
	for _, e := range s.list {
		hash := int64((binary.BigEndian.Uint64(e.ID[:]) ^ binary.BigEndian.Uint64(e.ID[8:])) >> 2)
		if pass := (now + hash) / period; e.State == CopyFinished && e.fault == nil && pass > (after+hash)/period {
			checks = append(checks, Check{e.Segment, pass%turns == 0})
		}
	}
	return checks
}

// Damage is offsets of a log that remote storage has only in a damaged segment.
type Damage struct {
	Piece
	Fault
	Uploading bool // a broker has begun to upload some of them again
}

// staleRepairMs is the age from which an unfinished upload no longer counts as a repair in progress.
const staleRepairMs = 60 * 60 * 1000

// Damage returns the damaged offsets of a log, in order.
func (s *Segments) Damage(h History, now int64) (all []Damage) {
	if !slices.ContainsFunc(s.list, func(e *entry) bool { return e.fault != nil }) {
		return nil
	}
	for at := h.Start; at < h.End; {
		p, ok := s.At(h, at)
		if !ok {
			at = s.nextUsable(h, at)
			continue
		}
		if f := s.byID[p.ID].fault; f != nil {
			d := Damage{Piece: p, Fault: *f}
			for i := s.after(p.Until-1) - 1; i >= 0 && s.list[i].reach > at; i-- {
				e := s.list[i]
				if other := h.Usable(e.Segment); other.From < other.Until && other.Until > at && e.fault == nil {
					if e.State == CopyFinished {
						d.Until = min(d.Until, other.From)
					}
					d.Uploading = d.Uploading || e.State == CopyStarted && now-e.Time < staleRepairMs
				}
			}
			all, p = append(all, d), d.Piece
		}
		at = p.Until
	}
	return all
}

// Announcements returns the jobs that tell the other replicas of damage that this broker has found.
func (s *Segments) Announcements() (jobs []Job) {
	for _, e := range s.list {
		if e.fault != nil && !e.announced {
			jobs = append(jobs, Job{e.Segment, []Step{RepeatCopyFinished}})
		}
	}
	return jobs
}

// NextRepair returns the local segment that a follower uploads, for damage that it found before a
// time. That leaves the first attempt to the leader, whose NextUpload covers its own segments.
func (s *Segments) NextRepair(l Log, before int64) (Segment, bool) {
	for _, d := range s.Damage(l.History, before) {
		for _, local := range l.Sealed {
			if d.Since <= before && local.End > d.From && local.Start < d.Until && local.End <= l.Stable {
				return l.segmentOf(local), true
			}
		}
	}
	return Segment{}, false
}

// Releasable returns the offset below which a replica may delete its expired segments, once it has
// seen the objects of the pieces.
func (s *Segments) Releasable(l Log) (bound int64, pieces []Piece) {
	bound = min(s.Coverage(l).Bound, l.Expired)
	for p := range s.Pieces(l.History, l.LocalStart) {
		if p.From >= bound || s.byID[p.ID].inDoubt() {
			return min(bound, p.From), pieces
		}
		pieces = append(pieces, p)
	}
	return bound, pieces
}

// lateRecordMs is how long a record may still reach MetadataTopic after its write has failed.
const lateRecordMs = 30_000

// retirement returns the jobs that delete a damaged segment, if intact ones have all its offsets.
// Until then other brokers may choose it for a read.
func (s *Segments) retirement(h History, e *entry, now int64) (jobs []Job) {
	p := h.Usable(e.Segment)
	if !p.Whole() {
		return nil
	}
	for at := p.From; at < p.Until; {
		other, ok := s.at(h, at, true)
		// Before the damage was found, a leader may have begun to delete the other as a duplicate.
		if age := now - e.fault.Since; !ok || other.Time < e.fault.Since && age >= 0 && age < lateRecordMs {
			return nil
		}
		steps := []Step{CheckObjects}
		if other.Start >= e.Start && s.byID[other.ID].finished < e.finished {
			steps = append(steps, RepeatCopyFinished) // Kafka may have dropped it for the damaged one.
		}
		jobs, at = append(jobs, Job{other.Segment, steps}), other.Until
	}
	return append(jobs, Deletion(e.Segment))
}

// replaced tells whether a segment that is being deleted was announced as damaged, and others have its
// first and its last offset. Such a deletion says nothing about the log start offset.
func (s *Segments) replaced(e *entry) bool {
	if !e.announced {
		return false
	}
	_, first := s.InEpoch(e.Epochs[0].Epoch, e.Epochs[0].Start)
	_, last := s.InEpoch(e.LastEpoch(), e.End-1)
	return first && last
}
