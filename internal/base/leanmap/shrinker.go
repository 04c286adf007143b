package leanmap

import "maps"

// minShrunk is the size below which a map is not worth replacing.
const minShrunk = 64

// Shrinker returns the memory of a Go map's deleted entries. The zero value is ready to use.
type Shrinker[K comparable, V any] struct {
	peak int // the most entries that the current map has had before a deletion
}

// Delete removes a key from m. It returns the map to use from now on: m, or a smaller copy once
// three quarters of the entries are gone. The copies take constant time per deletion on average.
func (s *Shrinker[K, V]) Delete(m map[K]V, key K) map[K]V {
	s.peak = max(s.peak, len(m))
	delete(m, key)
	if s.peak < minShrunk || len(m) > s.peak/4 {
		return m
	}
	s.peak = len(m)
	smaller := make(map[K]V, len(m)) // maps.Clone would keep the capacity
	maps.Copy(smaller, m)
	return smaller
}
