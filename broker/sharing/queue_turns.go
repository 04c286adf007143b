package sharing

// This file decides which member's fetch may acquire from a queue, and wakes that fetch.
//
// Only the first of the waiting sources may acquire, so that members take turns: one that acknowledges
// and fetches in one request would otherwise keep the free locks to itself. A source that has got
// nothing stays among the waiting ones when its fetch ends, so the next fetch need not look at it. It
// loses its place if its turn comes between two fetches.

import "slices"

// addSource registers a source that reads from the queue, unless it is registered.
func (q *queue) addSource(s *source) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sources[s] = true
}

// removeSource undoes addSource and join. The queue remembers the last fetch of the source's session.
func (q *queue) removeSource(s *source) {
	q.leave(s)
	_, fetchedMs := s.set.lastFetch()
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.sources, s)
	q.usedMs = max(q.usedMs, fetchedMs)
}

// lastUsedMs returns when a member last fetched or acknowledged. The caller holds mu.
func (q *queue) lastUsedMs() int64 {
	usedMs := q.usedMs
	for s := range q.sources {
		fetching, fetchedMs := s.set.lastFetch()
		if fetching {
			return q.nowMs()
		}
		usedMs = max(usedMs, fetchedMs)
	}
	return usedMs
}

// waitingFetches counts the waiting sources whose sessions have a fetch. The caller holds mu.
func (q *queue) waitingFetches() (n int) {
	for _, s := range q.waiting {
		if fetching, _ := s.set.lastFetch(); fetching {
			n++
		}
	}
	return n
}

// join appends a source to the waiting ones, unless it is among them.
func (q *queue) join(s *source) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !slices.Contains(q.waiting, s) {
		q.waiting = append(q.waiting, s)
	}
}

// takeTurn reports whether a source that has joined, and whose fetch is in progress, may acquire. The
// source keeps the turn until that fetch ends. If another fetch has the turn, that one is woken: it
// may not know of the records, as after a change of the group's configs.
func (q *queue) takeTurn(s *source) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.waiting[0] != s {
		if fetching := q.waiting[0].wake(); fetching {
			return false
		}
		q.waiting = slices.Delete(q.waiting, 0, 1)
	}
	return true
}

// leave removes a source from the waiting ones, if it is among them. If it was the first, the turn
// passes on.
func (q *queue) leave(s *source) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.waiting, s)
	if i < 0 {
		return
	}
	q.waiting = slices.Delete(q.waiting, i, i+1)
	if i == 0 {
		q.wakeIfAcquirable()
	}
}

// giveUpPlace removes a member's source from the waiting ones, unless its fetch is in progress. The
// member's next fetch then waits behind the others. The caller holds mu.
func (q *queue) giveUpPlace(member string) {
	q.waiting = slices.DeleteFunc(q.waiting, func(s *source) bool { return s.set.member == member && !s.wake() })
}

// logChanged wakes the fetch that has the turn, since a read may have another result now.
func (q *queue) logChanged() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.wakeFirstFetch()
}

// wakeIfAcquirable wakes the fetch that has the turn, unless the state lets nothing be acquired, as
// at the lock limit. The caller holds mu.
func (q *queue) wakeIfAcquirable() {
	if q.core == nil || len(q.waiting) == 0 {
		return
	}
	if _, _, mayAcquire := q.core.NextRead(1, q.rules()); mayAcquire {
		q.wakeFirstFetch()
	}
}

// wakeFirstFetch wakes the waiting sources up to the first whose session has a fetch, and removes
// those before it. The caller holds mu.
func (q *queue) wakeFirstFetch() {
	for len(q.waiting) > 0 {
		if fetching := q.waiting[0].wake(); fetching {
			return
		}
		q.waiting = slices.Delete(q.waiting, 0, 1)
	}
}
