package backup

import (
	"maps"
	"slices"
)

// markerWatch is the part of a tracker that finds the transaction markers which were written while a
// point's offsets were read. The last stable offset does not show one behind an older open transaction.
type markerWatch struct {
	// early has the offsets of the markers that are fetched before the point is begun. It is nil at other times.
	early map[*cursor][]int64
	// producers have written markers since the last point.
	producers map[int64]bool
}

const maxProducers = 1000

// watch is called before a point's offsets are read. It returns the recent producers.
func (w *markerWatch) watch() []int64 {
	producers := slices.Sorted(maps.Keys(w.producers))
	w.early, w.producers = map[*cursor][]int64{}, map[int64]bool{}
	return producers
}

// sawMarker notes a marker that a cursor has fetched.
func (t *tracker) sawMarker(c *cursor, b *batch) {
	if c.parent != nil {
		return
	}
	if t.producers != nil && len(t.producers) < maxProducers {
		t.producers[b.producer] = true
	}
	if t.early != nil {
		t.early[c] = append(t.early[c], b.next-1)
	}
	for _, p := range t.pending {
		p.sawMarker(c, b.next-1)
	}
}

func (p *pendingPoint) sawMarker(c *cursor, offset int64) {
	if r := p.unmarked[c]; r[0] <= offset && offset < r[1] {
		p.Quiet = false
	}
}

// expectNoMarkers makes the point that was just begun quiet only if its partitions have no marker from
// some offsets up to others.
func (t *tracker) expectNoMarkers(from, to map[string][]int64) {
	p := t.pending[len(t.pending)-1]
	p.unmarked = map[*cursor][2]int64{}
	for _, topic := range p.Topics {
		for i, offset := range from[topic.Name] {
			c := t.Topics[topicKey(topic.Name, topic.ID)].Partitions[i]
			p.unmarked[c] = [2]int64{offset, to[topic.Name][i]}
			for _, marker := range t.early[c] {
				p.sawMarker(c, marker)
			}
		}
	}
}
