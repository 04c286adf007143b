package sharing

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
)

const maxSessionPartitions = 50_000

// PartitionID identifies a partition in a request.
type PartitionID struct {
	Topic [16]byte
	Index int32
}

type sessionKey struct{ group, member string }

// session is one member's state on this broker. Service.mu guards it.
type session struct {
	sessionKey
	connection uint64
	epoch      int32 // of the next request
	byID       map[PartitionID]*source
	sources    *sourceSet             // follows byID as the fetches run
	queues     map[PartitionID]*queue // those in which the member may hold records
	fetch      *fetch                 // the latest one
	fetchEnded chan struct{}          // closed when that fetch no longer uses sources
	acquiredMs atomic.Int64           // when the member last got records
}

// begin checks the session epoch of f's request, opens the session if the request asks for that, and
// advances its epoch. A ShareFetch also updates the session's partitions, and replaces the session's
// earlier fetch, which then acquires nothing more. A request that closes the session changes nothing
// here: its acknowledgements come first.
func (s *Service) begin(f *fetch) error {
	req := f.Request
	key := sessionKey{group: req.Group, member: req.Member}
	s.mu.Lock()
	defer s.mu.Unlock()
	sess := s.sessions[key]
	if err := sessionError(req, sess, len(s.sessions), s.cfg.MaxSessions); err != nil {
		return err
	}
	if req.Epoch == openEpoch {
		sess = s.open(key, req.Connection.ID)
	}
	f.session = sess
	if req.Epoch == closeEpoch {
		return nil
	}
	sess.epoch = nextEpoch(req.Epoch)
	if req.Fetch == nil {
		return nil
	}
	sess.fetch.abandon()
	if err := sess.updatePartitions(f); err != nil {
		return err
	}
	f.previousEnded, f.ended = sess.fetchEnded, make(chan struct{})
	sess.fetch, sess.fetchEnded = f, f.ended
	return nil
}

// open creates a member's session on a connection, and replaces any earlier one. The member keeps the
// records that it has acquired in the earlier session, as in Kafka. The caller holds mu.
func (s *Service) open(key sessionKey, connection uint64) *session {
	sess := &session{
		sessionKey: key,
		connection: connection,
		byID:       map[PartitionID]*source{},
		sources:    &sourceSet{member: key.member, holding: map[*source]bool{}},
		fetchEnded: make(chan struct{}),
		queues:     map[PartitionID]*queue{},
	}
	close(sess.fetchEnded) // the first fetch waits for none
	if earlier := s.sessions[key]; earlier != nil {
		s.remove(earlier)
		sess.queues = earlier.queues
	}
	s.sessions[key] = sess
	s.byConnection[connection] = append(s.byConnection[connection], sess)
	return sess
}

// remove abandons a session's fetch, closes its sources once that has ended, and deletes the session
// from the service's maps. It does not release the member's records. The caller holds mu.
func (s *Service) remove(sess *session) {
	sess.fetch.abandon()
	fetchEnded := sess.fetchEnded
	s.Go(func(context.Context) {
		<-fetchEnded
		sess.sources.close()
	})
	delete(s.sessions, sess.sessionKey)
	others := slices.DeleteFunc(s.byConnection[sess.connection], func(other *session) bool { return other == sess })
	if len(others) == 0 {
		delete(s.byConnection, sess.connection)
	} else {
		s.byConnection[sess.connection] = others
	}
}

// updatePartitions adds the new partitions of a ShareFetch request to the session, and removes those
// that the request lists as forgotten. It notes both in f. A request that opens the session forgets
// none. If the session would exceed maxSessionPartitions, it fails and changes nothing.
func (sess *session) updatePartitions(f *fetch) error {
	for _, p := range f.Partitions {
		if sess.byID[p.PartitionID] != nil {
			continue
		}
		if len(sess.byID) == maxSessionPartitions {
			for _, s := range f.added {
				delete(sess.byID, s.PartitionID)
			}
			return refusal.New(kerr.InvalidRequest, "a share session is limited to %d partitions", maxSessionPartitions)
		}
		added := &source{PartitionID: p.PartitionID, set: sess.sources}
		sess.byID[p.PartitionID] = added
		f.added = append(f.added, added)
	}
	if f.Epoch == openEpoch {
		f.added = startedFor(sess.member, f.added)
		return nil
	}
	for _, id := range f.Fetch.Forgotten {
		if s := sess.byID[id]; s != nil {
			delete(sess.byID, id)
			f.forgotten = append(f.forgotten, s)
		}
	}
	return nil
}

// end closes a session, and releases the member's records in all its queues. It does nothing if the
// session has already ended, or was replaced by one that now has those records.
func (s *Service) end(sess *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions[sess.sessionKey] != sess {
		return
	}
	s.remove(sess)
	for _, q := range sess.queues {
		q.detach(sess.member)
	}
}

// Disconnected ends the sessions that were opened on a connection, which releases their members'
// records, and counts them as evictions.
func (s *Service) Disconnected(connection uint64) {
	s.mu.Lock()
	sessions := slices.Clone(s.byConnection[connection])
	s.mu.Unlock()
	for _, sess := range sessions {
		s.Counts.Evictions.Add(1)
		s.end(sess)
	}
}

// ifAbsent says what queueOf does if a share partition is not in memory.
type ifAbsent int

const (
	loadIfAbsent ifAbsent = iota // for a fetch
	failIfAbsent                 // for acknowledgements: a new queue would not have their locks
)

// queueOf returns the open queue of a partition for a session's group, with the session's member
// attached. If none is in memory, it starts loading one or fails, as absent says. It also fails if this
// broker does not lead the partition, or the session has ended.
func (s *Service) queueOf(sess *session, id PartitionID, absent ifAbsent) (*queue, error) {
	s.mu.Lock()
	known := sess.queues[id]
	s.mu.Unlock()
	if known != nil && !known.isClosed() {
		return known, nil
	}
	key := sharestate.Key{Group: sess.group, TopicID: id.Topic, Partition: id.Index}
	replica, err := s.leader(key)
	if err != nil {
		return nil, err
	}
	epoch := replica.Status().LeaderEpoch

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions[sess.sessionKey] != sess {
		// The member no longer waits for this response, and nothing would detach it again.
		return nil, kerr.NotLeaderForPartition
	}
	if shared := s.queues[key]; shared != nil {
		attached := shared.attach(sess.member)
		if attached {
			sess.queues[id] = shared
			return shared, nil
		}
	}
	if absent == failIfAbsent {
		return nil, refusal.New(kerr.UnknownTopicOrPartition, "this leader has delivered no records of the partition to the group")
	}
	q := s.newQueue(key, replica, epoch, sess.member)
	s.queues[key] = q
	sess.queues[id] = q
	return q, nil
}
