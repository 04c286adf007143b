package accounting

import (
	"iter"
	"strings"
	"sync"
	"time"
)

// topics holds the last read and write times of each existing topic, for the accesses that no
// client's entry records, such as those of dropped clients.
type topics struct {
	sync.Mutex
	byName map[string]*topic
	// deleted has the times of the last deletions, in two generations that bound its size.
	deleted, deletedBefore map[string]relativeMs
}

type topic struct {
	written, read relativeMs
	observed      relativeMs // when the topic's current replica assignment was first seen
	assignment    uint64
}

func (t *topics) getLocked(name string) *topic {
	one := t.byName[name]
	if one == nil {
		one = &topic{}
		t.byName[strings.Clone(name)] = one
	}
	return one
}

func (t *topics) recordUse(name string, written, read relativeMs) {
	t.Lock()
	defer t.Unlock()
	one := t.getLocked(name)
	one.written, one.read = max(one.written, written), max(one.read, read)
}

// Observe updates the set of existing topics. all yields each topic's name with a hash of its id
// and replica assignment. A topic that is new or was reassigned may have been used on other
// brokers, so its observation period starts again.
func (t *Table) Observe(now time.Time, all iter.Seq2[string, uint64]) {
	at := t.stamp(now)
	t.topics.Lock()
	defer t.topics.Unlock()
	for name, assignment := range all {
		if one := t.topics.getLocked(name); one.observed == 0 || one.assignment != assignment {
			one.observed, one.assignment = at, assignment
		}
	}
	for name := range t.topics.byName {
		if !t.exists(name) {
			delete(t.topics.byName, name)
			t.topics.noteDeletedLocked(name, at)
		}
	}
}

func (t *topics) noteDeleted(name string, at relativeMs) {
	t.Lock()
	defer t.Unlock()
	t.noteDeletedLocked(name, at)
}

func (t *topics) noteDeletedLocked(name string, at relativeMs) {
	const generation = 1000
	if t.deleted == nil || len(t.deleted) == generation {
		t.deletedBefore, t.deleted = t.deleted, map[string]relativeMs{}
	}
	t.deleted[name] = at
}

func (t *topics) deletedAt(name string) relativeMs {
	t.Lock()
	defer t.Unlock()
	return max(t.deleted[name], t.deletedBefore[name])
}
