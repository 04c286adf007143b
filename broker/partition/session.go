package partition

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// Session decides which partitions of a fetch session (KIP-227) a request reads. An active
// partition is read by every request. An idle one is not read until its replica reports a change.
// It does no I/O and reads no clock. The zero value is an empty session.
//
// Invariants:
//
//   - A partition becomes idle only in Settle, which first subscribes it to its replica and then
//     finds that another read would return nothing new. So a change is either seen or reported.
//   - A partition with an error, or with records left out for a size limit or a throttle, is
//     active.
//   - A follower's request counts as a fetch of exactly the idle partitions. A partition stops
//     counting when it becomes active or is forgotten, before the request's time is recorded.
//   - Only the newest request consumes change reports, so a superseded one cannot hide a change
//     from it.
type Session struct {
	// mu is taken before a partition's locks, and is never held while waiters are woken.
	mu struct {
		sync.Mutex
		request int64 // number of the newest request
		closed  bool
		places  int64 // highest SessionPartition.position assigned so far
		active  []*SessionPartition
		all     []*SessionPartition
		reader  sessionReader // the client that sent the newest request
	}

	// reported holds the partitions whose replicas have reported a change. Its lock is taken last:
	// any other lock may be held.
	reported struct {
		sync.Mutex
		parts []*SessionPartition
	}

	responses     atomic.Int64 // number of responses sent; see idleFetches
	lastAdded     atomic.Int32 // how many idle partitions changed while the last request waited
	lastFetchTime fetchTime
	rounds        followerRounds
	waiting       purgatory.List
}

type sessionReader struct {
	fetchClient
	replicaID    int32
	replicaEpoch int64
	rack         string
}

// fetchTime is when a follower last fetched in a session.
type fetchTime struct{ atomic.Pointer[time.Time] }

// SessionPartition is one partition of a Session. Session.mu guards it, except where noted.
type SessionPartition struct {
	session  *Session
	params   FetchPartition
	position int64 // position in the session's order; lower is served first
	index    int   // index in Session.mu.all

	idle, forgotten bool
	listed          bool // the partition is in Session.mu.active
	reported        bool // guarded by Session.reported

	replica *Partition         // the replica to which this partition last subscribed
	list    *subscribers       // that replica's subscriber list
	listAt  int                // index in list plus one, 0 if not in it; guarded by list.mu
	log     *commitlog.Log     // the replica's log, set while the partition is idle
	at      commitlog.Position // position of the fetch offset in log

	request int64 // number of the last request that waited for this partition
	slot    int   // the partition's index in that request
}

// SessionRequest ties a FetchRequest to its Session. The zero value is a fetch without one.
type SessionRequest struct {
	session    *Session
	number     int64
	size, idle int // numbers of all partitions and of idle ones
}

// Idle is the number of partitions that the request covers without listing them.
func (r SessionRequest) Idle() int { return r.idle }

// expectedAdditions estimates how many idle partitions change while the request waits.
func (r SessionRequest) expectedAdditions() int {
	if r.session == nil {
		return 0
	}
	return int(r.session.lastAdded.Load())
}

// Add adds an active partition, to be served last.
func (s *Session) Add(params FetchPartition) *SessionPartition {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.places++
	p := &SessionPartition{session: s, params: params, position: s.mu.places, index: len(s.mu.all)}
	s.mu.all = append(s.mu.all, p)
	s.activateLocked(p)
	return p
}

// Update replaces a partition's fetch parameters and returns the previous ones. A known topic name
// is kept if params has none.
func (s *Session) Update(p *SessionPartition, params FetchPartition) (was FetchPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	params.Topic = cmp.Or(params.Topic, p.params.Topic)
	was, p.params = p.params, params
	s.activateLocked(p)
	return was
}

// Forget removes a partition.
func (s *Session) Forget(p *SessionPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.release()
	p.forgotten = true
	end := len(s.mu.all) - 1
	last := s.mu.all[end]
	s.mu.all[p.index], last.index = last, p.index
	s.mu.all[end] = nil
	s.mu.all = s.mu.all[:end]
}

// Close ends all subscriptions and completes a waiting request. The caller holds no lock that the
// completion takes.
func (s *Session) Close() {
	s.mu.Lock()
	s.mu.closed = true
	for _, p := range s.mu.all {
		p.release()
	}
	s.mu.Unlock()
	s.waiting.Wake()
}

// Begin starts a request and returns the partitions to read, in the order in which they are served.
// If all is set, it returns idle partitions too; use that after a change that replicas do not
// report, such as to an ACL. name resolves the topic ids that have no name yet.
func (s *Session) Begin(all bool, name func(topicref.TopicID) string) (SessionRequest, []FetchPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.request++
	changed := s.takeReported()
	if all || s.mu.closed {
		changed = s.mu.all
	}
	for _, p := range changed {
		s.activateLocked(p)
	}
	s.mu.active = slices.DeleteFunc(s.mu.active, func(p *SessionPartition) bool {
		p.listed = !p.idle && !p.forgotten
		return !p.listed
	})
	slices.SortFunc(s.mu.active, func(a, b *SessionPartition) int { return cmp.Compare(a.position, b.position) })
	toRead := make([]FetchPartition, len(s.mu.active))
	for i, p := range s.mu.active {
		if p.params.Topic == "" {
			p.params.Topic = name(p.params.TopicID)
		}
		toRead[i] = p.params
		toRead[i].member = p
	}
	return SessionRequest{session: s, number: s.mu.request, size: len(s.mu.all), idle: len(s.mu.all) - len(toRead)}, toRead
}

// Settle records a partition's result once the response is certain to be sent. A partition with
// records is served last from now on; one with nothing more to send becomes idle.
func (s *Session) Settle(p *SessionPartition, r *FetchResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.Records.Length > 0:
		s.mu.places++
		p.position = s.mu.places
	case s.mu.closed, r.replica == nil, r.Err != nil, r.DivergingEpoch >= 0, r.PreferredReadReplica >= 0:
	default:
		p.subscribe(r.replica, s.mu.reader.follower)
		p.idle = r.replica.goIdle(p, s.mu.reader, r)
		if p.idle {
			p.replica.traffic.idle.add(s, 1)
		}
	}
}

func (s *Session) activateLocked(p *SessionPartition) {
	if p.forgotten {
		return
	}
	p.endIdle()
	if !p.listed {
		p.listed = true
		s.mu.active = append(s.mu.active, p)
	}
}

func (p *SessionPartition) endIdle() {
	if p.idle {
		p.idle, p.log = false, nil
		p.replica.endIdle(&p.session.lastFetchTime)
		p.replica.traffic.idle.add(p.session, -1)
	}
}

func (p *SessionPartition) release() {
	p.endIdle()
	if p.list != nil {
		p.list.remove(p)
	}
	p.replica, p.list = nil, nil
}

// subscribe makes the replica report its next change.
func (p *SessionPartition) subscribe(replica *Partition, follower bool) {
	list := &replica.sessions.consumers
	if follower {
		list = &replica.sessions.followers
	}
	if p.list != list {
		p.release()
		p.replica, p.list = replica, list
	}
	list.add(p)
}

func (s *Session) markChanged(p *SessionPartition) {
	s.reported.Lock()
	defer s.reported.Unlock()
	if !p.reported {
		p.reported = true
		s.reported.parts = append(s.reported.parts, p)
	}
}

func (s *Session) takeReported() []*SessionPartition {
	s.reported.Lock()
	defer s.reported.Unlock()
	parts := s.reported.parts
	s.reported.parts = nil
	for _, p := range parts {
		p.reported = false
	}
	return parts
}

func (r SessionRequest) newestLocked() bool {
	return r.session.mu.request == r.number && !r.session.mu.closed
}

// recordFetch records which client sent the request. If the client is a follower, it also counts
// the request as a fetch of all idle partitions.
func (r SessionRequest) recordFetch(now time.Time, by sessionReader) {
	s := r.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.newestLocked() {
		return
	}
	s.mu.reader = by
	if by.follower {
		at := now
		s.lastFetchTime.Store(&at)
	}
}

// subscribe subscribes the partitions that a fetch has read to their replicas' changes, before the
// fetch waits.
func (r SessionRequest) subscribe(w *fetchWait) {
	r.session.mu.Lock()
	defer r.session.mu.Unlock()
	if !r.newestLocked() {
		return
	}
	for i := range w.partitions {
		if p := w.partitions[i].member; !p.forgotten {
			p.request, p.slot = r.number, i
			p.subscribe(w.results[i].replica, w.reader.follower)
		}
	}
}

// collectChangedSlots finds the partitions of a waiting fetch whose replicas reported a change,
// appends their indexes to slots, and subscribes them again. Idle partitions are first added to the
// fetch. ok is false if a newer request has superseded this one, or the session is closed.
func (r SessionRequest) collectChangedSlots(w *fetchWait, slots []int) (_ []int, ok bool) {
	s := r.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.newestLocked() {
		return slots, false
	}
	reported := s.takeReported()
	w.grow(len(reported))
	for _, p := range reported {
		if p.idle {
			p.request, p.slot = r.number, w.add(p)
			s.activateLocked(p)
		}
		// Skip active partitions that are not part of this fetch: the caller rejected them.
		if p.request == r.number && !p.forgotten {
			p.list.add(p)
			slots = append(slots, p.slot)
		}
	}
	return slots, true
}
