package api

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
)

// This file implements one fetch session. The invariants are listed in fetch_sessions.go.

// nextFetchEpoch returns the epoch that the session's next request must have.
func nextFetchEpoch(epoch int32) int32 {
	switch {
	case epoch < 0:
		return finalFetchEpoch
	case epoch == 1<<31-1:
		return 1
	}
	return epoch + 1
}

// sessionKey names a partition within a session: by topic id where the session
// uses ids, by name where it does not.
type sessionKey struct {
	topic string
	id    topicref.TopicID
	index int32
}

// sessionPartition is the state of one partition as last sent to the client.
type sessionPartition struct {
	member        *partition.SessionPartition
	highWatermark int64 // -1 forces the partition into the next response
	logStart      int64
}

// fetchResultInputs holds the inputs, other than the replica and the fetch parameters, on which a
// partition's fetch result depends. If a request's view differs from the previous request's, the
// idle partitions are read too.
type fetchResultInputs struct {
	replicaID    int32
	replicaEpoch int64
	version      int16
	isolation    int8
	rack         string
	removals     uint64 // changes when the metadata may have lost a partition

	who        acl.Subject
	acls       uint64 // changes when the ACLs change
	mayCluster bool   // whether a follower has ClusterAction
}

// hasChanged reports whether the response must include this partition, and records the values sent.
func (p *sessionPartition) hasChanged(r *partition.FetchResult) bool {
	news := r.Records.Length > 0 || r.Err != nil || r.PreferredReadReplica != partition.None || r.DivergingEpoch >= 0
	if p.highWatermark != r.HighWatermark {
		p.highWatermark = r.HighWatermark
		news = true
	}
	if p.logStart != r.LogStartOffset {
		p.logStart = r.LogStartOffset
		news = true
	}
	if r.Err != nil {
		p.highWatermark = -1 // send the partition again as soon as the error clears
	}
	return news
}

type fetchSession struct {
	id         int32
	privileged bool // the session belongs to a follower
	usesIDs    bool // made by a request of version 13 or later
	created    time.Time

	parts partition.Session // the fetch parameters, and which partitions a request has to read

	readsCounted atomic.Int64 // when the idle partitions were last counted as read; see countReads

	mu struct {
		sync.Mutex
		epoch int32
		index map[sessionKey]*sessionPartition
		view  fetchResultInputs // the view of the session's last request
	}

	// cached is guarded by the lock of fetchSessions.
	cached struct {
		size                int
		lastUsed            time.Time
		recency             *list.Element
		evictableByConsumer bool // a new session of a consumer may evict this one
		evictableByFollower bool // a new session of a follower may evict this one
	}
}

func newFetchSession(privileged, usesIDs bool, now time.Time, size int) *fetchSession {
	s := &fetchSession{privileged: privileged, usesIDs: usesIDs, created: now}
	s.mu.epoch = nextFetchEpoch(initialFetchEpoch)
	s.mu.index = make(map[sessionKey]*sessionPartition, size)
	return s
}

func (s *fetchSession) key(topic string, id topicref.TopicID, index int32) sessionKey {
	if s.usesIDs {
		return sessionKey{id: id, index: index}
	}
	return sessionKey{topic: topic, index: index}
}

// putLocked appends a partition, or updates its fetch parameters.
func (s *fetchSession) putLocked(request partition.FetchPartition) *sessionPartition {
	key := s.key(request.Topic, request.TopicID, request.Partition)
	p := s.mu.index[key]
	if p != nil {
		// A follower ignores the high watermark in a response that has a diverging epoch, or that
		// arrives after its replica has changed. So the next response repeats the high watermark,
		// which would otherwise be sent only with new records.
		if was := s.parts.Update(p.member, request); s.privileged &&
			(request.FetchOffset <= was.FetchOffset || request.CurrentLeaderEpoch != was.CurrentLeaderEpoch) {
			p.highWatermark = -1
		}
		return p
	}
	p = &sessionPartition{member: s.parts.Add(request), highWatermark: -1, logStart: -1}
	s.mu.index[key] = p
	return p
}

func (s *fetchSession) forgetLocked(topic string, id topicref.TopicID, index int32) {
	key := s.key(topic, id, index)
	if p := s.mu.index[key]; p != nil {
		s.parts.Forget(p.member)
		delete(s.mu.index, key)
	}
}

// topicNamer returns the name of a topic id, empty if it is not known.
type topicNamer func(topicref.TopicID) string

// sessionRequest is the part of a fetch request that concerns sessions.
type sessionRequest struct {
	id, epoch int32
	usesIDs   bool
	follower  bool
	view      fetchResultInputs
	fetches   []partition.FetchPartition
	forgotten []forgottenPartition
}

type forgottenPartition struct {
	topic string
	id    topicref.TopicID
	index int32
}

// fetchContext is the session state of one request: what to fetch, and how to build the response.
type fetchContext struct {
	err     error // if set, the response has only this error
	fetches []partition.FetchPartition
	create  bool                     // the request may create a session
	session *fetchSession            // the request's session; nil if it has none
	epoch   int32                    // the session's epoch, unless another request has arrived
	reads   partition.SessionRequest // valid if session is set; fetches then omits the idle partitions
	request sessionRequest
}

// accept applies a request to its session. A session that is left without partitions ends, and the
// request is handled as sessionless.
func (s *fetchSession) accept(req sessionRequest, names topicNamer) (fetchCtx fetchContext, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.epoch != req.epoch {
		return fetchContext{err: kerr.InvalidFetchSessionEpoch}, 0
	}
	if s.usesIDs != req.usesIDs {
		return fetchContext{err: kerr.FetchSessionTopicIDError}, 0
	}
	for i := range req.fetches {
		s.putLocked(req.fetches[i])
	}
	for _, f := range req.forgotten {
		s.forgetLocked(f.topic, f.id, f.index)
	}
	if len(s.mu.index) == 0 {
		return fetchContext{fetches: req.fetches, request: req}, 0
	}
	s.mu.epoch = nextFetchEpoch(s.mu.epoch)
	fetchCtx = fetchContext{session: s, epoch: s.mu.epoch, request: req}
	fetchCtx.reads, fetchCtx.fetches = s.parts.Begin(req.view != s.mu.view, func(id topicref.TopicID) string { return names(id) })
	s.mu.view = req.view
	return fetchCtx, len(s.mu.index)
}

// prune keeps the results that have records, an error or changed offsets.
func (s *fetchSession) prune(fetchCtx *fetchContext, results []partition.FetchResult) ([]partition.FetchResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.epoch != fetchCtx.epoch { // another request came in between
		return nil, kerr.InvalidFetchSessionEpoch
	}
	returned := results[:0]
	for i := range results {
		r := &results[i]
		p := s.mu.index[s.key(r.Topic, r.TopicID, r.Partition)]
		if p == nil { // another request removed the partition and ended the session
			r.Records.Release()
			continue
		}
		s.parts.Settle(p.member, r)
		if p.hasChanged(r) {
			returned = append(returned, *r)
		}
	}
	return returned, nil
}
