package producerstate

import (
	"iter"
	"slices"
)

// View is the producers of a State at one moment, each with only its last batch. It may be read
// while the State changes, and so without the log's lock.
type View struct {
	leaves []leaf
	count  int
}

// View returns the current producers. It copies a quarter of a byte for each of them.
func (s *State) View() View {
	for l := range s.table.leaves {
		s.table.leaves[l].shared = true
	}
	return View{leaves: slices.Clone(s.table.leaves), count: s.table.count}
}

// Len returns the number of producers.
func (v View) Len() int { return v.count }

// Get returns a producer, and whether it is known.
func (v View) Get(id int64) (Producer, bool) {
	e := find(v.leaves, id)
	if e == nil {
		return Producer{}, false
	}
	return e.withLastBatch(), true
}

// All yields the producers, ordered by id.
func (v View) All() iter.Seq[Producer] {
	return func(yield func(Producer) bool) {
		for e := range entriesOf(v.leaves) {
			if !yield(e.withLastBatch()) {
				return
			}
		}
	}
}
