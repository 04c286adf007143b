package api

import (
	"container/list"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
)

// Fetch sessions (KIP-227). A client sends its full list of partitions once. After that, requests
// and responses contain only the partitions that changed. The session stores the rest: the fetch
// parameters, and the values last sent.
//
// Invariants:
//
//   - Client and broker agree on the epoch: each request of a session has the next one. The epoch
//     moves when a request is accepted, not when it completes, so a repeated or overtaken request
//     gets INVALID_FETCH_SESSION_EPOCH and changes nothing.
//   - The values last sent are updated only while a response is built, under the session's lock,
//     and only for what that response contains.
//   - All sessions together hold at most a thousand partitions per cache slot, which bounds their
//     memory. At that limit no session is created, and a session that would grow is removed; its
//     client then fetches without a session. Sessions idle for two minutes are evicted first.
//   - There are never more sessions than slots. A new session first evicts a session that was idle
//     for two minutes. Otherwise it evicts one that does not outrank it (see victimLocked) and is
//     older than two minutes. A follower's new session may also evict a younger session of a
//     consumer.
//
// Locks: a session's own lock guards its epoch and partitions; the lock of fetchSessions guards
// everything that eviction depends on. They are never held together, except that a new session is
// filled before it is added to the cache.

const (
	noSession = int32(0)

	initialFetchEpoch = int32(0)  // a full fetch that may create a session
	finalFetchEpoch   = int32(-1) // a full fetch without a session

	sessionEvictionAge = 2 * time.Minute

	partitionsPerSlot = 1000
)

// fetchSessions is the table of sessions.
type fetchSessions struct {
	evictions atomic.Int64
	slots     int
	newID     func() int32 // returns a random positive session id

	mu struct {
		sync.Mutex
		byID       map[int32]*fetchSession
		recency    *list.List      // least recently used first
		partitions int             // total number of partitions in all sessions
		removed    []*fetchSession // sessions that unlock must close
		// No session that a consumer may evict is smaller than minVictimSize. While the cache is full,
		// each fetch of a consumer without a session would otherwise scan it under this lock.
		minVictimSize int
	}
}

func newFetchSessions(slots int, newID func() int32) *fetchSessions {
	t := &fetchSessions{slots: slots, newID: newID}
	t.mu.byID = make(map[int32]*fetchSession)
	t.mu.recency = list.New()
	return t
}

// begin looks up or closes a request's session, and returns what to fetch.
func (t *fetchSessions) begin(now time.Time, req sessionRequest, names topicNamer) fetchContext {
	if req.epoch == initialFetchEpoch || req.epoch == finalFetchEpoch {
		if req.id != noSession {
			t.removeID(req.id)
		}
		return fetchContext{fetches: req.fetches, create: req.epoch == initialFetchEpoch, request: req}
	}
	s := t.get(req.id)
	if s == nil {
		return fetchContext{err: kerr.FetchSessionIDNotFound}
	}
	fetchCtx, size := s.accept(req, names)
	switch {
	case fetchCtx.err != nil:
	case size == 0:
		t.remove(s)
	case !t.touch(s, now, size):
		return fetchContext{err: kerr.FetchSessionIDNotFound}
	}
	return fetchCtx
}

// finish returns the response's session id and its results, filtered in place. For a new session,
// results must be in the order of fetchCtx.fetches. Omitted results have no records.
func (t *fetchSessions) finish(now time.Time, fetchCtx *fetchContext, results []partition.FetchResult) (id int32, returned []partition.FetchResult, err error) {
	switch {
	case fetchCtx.session != nil:
		returned, err = fetchCtx.session.prune(fetchCtx, results)
		return fetchCtx.session.id, returned, err
	case fetchCtx.create:
		return t.create(now, fetchCtx, results), results, nil
	}
	return noSession, results, nil
}

// finishEmpty is like finish, but for a response without partitions. It neither changes nor creates
// a session.
func (t *fetchSessions) finishEmpty(fetchCtx *fetchContext) (id int32, err error) {
	s := fetchCtx.session
	if s == nil {
		return noSession, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.epoch != fetchCtx.epoch {
		return s.id, kerr.InvalidFetchSessionEpoch
	}
	return s.id, nil
}

// create creates a session from a full fetch, if the cache has a slot for it.
func (t *fetchSessions) create(now time.Time, fetchCtx *fetchContext, results []partition.FetchResult) int32 {
	req := &fetchCtx.request
	if !t.mayCreate(now, req.follower, len(results)) {
		return noSession
	}
	s := newFetchSession(req.follower, req.usesIDs, now, len(results))
	for i := range results {
		p := s.putLocked(fetchCtx.fetches[i])
		p.highWatermark, p.logStart = results[i].HighWatermark, results[i].LogStartOffset
	}
	t.mu.Lock()
	defer t.unlockAndCloseRemoved()
	if !t.evictLocked(now, req.follower, len(results)) {
		return noSession
	}
	for s.id = t.newID(); t.mu.byID[s.id] != nil; s.id = t.newID() {
	}
	t.mu.byID[s.id] = s
	s.cached.recency = t.mu.recency.PushBack(s)
	t.touchLocked(s, now, len(s.mu.index))
	return s.id
}

// mayCreate reports whether a new session would get a slot. It avoids the work of filling a session
// that would be rejected.
func (t *fetchSessions) mayCreate(now time.Time, privileged bool, size int) bool {
	t.mu.Lock()
	defer t.unlockAndCloseRemoved()
	return t.fitsLocked(now, size) && (len(t.mu.byID) < t.slots || t.victimLocked(now, privileged, size) != nil)
}

// fitsLocked reports whether more partitions fit into the cache, and evicts stale sessions to make
// them fit. Large abandoned sessions can reach the partition limit while slots are free, and
// nothing else would evict them.
func (t *fetchSessions) fitsLocked(now time.Time, more int) bool {
	for t.mu.partitions+more > t.slots*partitionsPerSlot {
		s := t.staleLocked(now)
		if s == nil {
			return false
		}
		t.removeLocked(s)
		t.evictions.Add(1)
	}
	return true
}

// staleLocked returns the least recently used session if it is stale, or nil.
func (t *fetchSessions) staleLocked(now time.Time) *fetchSession {
	if oldest := t.mu.recency.Front(); oldest != nil {
		if s := oldest.Value.(*fetchSession); now.Sub(s.cached.lastUsed) > sessionEvictionAge {
			return s
		}
	}
	return nil
}

func (t *fetchSessions) evictLocked(now time.Time, privileged bool, size int) bool {
	if len(t.mu.byID) < t.slots {
		return true
	}
	victim := t.victimLocked(now, privileged, size)
	if victim == nil {
		return false
	}
	t.removeLocked(victim)
	t.evictions.Add(1)
	return true
}

// victimLocked returns the session to evict, or nil. It chooses the least recently used session if
// that is stale. Otherwise it chooses the lowest-ranked evictable session, unless that outranks the
// new one. Followers' sessions rank above consumers', and then larger sessions above smaller ones.
func (t *fetchSessions) victimLocked(now time.Time, privileged bool, size int) *fetchSession {
	if s := t.staleLocked(now); s != nil {
		return s
	}
	if !privileged && size < t.mu.minVictimSize {
		return nil
	}
	var least *fetchSession
	t.mu.minVictimSize = math.MaxInt
	for _, s := range t.mu.byID {
		t.noteVictimLocked(s)
		if privileged && !s.cached.evictableByFollower || !privileged && !s.cached.evictableByConsumer {
			continue
		}
		if least == nil || s.ranksBelow(least) {
			least = s
		}
	}
	if least == nil || least.privileged && !privileged || least.privileged == privileged && least.cached.size > size {
		return nil
	}
	return least
}

func (t *fetchSessions) noteVictimLocked(s *fetchSession) {
	if s.cached.evictableByConsumer && !s.privileged {
		t.mu.minVictimSize = min(t.mu.minVictimSize, s.cached.size)
	}
}

func (s *fetchSession) ranksBelow(o *fetchSession) bool {
	if s.privileged != o.privileged {
		return !s.privileged
	}
	if s.cached.size != o.cached.size {
		return s.cached.size < o.cached.size
	}
	return s.id < o.id
}

func (t *fetchSessions) get(id int32) *fetchSession {
	t.mu.Lock()
	defer t.unlockAndCloseRemoved()
	return t.mu.byID[id]
}

// touch records the use of a session. It returns false, and removes the session, if the session has
// outgrown the cache.
func (t *fetchSessions) touch(s *fetchSession, now time.Time, size int) bool {
	t.mu.Lock()
	defer t.unlockAndCloseRemoved()
	if t.mu.byID[s.id] != s {
		return true // the session was evicted meanwhile; its next request gets the error
	}
	grown := size > s.cached.size
	t.touchLocked(s, now, size)
	if grown && !t.fitsLocked(now, 0) {
		t.removeLocked(s)
		return false
	}
	return true
}

func (t *fetchSessions) touchLocked(s *fetchSession, now time.Time, size int) {
	old := now.Sub(s.created) > sessionEvictionAge
	t.mu.partitions += size - s.cached.size
	s.cached.size, s.cached.lastUsed = size, now
	s.cached.evictableByConsumer, s.cached.evictableByFollower = old, old || !s.privileged
	t.noteVictimLocked(s)
	t.mu.recency.MoveToBack(s.cached.recency)
}

func (t *fetchSessions) removeID(id int32) {
	t.mu.Lock()
	defer t.unlockAndCloseRemoved()
	if s := t.mu.byID[id]; s != nil {
		t.removeLocked(s)
	}
}

func (t *fetchSessions) remove(s *fetchSession) {
	t.mu.Lock()
	defer t.unlockAndCloseRemoved()
	if t.mu.byID[s.id] == s {
		t.removeLocked(s)
	}
}

func (t *fetchSessions) removeLocked(s *fetchSession) {
	delete(t.mu.byID, s.id)
	t.mu.recency.Remove(s.cached.recency)
	t.mu.partitions -= s.cached.size
	t.mu.removed = append(t.mu.removed, s)
}

// unlockAndCloseRemoved releases the lock and then closes the removed sessions. Closing a session
// completes its waiting request, which must not happen under the lock.
func (t *fetchSessions) unlockAndCloseRemoved() {
	removed := t.mu.removed
	t.mu.removed = nil
	t.mu.Unlock()
	for _, s := range removed {
		s.parts.Close()
	}
}

// counts returns the number of sessions and their total number of partitions.
func (t *fetchSessions) counts() (sessions, partitions int) {
	t.mu.Lock()
	defer t.unlockAndCloseRemoved()
	return len(t.mu.byID), t.mu.partitions
}
