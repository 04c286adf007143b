package tier

import (
	"iter"
	"slices"
	"sort"
)

// recentDeletions is how many ids of finished and then deleted segments a partition remembers.
const recentDeletions = 256

// Segments are the remote segments of one partition. The zero value has none. Only Apply, Suspect
// and Judge change them, so other methods may run concurrently.
type Segments struct {
	list     []*entry // by start offset
	byID     map[ID]*entry
	finishes int64

	// deleted has the ids of deleted segments, whose objects a delayed request may still create. It
	// keeps all unfinished uploads, and the finished ones that are in recent.
	deleted map[ID]struct{}
	recent  []ID
	// deletedEnd has, for each leader epoch, the highest end of a finished and then deleted segment.
	deletedEnd map[int32]int64

	marked   bool // someone has asked for the deletion of the topic
	markedAt int64
}

type entry struct {
	Segment
	condition
	reach    int64 // no segment up to this one in the list ends later
	finished int64 // the position of its last COPY_SEGMENT_FINISHED among all of them, or 0
}

// Apply applies the next record of the partition. Like Kafka, it ignores a record whose state
// cannot follow the segment's state.
func (s *Segments) Apply(r Record) {
	next := r.Segment.State
	e := s.byID[r.Segment.ID]
	switch {
	case r.Kind == DeletePartition:
		if next == 2 {
			*s = Segments{}
		} else if !s.marked {
			s.marked, s.markedAt = true, r.Segment.Time
		}
	case r.Kind == AddSegment:
		if e == nil && next == CopyStarted && !s.Deleted(r.Segment.ID) {
			s.insert(r.Segment)
		}
	case e == nil || next == CopyStarted || next < e.State || next == DeleteFinished && e.State != DeleteStarted:
	case next == DeleteFinished:
		s.remove(e)
	default:
		e.State, e.Broker, e.Time, e.Custom = next, r.Segment.Broker, r.Segment.Time, r.Segment.Custom
		if next == CopyFinished {
			if e.finished > 0 {
				e.disputed, e.announced = true, true
			}
			s.finishes++
			e.finished = s.finishes
			return
		}
		if e.finished > 0 && !s.replaced(e) {
			for _, epoch := range e.Epochs {
				_, end := e.Epochs.At(epoch.Start)
				s.deletedEnd[epoch.Epoch] = max(s.deletedEnd[epoch.Epoch], min(end, e.End))
			}
		}
		e.condition = condition{announced: e.announced}
	}
}

// DeletionRequested tells whether the partition has a DeletionMark, and returns its time.
func (s *Segments) DeletionRequested() (at int64, marked bool) { return s.markedAt, s.marked }

// after returns the index of the first segment that starts after offset.
func (s *Segments) after(offset int64) int {
	return sort.Search(len(s.list), func(i int) bool { return s.list[i].Start > offset })
}

func (s *Segments) insert(segment Segment) {
	if s.byID == nil {
		s.byID, s.deleted, s.deletedEnd = map[ID]*entry{}, map[ID]struct{}{}, map[int32]int64{}
	}
	e, at := &entry{Segment: segment, reach: segment.End}, s.after(segment.Start)
	if at > 0 {
		e.reach = max(e.reach, s.list[at-1].reach)
	}
	for i := at; i < len(s.list) && s.list[i].reach < e.reach; i++ {
		s.list[i].reach = e.reach
	}
	s.list, s.byID[e.ID] = slices.Insert(s.list, at, e), e
}

func (s *Segments) remove(e *entry) {
	at := s.after(e.Start - 1)
	at += slices.Index(s.list[at:], e)
	if at < len(s.list)/2 { // Retention removes from the front, which must not move the whole list.
		copy(s.list[1:], s.list[:at])
		s.list[0], s.list = nil, s.list[1:]
	} else {
		s.list = slices.Delete(s.list, at, at+1)
	}
	delete(s.byID, e.ID)
	s.deleted[e.ID] = struct{}{}
	if e.finished > 0 {
		s.recent = append(s.recent, e.ID)
		if len(s.recent) > recentDeletions {
			delete(s.deleted, s.recent[0])
			s.recent = s.recent[1:]
		}
	}
}

// Len returns the number of segments that are not yet deleted.
func (s *Segments) Len() int { return len(s.list) }

// All yields the segments that are not yet deleted, in any state, by start offset.
func (s *Segments) All() iter.Seq[Segment] {
	return func(yield func(Segment) bool) {
		for _, e := range s.list {
			if !yield(e.Segment) {
				return
			}
		}
	}
}

// Get returns a segment that is not yet deleted.
func (s *Segments) Get(id ID) (Segment, bool) {
	if e := s.byID[id]; e != nil {
		return e.Segment, true
	}
	return Segment{}, false
}

// Deleted tells whether a segment is remembered as deleted.
func (s *Segments) Deleted(id ID) bool {
	_, ok := s.deleted[id]
	return ok
}

// At returns the usable piece of a finished segment that has the offset, with From set to that
// offset. Of several, it returns the one that reaches furthest, and a damaged one only as the last.
func (s *Segments) At(h History, offset int64) (Piece, bool) { return s.at(h, offset, false) }

// at with whole considers only whole pieces that are not damaged.
func (s *Segments) at(h History, offset int64, whole bool) (best Piece, found bool) {
	bestIntact := false
	for i := s.after(offset) - 1; i >= 0 && s.list[i].reach > offset; i-- {
		if s.list[i].State != CopyFinished {
			continue
		}
		p, intact := h.Usable(s.list[i].Segment), s.list[i].fault == nil
		if p.From > offset || p.Until <= offset || whole && !(p.Whole() && intact) || bestIntact && !intact {
			continue
		}
		if !found || intact != bestIntact || p.Until > best.Until || p.Until == best.Until && p.Whole() && !best.Whole() {
			best, found, bestIntact = p, true, intact
		}
	}
	best.From = offset
	return best, found
}

// Pieces yields the usable remote records from an offset on, in order and without overlaps. Where
// no segment has an offset, the next piece starts after the end of the previous one.
func (s *Segments) Pieces(h History, from int64) iter.Seq[Piece] {
	return func(yield func(Piece) bool) {
		for offset := max(from, h.Start); offset < h.End; {
			p, ok := s.At(h, offset)
			if !ok {
				offset = s.nextUsable(h, offset)
				continue
			}
			offset = p.Until
			if !yield(p) {
				return
			}
		}
	}
}

// nextUsable returns the first offset after the given one at which a usable piece starts, or h.End.
func (s *Segments) nextUsable(h History, offset int64) int64 {
	next := h.End
	first := sort.Search(len(s.list), func(i int) bool { return s.list[i].reach > offset })
	for i := first; i < len(s.list) && s.list[i].Start < next; i++ {
		if p := h.Usable(s.list[i].Segment); p.State == CopyFinished && p.From > offset && p.From < p.Until {
			next = min(next, p.From)
		}
	}
	return next
}

// coveredUntil returns the first offset from the given one on that no whole, intact piece has. It
// stops looking at limit.
func (s *Segments) coveredUntil(h History, offset, limit int64) int64 {
	for offset < limit {
		p, ok := s.at(h, offset, true)
		if !ok {
			break
		}
		offset = p.Until
	}
	return offset
}
