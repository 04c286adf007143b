package fetcher

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

// replicaStateVersion is the first Fetch version that carries the replica id in a tagged field
// (KIP-903). Kafka closes the connection if an older version contains that field.
const replicaStateVersion = 15

// session is the follower's side of an incremental fetch session (KIP-227): the partitions and
// parameters that the leader has cached for this follower. A request then names only what changed,
// so that a thousand idle partitions cost a few bytes.
type session struct {
	id    int32
	epoch int32 // session epoch of the next request; 0 requests a new session

	byID bool // the session names topics by id (Fetch v13 and later)
	size int  // number of partitions in the session
	// generation begins at 1 and grows with each call of clear.
	generation int64

	changed []*followedPartition // partitions whose parameters may differ from those last sent
	gone    []fetchParams        // partitions that are still in the session but no longer followed
}

// fetchParams are the parameters last sent for a partition.
type fetchParams struct {
	tp        topicref.TopicPartition
	id        topicref.TopicID
	epoch     int32
	offset    int64
	lastEpoch int32
	logStart  int64
}

func newSession() session { return session{generation: 1} }

func (s *session) has(p *followedPartition) bool { return p != nil && p.sentIn == s.generation }

// put records the parameters that are sent for a partition.
func (s *session) put(p *followedPartition, sent fetchParams) {
	if !s.has(p) {
		s.size++
	}
	p.sent, p.sentIn = sent, s.generation
}

// noSession is the session epoch that closes a session or fetches without one.
const noSession = int32(-1)

func (s *session) markChanged(p *followedPartition) {
	if !p.inSessionChanged {
		p.inSessionChanged = true
		s.changed = append(s.changed, p)
	}
}

func (s *session) forget(p *followedPartition) {
	if s.has(p) {
		p.sentIn = 0
		s.size--
		s.gone = append(s.gone, p.sent)
	}
}

// restart makes the next request a full one, which replaces the session with a new one.
func (s *session) restart() {
	s.epoch = 0
	s.clear()
}

// clear takes all partitions out of the session.
func (s *session) clear() {
	s.generation++
	s.size, s.gone = 0, nil
}

// lost forgets a session that the leader no longer has.
func (s *session) lost() {
	s.id = 0
	s.restart()
}

// advance updates the session id and epoch after a successful response.
func (s *session) advance(id int32) {
	switch {
	case id == 0:
		s.lost()
	case s.epoch == 0:
		s.id, s.epoch = id, 1
	case s.epoch == 1<<31-1:
		s.epoch = 1
	default:
		s.epoch++
	}
}

// fetchRequest is a Fetch request; full means that it is not incremental.
type fetchRequest struct {
	req  *kmsg.FetchRequest
	full bool
}

// paramsFor returns the parameters for a partition's next fetch.
func (c *core) paramsFor(p *followedPartition) fetchParams {
	a := fetchParams{tp: p.tp, id: p.id, epoch: p.leaderEpoch, offset: p.offset, lastEpoch: -1, logStart: p.logStart}
	if c.truncateOnFetch {
		a.lastEpoch = p.lastEpoch
	}
	return a
}

// buildFetch creates the next fetch request; nil when nothing is to be fetched.
func (c *core) buildFetch() *fetchRequest {
	s := &c.session
	version := c.fetch
	if version >= 13 && !c.allHaveIDs() {
		version = 12
	}
	if byID := version >= 13; byID != s.byID {
		s.byID = byID
		s.restart()
	}
	if slices.ContainsFunc(s.gone, c.isBackInSameEpoch) {
		s.restart()
	}
	full := s.epoch == 0 || version < 7

	var toSend []*followedPartition
	if full {
		s.clear()
		toSend = inFetchOrder(c.parts, (*followedPartition).ready)
	} else {
		toSend = make([]*followedPartition, 0, len(s.changed))
		for _, p := range s.changed {
			if p.removed {
				continue
			}
			if !p.ready() {
				s.forget(p)
			} else if !s.has(p) || p.sent != c.paramsFor(p) {
				if s.has(p) && p.sent.id != p.id {
					// The session still has this partition number of an earlier topic with the same
					// name.
					s.gone = append(s.gone, p.sent)
				}
				toSend = append(toSend, p)
			}
		}
		slices.SortFunc(toSend, func(a, b *followedPartition) int { return cmp.Compare(a.fetchOrder, b.fetchOrder) })
	}
	for _, p := range s.changed {
		p.inSessionChanged = false
	}
	s.changed = s.changed[:0]
	for _, p := range toSend {
		s.put(p, c.paramsFor(p))
	}
	if s.size == 0 && len(s.gone) == 0 {
		return nil
	}

	req := kmsg.NewPtrFetchRequest()
	if c.self == partition.ConsumerReplica {
		extension.AskForArrivals(req)
	}
	req.Version = version
	req.ReplicaID = c.self
	if version >= replicaStateVersion {
		req.ReplicaState.ID = c.self
	}
	req.MaxWaitMillis = int32(c.limits.maxWait.Milliseconds())
	req.MinBytes = c.limits.minBytes
	req.MaxBytes = c.limits.maxBytes
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	if version < 7 {
		req.SessionID, req.SessionEpoch = 0, noSession
	}
	for _, p := range toSend {
		c.addTo(req, p.sent)
	}
	slices.SortFunc(s.gone, func(a, b fetchParams) int {
		return cmp.Or(cmp.Compare(a.tp.Topic, b.tp.Topic), cmp.Compare(a.tp.Partition, b.tp.Partition))
	})
	for _, a := range s.gone {
		// Do not list a partition as forgotten if it was just added again: when topics are
		// identified by name, the leader would drop the new partition from the session.
		if p := c.parts[a.tp]; !s.has(p) || s.byID && p.sent.id != a.id {
			addForgottenPartition(req, a)
		}
	}
	s.gone = nil
	return &fetchRequest{req: req, full: full}
}

// isBackInSameEpoch reports whether a partition was removed and added again between two requests,
// in one leader epoch. The leader sees no sign of that, and would not repeat the high watermark. But
// a log that was reopened meanwhile, as after a full disk, has gone back to its checkpoint.
func (c *core) isBackInSameEpoch(gone fetchParams) bool {
	p := c.parts[gone.tp]
	return p != nil && p.ready() && p.id == gone.id && p.leaderEpoch == gone.epoch
}

// allHaveIDs reports whether the request can name topics by id.
func (c *core) allHaveIDs() bool {
	_, without := c.topics[topicref.TopicID{}]
	return !without
}

// addTo adds a partition to the request, under the last topic entry if that is the same topic.
// Equal names are not enough: a broker that missed a deletion follows two topics with the same
// name.
func (c *core) addTo(req *kmsg.FetchRequest, a fetchParams) {
	n := len(req.Topics)
	if n == 0 || req.Topics[n-1].Topic != a.tp.Topic || req.Topics[n-1].TopicID != a.id {
		t := kmsg.NewFetchRequestTopic()
		t.Topic, t.TopicID = a.tp.Topic, a.id
		req.Topics = append(req.Topics, t)
		n++
	}
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition = a.tp.Partition
	q.CurrentLeaderEpoch = a.epoch
	q.FetchOffset = a.offset
	q.LastFetchedEpoch = a.lastEpoch
	q.LogStartOffset = a.logStart
	q.PartitionMaxBytes = c.limits.partitionMax
	req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, q)
}

func addForgottenPartition(req *kmsg.FetchRequest, a fetchParams) {
	n := len(req.ForgottenTopics)
	if n == 0 || req.ForgottenTopics[n-1].Topic != a.tp.Topic || req.ForgottenTopics[n-1].TopicID != a.id {
		t := kmsg.NewFetchRequestForgottenTopic()
		t.Topic, t.TopicID = a.tp.Topic, a.id
		req.ForgottenTopics = append(req.ForgottenTopics, t)
		n++
	}
	req.ForgottenTopics[n-1].Partitions = append(req.ForgottenTopics[n-1].Partitions, a.tp.Partition)
}
