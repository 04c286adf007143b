package sharing

// This file keeps the partitions of a session from one fetch to the next, so that a fetch looks only
// at those that may have records or an error.
//
// A source with a queue is always ready in its session's rotation, woken, or waiting in that queue
// (queue_turns.go). A queue wakes each source that it removes from its waiting ones, so a session
// loses sight of no partition.

import (
	"context"
	"slices"
	"sync"

	"barnabas/internal/protocol/groupconfig"
)

// source is a partition that a session fetches.
type source struct {
	PartitionID
	set   *sourceSet
	woken bool // it is in set.woken; guarded by set.mu

	// These belong to the session's current fetch.
	place
	queue     *queue // nil until it is opened, and while the partition is refused
	err       error
	unsettled bool // it is in set.unsettled
	reported  bool // the last response that named it had no error
}

// sourceSet has the sources of a session.
type sourceSet struct {
	member string

	mu        sync.Mutex
	woken     []*source // those that their queues have woken since a fetch last looked
	fetch     *fetch    // the fetch that is acquiring or waiting for records, or nil
	fetchedMs int64     // when the last such fetch ended

	// These belong to the current fetch. The fetches of a session run one after the other.
	all       []*source
	rotation  rotation
	unsettled []*source        // new or failed ones, which each fetch checks, opens and reports
	holding   map[*source]bool // includes all in which the member has locks
	inputs    sourceInputs
}

// sourceInputs is what a source's result depends on, besides its queue. No queue tells of a change,
// so each fetch compares them.
type sourceInputs struct {
	access  Access
	configs *groupconfig.Values
}

// wake makes the session look at the source again, and reports whether a fetch will do so now.
// Otherwise the session's next fetch does.
func (s *source) wake() (fetching bool) {
	set := s.set
	set.mu.Lock()
	defer set.mu.Unlock()
	if !s.woken {
		s.woken = true
		set.woken = append(set.woken, s)
	}
	set.fetch.signal()
	return set.fetch != nil
}

// startFetch makes f the fetch that the queues wake.
func (set *sourceSet) startFetch(f *fetch) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.fetch = f
}

// endFetch undoes startFetch.
func (set *sourceSet) endFetch(nowMs int64) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.fetch = nil
	set.fetchedMs = nowMs
}

// lastFetch reports whether a fetch is in progress, and returns when the last one has ended.
func (set *sourceSet) lastFetch() (fetching bool, endedMs int64) {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.fetch != nil, set.fetchedMs
}

// takeWoken returns the woken sources, and forgets that they were woken.
func (set *sourceSet) takeWoken() []*source {
	set.mu.Lock()
	defer set.mu.Unlock()
	woken := set.woken
	set.woken = nil
	for _, s := range woken {
		s.woken = false
	}
	return woken
}

// update adds and then removes the sources that a request has changed.
func (set *sourceSet) update(added, forgotten []*source) {
	for _, s := range added {
		set.all = append(set.all, s)
		set.rotation.placeLast(s)
		set.unsettle(s)
	}
	if len(forgotten) == 0 {
		return
	}
	gone := map[*source]bool{}
	for _, s := range forgotten {
		gone[s] = true
		s.useQueue(nil)
	}
	isGone := func(s *source) bool { return gone[s] }
	set.all = slices.DeleteFunc(set.all, isGone)
	set.unsettled = slices.DeleteFunc(set.unsettled, isGone)
}

// useInputs unsettles all sources if the inputs have changed.
func (set *sourceSet) useInputs(inputs sourceInputs) {
	if inputs == set.inputs {
		return
	}
	set.inputs = inputs
	for _, s := range set.all {
		set.unsettle(s)
	}
}

// unsettle adds a source to the unsettled ones, unless it is among them.
func (set *sourceSet) unsettle(s *source) {
	if !s.unsettled {
		s.unsettled = true
		set.unsettled = append(set.unsettled, s)
	}
}

// close takes all sources from their queues, once the session has ended.
func (set *sourceSet) close() {
	for _, s := range set.all {
		s.useQueue(nil)
	}
}

// useQueue makes the source ready to read from q. If q is nil, the source reads nothing any more.
func (s *source) useQueue(q *queue) {
	if s.queue != nil && s.queue != q {
		s.queue.removeSource(s)
	}
	s.queue = q
	if q == nil {
		s.set.rotation.remove(s)
		delete(s.set.holding, s)
		return
	}
	q.addSource(s)
	s.set.rotation.add(s)
	s.set.holding[s] = true // the member may have locks from an earlier session
}

// setErr records the outcome of a look at the source. An error goes into the response.
func (s *source) setErr(err error) {
	s.err = err
	if err != nil {
		s.set.unsettle(s)
	}
}

// failIfClosed reports whether the source's queue is closed, and if so makes the cause its error.
func (s *source) failIfClosed() bool {
	closed := s.queue.isClosed()
	if closed {
		s.setErr(context.Cause(s.queue.ctx))
	}
	return closed
}
