package sharing

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/refusal"
	"barnabas/internal/sharestate"
)

// The session epochs that open and close a session.
const (
	openEpoch  = 0
	closeEpoch = -1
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
	partitions rotation
	byID       map[PartitionID]*sessionPartition
	queues     map[PartitionID]*queue // those in which the member may hold records
	fetch      *fetch                 // the latest one
	acquiredMs atomic.Int64           // when the member last got records
}

type sessionPartition struct {
	PartitionID
	reported atomic.Bool // the last response that named it had no error
}

// begin checks and advances the session of a request. f becomes its only fetch that may acquire.
func (s *Service) begin(f *fetch) error {
	req := f.Request
	key, opens := sessionKey{req.Group, req.Member}, req.Epoch == openEpoch
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.sessions[key]
	switch {
	case opens && req.Fetch == nil:
		return kerr.InvalidShareSessionEpoch
	case opens && req.hasAcknowledgements():
		return refusal.New(kerr.InvalidRequest, "the request that opens a share session must have no acknowledgements")
	case opens && own == nil && len(s.sessions) >= s.cfg.MaxSessions:
		return refusal.New(kerr.ShareSessionLimitReached, "the broker has reached group.share.max.share.sessions=%d", s.cfg.MaxSessions)
	case opens:
		own = s.open(key, req.Connection.ID)
	case own == nil:
		return kerr.ShareSessionNotFound
	case req.Epoch != closeEpoch && req.Epoch != own.epoch:
		return kerr.InvalidShareSessionEpoch
	}
	f.session = own
	if req.Epoch == closeEpoch {
		return nil
	}
	own.epoch = req.Epoch%math.MaxInt32 + 1
	if req.Fetch == nil {
		return nil
	}
	own.fetch.abandon()
	own.fetch = f
	err := own.update(req)
	if opens {
		own.partitions = own.partitions.startedFor(own.member)
	}
	f.partitions = own.partitions
	return err
}

// open starts a session. A member that starts again keeps its records, as in Kafka.
func (s *Service) open(key sessionKey, connection uint64) *session {
	own := &session{sessionKey: key, connection: connection, byID: map[PartitionID]*sessionPartition{}, queues: map[PartitionID]*queue{}}
	if old := s.sessions[key]; old != nil {
		s.remove(old)
		own.queues = old.queues
	}
	s.sessions[key], s.byConnection[connection] = own, append(s.byConnection[connection], own)
	return own
}

func (s *Service) remove(own *session) {
	own.fetch.abandon()
	delete(s.sessions, own.sessionKey)
	others := slices.DeleteFunc(s.byConnection[own.connection], func(other *session) bool { return other == own })
	if s.byConnection[own.connection] = others; len(others) == 0 {
		delete(s.byConnection, own.connection)
	}
}

func (own *session) update(req *Request) error {
	for _, p := range req.Partitions {
		if own.byID[p.PartitionID] != nil {
			continue
		}
		if len(own.byID) == maxSessionPartitions {
			return refusal.New(kerr.InvalidRequest, "a share session is limited to %d partitions", maxSessionPartitions)
		}
		added := &sessionPartition{PartitionID: p.PartitionID}
		own.byID[p.PartitionID] = added
		own.partitions = append(own.partitions, place{sessionPartition: added})
	}
	if req.Epoch != openEpoch && len(req.Fetch.Forgotten) > 0 {
		for _, id := range req.Fetch.Forgotten {
			delete(own.byID, id)
		}
		own.partitions = slices.DeleteFunc(slices.Clone(own.partitions), func(p place) bool { return own.byID[p.PartitionID] == nil })
	}
	return nil
}

// rotate orders a session's partitions for its next fetch.
func (s *Service) rotate(own *session, delivered map[PartitionID]int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own.partitions = own.partitions.after(delivered)
}

// end closes a session and releases the member's records.
func (s *Service) end(own *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions[own.sessionKey] != own {
		return
	}
	s.remove(own)
	for _, q := range own.queues {
		q.detach(own.member)
	}
}

// Disconnected ends the sessions that were opened on a connection.
func (s *Service) Disconnected(connection uint64) {
	s.mu.Lock()
	sessions := slices.Clone(s.byConnection[connection])
	s.mu.Unlock()
	for _, own := range sessions {
		s.Counts.Evictions.Add(1)
		s.end(own)
	}
}

// queueOf returns a session's share partition. With load, it starts loading one that is not in memory.
func (s *Service) queueOf(own *session, id PartitionID, load bool) (*queue, error) {
	s.mu.Lock()
	q := own.queues[id]
	s.mu.Unlock()
	if q != nil && q.ctx.Err() == nil {
		return q, nil
	}
	key := sharestate.Key{Group: own.group, TopicID: id.Topic, Partition: id.Index}
	replica, err := s.leader(key)
	if err != nil {
		return nil, err
	}
	epoch := replica.Status().LeaderEpoch
	s.mu.Lock()
	defer s.mu.Unlock()
	switch q = s.queues[key]; {
	case s.sessions[own.sessionKey] != own:
		return nil, kerr.NotLeaderForPartition // the member no longer waits for this response
	case q != nil && q.attach(own.member):
	case !load:
		return nil, refusal.New(kerr.UnknownTopicOrPartition, "this leader has delivered no records of the partition to the group")
	default:
		q = s.newQueue(key, replica, epoch, own.member)
		s.queues[key] = q
	}
	own.queues[id] = q
	return q, nil
}
