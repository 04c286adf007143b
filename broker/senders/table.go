package senders

import "sync"

// Table holds the newest connection of each sender and stream, in a fixed amount of memory. A key
// belongs to one set of entries, and a full set drops its least recently used entry. A sender that
// was dropped counts as unknown, so its request is accepted.
type Table struct {
	size int

	mu   sync.Mutex
	sets []set // allocated at first use
}

// set is ordered by use, most recent first.
type set [8]struct{ key, conn uint64 }

// NewTable returns a table of about that many entries, 16 bytes each.
func NewTable(entries int) *Table { return &Table{size: max(1, entries/len(set{}))} }

func (t *Table) setOf(key uint64) *set {
	if t.sets == nil {
		t.sets = make([]set, t.size)
	}
	return &t.sets[key%uint64(t.size)]
}

// get returns the connection of a key, or 0. A key that it finds moves to the front of its set.
func (t *Table) get(key uint64) uint64 {
	s := t.setOf(key)
	for i, e := range s {
		if e.key == key {
			copy(s[1:], s[:i])
			s[0] = e
			return e.conn
		}
	}
	return 0
}

// raise sets the connection of a key, unless it has a newer one.
func (t *Table) raise(key, conn uint64) {
	known, s := t.get(key), t.setOf(key)
	if s[0].key != key {
		copy(s[1:], s[:])
	}
	s[0].key, s[0].conn = key, max(known, conn)
}
