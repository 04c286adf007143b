package faults

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/wire"
)

// shareSessions follows the partitions of share sessions. A ShareFetch names only those that it adds
// or acknowledges. Unlike a consumer, a member cannot be made to do without its session, since it
// would lose its acknowledgements.
type shareSessions struct {
	mu           sync.Mutex
	byConnection map[*wire.Conn]map[shareMember]*shareSession
}

type shareMember struct{ group, id string }

type shareSession struct {
	partitions []sharePartition
	faulted    bool // a fault may have removed partitions from the broker's session
}

type sharePartition struct {
	topic [16]byte
	index int32
}

// The session epochs that open and close a share session.
const (
	openEpoch  = 0
	closeEpoch = -1
)

// complete makes req name all partitions of its session. faulted tells whether a fault may hit it. It
// reports whether the broker needs the completed request, to get back what was withheld from it.
func (s *shareSessions) complete(conn *wire.Conn, req *kmsg.ShareFetchRequest, faulted bool) (restores bool) {
	if req.GroupID == nil || req.MemberID == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	member := shareMember{*req.GroupID, *req.MemberID}
	if req.ShareSessionEpoch == closeEpoch {
		delete(s.byConnection[conn], member)
		return false
	}
	if s.byConnection == nil {
		s.byConnection = map[*wire.Conn]map[shareMember]*shareSession{}
	}
	if s.byConnection[conn] == nil {
		s.byConnection[conn] = map[shareMember]*shareSession{}
	}
	session := s.byConnection[conn][member]
	if session == nil || req.ShareSessionEpoch == openEpoch {
		session = new(shareSession)
		s.byConnection[conn][member] = session
	}
	session.complete(req)
	restores = session.faulted
	session.faulted = faulted
	return restores
}

func (s *shareSession) complete(req *kmsg.ShareFetchRequest) {
	var named []sharePartition
	isNamed := map[sharePartition]bool{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			id := sharePartition{t.TopicID, p.Partition}
			named = append(named, id)
			isNamed[id] = true
		}
	}
	forgotten := map[sharePartition]bool{}
	for _, t := range req.ForgottenTopicsData {
		for _, index := range t.Partitions {
			forgotten[sharePartition{t.TopicID, index}] = true
		}
	}
	implied := slices.DeleteFunc(s.partitions, func(p sharePartition) bool { return isNamed[p] || forgotten[p] })
	for _, p := range implied {
		at := slices.IndexFunc(req.Topics, func(t kmsg.ShareFetchRequestTopic) bool { return t.TopicID == p.topic })
		if at < 0 {
			at = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ShareFetchRequestTopic{TopicID: p.topic})
		}
		req.Topics[at].Partitions = append(req.Topics[at].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p.index})
	}
	s.partitions = append(implied, slices.DeleteFunc(named, func(p sharePartition) bool { return forgotten[p] })...)
}

func (s *shareSessions) end(conn *wire.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byConnection, conn)
}

// withhold takes the failed topics out of the broker's session, so that req locks none of their records.
func withhold(req *kmsg.ShareFetchRequest, failed []kmsg.ShareFetchRequestTopic) {
	req.MaxWaitMillis = 0 // an error ends a fetch's wait
	for _, t := range failed {
		forgotten := kmsg.ShareFetchRequestForgottenTopicsData{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			forgotten.Partitions = append(forgotten.Partitions, p.Partition)
		}
		req.ForgottenTopicsData = append(req.ForgottenTopicsData, forgotten)
	}
}

// groupErrors are about a share session or its group. Clients expect them for the whole request.
var groupErrors = []*kerr.Error{
	kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.ShareSessionLimitReached, kerr.UnknownMemberID,
	kerr.GroupAuthorizationFailed, kerr.GroupIDNotFound, kerr.InvalidGroupID, kerr.NonEmptyGroup,
	kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress,
}

// failsShareGroup reports whether an error fails a request of a share group as a whole.
func failsShareGroup(req kmsg.Request, code int16) bool {
	api := apis.Lookup(req.Key())
	return api != nil && api.Needs.Has(apis.ShareGroups) && slices.Contains(groupErrors, kerr.TypedErrorForCode(code))
}
