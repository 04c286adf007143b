//go:build invariants

package invariants

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync"
)

// Enabled reports whether the checks are on.
const Enabled = true

// Mutex is a lock of rank R. Lock panics if the goroutine holds a lock of the same or a later rank.
type Mutex[R Rank] struct {
	mu    sync.Mutex
	owner string
}

var held = struct {
	sync.Mutex
	byGoroutine map[string][]Rank
}{byGoroutine: map[string][]Rank{}}

func goroutine() string {
	var buf [32]byte
	return string(bytes.Fields(buf[:runtime.Stack(buf[:], false)])[1])
}

// Lock checks the lock order and locks m.
func (m *Mutex[R]) Lock() {
	var rank R
	id := goroutine()
	held.Lock()
	ranks := held.byGoroutine[id]
	held.Unlock()
	for _, other := range ranks {
		if other.Order() >= rank.Order() {
			panic(fmt.Sprintf("lock order: %T is taken while %T is held", rank, other))
		}
	}
	m.mu.Lock()
	m.setOwner(id)
}

// TryLock cannot deadlock, so it may be called in any order.
func (m *Mutex[R]) TryLock() bool {
	locked := m.mu.TryLock()
	if locked {
		m.setOwner(goroutine())
	}
	return locked
}

func (m *Mutex[R]) setOwner(id string) {
	var rank R
	m.owner = id
	held.Lock()
	defer held.Unlock()
	held.byGoroutine[id] = append(held.byGoroutine[id], rank)
}

// Unlock unlocks m.
func (m *Mutex[R]) Unlock() {
	var rank R
	held.Lock()
	ranks := held.byGoroutine[m.owner]
	i := slices.Index(ranks, Rank(rank))
	if held.byGoroutine[m.owner] = slices.Delete(ranks, i, i+1); len(ranks) == 1 {
		delete(held.byGoroutine, m.owner)
	}
	held.Unlock()
	m.mu.Unlock()
}
