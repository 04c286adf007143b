// Package leanmap has two maps for state that clients can multiply. A Go map has room for at least
// eight entries, and never returns the memory of deleted ones. Small avoids the first cost, and
// Shrinker the second.
package leanmap

import (
	"iter"
	"slices"
)

// maxListed is the number of entries up to which a Small searches a slice.
const maxListed = 16

// Small is a map that usually has few entries. The zero value is empty and ready to use.
type Small[K comparable, V any] struct {
	listed []entry[K, V]
	hashed map[K]V // replaces listed once there are more than maxListed entries
}

type entry[K comparable, V any] struct {
	key   K
	value V
}

func (m *Small[K, V]) index(key K) int {
	for i := range m.listed {
		if m.listed[i].key == key {
			return i
		}
	}
	return -1
}

// Len returns the number of entries.
func (m *Small[K, V]) Len() int { return len(m.listed) + len(m.hashed) }

// Get returns the value of a key, and whether the map has the key.
func (m *Small[K, V]) Get(key K) (value V, found bool) {
	if i := m.index(key); i >= 0 {
		return m.listed[i].value, true
	}
	value, found = m.hashed[key]
	return value, found
}

// At returns the value of a key, or the zero value.
func (m *Small[K, V]) At(key K) V {
	value, _ := m.Get(key)
	return value
}

// Set adds or replaces the value of a key.
func (m *Small[K, V]) Set(key K, value V) {
	switch i := m.index(key); {
	case i >= 0:
		m.listed[i].value = value
	case m.hashed != nil:
		m.hashed[key] = value
	case len(m.listed) < maxListed:
		m.listed = append(m.listed, entry[K, V]{key, value})
	default:
		m.hashed = make(map[K]V, len(m.listed)+1)
		for _, e := range m.listed {
			m.hashed[e.key] = e.value
		}
		m.hashed[key] = value
		m.listed = nil
	}
}

// Delete removes a key, if the map has it.
func (m *Small[K, V]) Delete(key K) {
	if i := m.index(key); i >= 0 {
		m.listed = slices.Delete(m.listed, i, i+1)
	}
	delete(m.hashed, key)
	if m.Len() == 0 {
		*m = Small[K, V]{}
	}
}

// Unordered yields the entries in no particular order. The map must not change meanwhile.
func (m *Small[K, V]) Unordered() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, e := range m.listed {
			if !yield(e.key, e.value) {
				return
			}
		}
		for key, value := range m.hashed {
			if !yield(key, value) {
				return
			}
		}
	}
}
