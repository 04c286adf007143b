package sharing

import (
	"cmp"
	"container/heap"
	"hash/crc32"
	"slices"
)

// rotation orders the sources of a session that may have records. The first one with a backlog fills
// the response, so that is the one that has delivered the fewest records.
//
// It counts records, not requests: a client may send any number of requests between two fetches,
// and a turn may deliver one record or a batch of thousands.
type rotation struct {
	ready readySources
	// floor is the count with which a source that is behind continues. Such a source had no more to
	// give. It gets no credit for that, or its next backlog would hold up the others for as long as
	// it was idle.
	floor int64
	turns int64
}

// place is a source's position in a rotation. The source keeps it while it is not ready.
type place struct {
	delivered int64 // records, counted from the floor
	lastTurn  int64 // orders the sources with equal counts
	ready     bool
	heapIndex int // valid while ready
}

// turn is a source that a fetch has taken from the rotation, with the records that it has delivered.
type turn struct {
	source  *source
	records int64
}

// startedFor returns the first order of a member's sources: rotated by a hash of the member id.
// Members that leave after one fetch would otherwise all read the same partition.
func startedFor(member string, sources []*source) []*source {
	if len(sources) == 0 {
		return nil
	}
	first := crc32.ChecksumIEEE([]byte(member)) % uint32(len(sources))
	return slices.Concat(sources[first:], sources[:first])
}

// placeLast puts a source that is not ready behind all others with its count, which is at least the
// floor.
func (r *rotation) placeLast(s *source) {
	r.turns++
	s.delivered = max(s.delivered, r.floor)
	s.lastTurn = r.turns
}

// add makes a source ready, unless it is.
func (r *rotation) add(s *source) {
	if !s.ready {
		heap.Push(&r.ready, s)
	}
}

// remove takes a source out, if it is ready.
func (r *rotation) remove(s *source) {
	if s.ready {
		heap.Remove(&r.ready, s.heapIndex)
	}
}

// take removes and returns the first ready source, or returns nil if there is none.
func (r *rotation) take() *source {
	if len(r.ready) == 0 {
		return nil
	}
	return heap.Pop(&r.ready).(*source)
}

// putBack makes the sources of turns ready again, and counts their records.
func (r *rotation) putBack(turns []turn) {
	before := r.floor
	for _, t := range turns {
		if t.records > 0 {
			r.floor = max(r.floor, t.source.delivered)
		}
	}
	for _, t := range turns {
		// With equal counts, those that have not delivered go first. A batch that exceeds the
		// response's size limit is delivered only from the first place.
		if t.records > 0 {
			t.source.delivered = max(t.source.delivered, before) + t.records
			r.placeLast(t.source)
		}
		r.add(t.source)
	}
}

// readySources implements heap.Interface.
type readySources []*source

func (h readySources) Len() int { return len(h) }

func (h readySources) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].delivered, h[j].delivered), cmp.Compare(h[i].lastTurn, h[j].lastTurn)) < 0
}

func (h readySources) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *readySources) Push(x any) {
	s := x.(*source)
	s.ready, s.heapIndex = true, len(*h)
	*h = append(*h, s)
}

func (h *readySources) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	s.ready = false
	*h = slices.Delete(*h, last, last+1)
	return s
}
