package faults

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Set holds the faults of one cluster. A request is hit by the oldest one that matches it.
type Set struct {
	mu      sync.Mutex
	brokers int
	faults  []*Fault // with those that have reached their count, which may still delay requests
}

// Fault is a rule in a Set.
type Fault struct {
	Rule Rule

	set     *Set
	key     kmsg.Key
	code    int16
	hits    int // guarded by set.mu
	removed chan struct{}
}

// NewSet returns the empty set of a cluster whose broker ids go from 1 to brokers.
func NewSet(brokers int) *Set { return &Set{brokers: brokers} }

// AddBroker lets rules name one more broker.
func (s *Set) AddBroker() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.brokers++
}

// Add puts a rule in force for the requests that arrive from now on.
func (s *Set) Add(r Rule) (*Fault, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, code, err := r.parse(s.brokers)
	if err != nil {
		return nil, err
	}
	f := &Fault{Rule: r, set: s, key: key, code: code, removed: make(chan struct{})}
	s.faults = append(s.faults, f)
	return f, nil
}

// List returns the faults that are in force, the oldest first.
func (s *Set) List() []*Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.faults), (*Fault).spent)
}

// Clear removes all faults.
func (s *Set) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.faults {
		close(f.removed)
	}
	s.faults = nil
}

// Remove ends the fault. The requests that it delays go on at once.
func (f *Fault) Remove() {
	f.set.mu.Lock()
	defer f.set.mu.Unlock()
	if at := slices.Index(f.set.faults, f); at >= 0 {
		f.set.faults = slices.Delete(f.set.faults, at, at+1)
		close(f.removed)
	}
}

// Hits counts the requests that the fault has hit.
func (f *Fault) Hits() int {
	f.set.mu.Lock()
	defer f.set.mu.Unlock()
	return f.hits
}

func (f *Fault) spent() bool { return f.Rule.Count > 0 && f.hits >= f.Rule.Count }

// hit counts a request, unless the fault has ended since it was listed.
func (f *Fault) hit() bool {
	f.set.mu.Lock()
	defer f.set.mu.Unlock()
	if f.spent() || !slices.Contains(f.set.faults, f) {
		return false
	}
	f.hits++
	return true
}
