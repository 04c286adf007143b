package api

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
)

// Metadata, key 3, versions 0 to 12. Changes by version:
//
//	1  racks, controller id, internal flag; a null list means all topics and an empty list none
//	   (in version 0, an empty list means all topics)
//	2  cluster id
//	4  the client may forbid automatic creation
//	5  offline replicas
//	6  LISTENER_NOT_FOUND if the leader lacks the request's listener (before:
//	   LEADER_NOT_AVAILABLE)
//	7  leader epochs
//	8  authorized operations of cluster and topics
//	9  flexible encoding
//	10 topic ids in the response; ids in the request are supported only from version 12 on
//	11 no authorized operations of the cluster any more (DescribeCluster has them)
//	12 topics by id
//
// The response has the brokers' addresses on the listener that received the request. Brokers
// without that listener are omitted.
func (d *Dispatcher) metadata(c *call, req *kmsg.MetadataRequest) {
	if req.Version < 12 && !onlyNames(req.Topics) || !allHaveNameOrID(req.Topics) {
		c.respond(metadataError(req, kerr.InvalidRequest.Code))
		return
	}
	// Even with outdated metadata, a request for only the broker list is served: it tells the
	// client which other brokers to try.
	if !asksOnlyForBrokers(req) && d.cfg.RefusesMetadata() && !d.stillLeads(req.Topics) {
		c.Close(errOutdated)
		return
	}
	if !c.awaitMemory(expectedMetadataMemory(req, d.deps.Metadata.Load())) {
		return
	}
	needed, limit := d.hasClusterState, maxListingWait
	if len(req.Topics) > 0 {
		limit = math.MaxInt64
	}
	if asksOnlyForBrokers(req) {
		needed = hasBrokers
	}
	d.awaitFirstMetadata(c, limit, needed, func(s *metadata.Snapshot) {
		if len(req.Topics) > 0 && d.expectsTopics(s) {
			c.Close(errOutdated)
			return
		}
		if asksOnlyForBrokers(req) {
			d.respondMetadata(c, req, s)
			return
		}
		d.awaitFirstTopics(s, func(s *metadata.Snapshot) { d.respondMetadata(c, req, s) })
	})
}

// awaitFirstTopics delays a request between a new controller's first two updates. The first has only
// the brokers, which would pass for a cluster without topics. An admin client sends its request as
// soon as it knows the brokers, and does not retry an unknown topic.
func (d *Dispatcher) awaitFirstTopics(current *metadata.Snapshot, handle func(*metadata.Snapshot)) {
	if !hasBrokers(current) || !d.expectsTopics(current) {
		handle(current)
		return
	}
	d.waits.await(time.Until(d.topicsDeadline()), d.hasClusterState, handle)
}

// expectsTopics reports whether a broker with logs cannot tell yet that a topic is unknown. A dead
// controller's session can outlast StartupWait. Once the brokers are known the topics follow at once,
// unless the cluster has none.
func (d *Dispatcher) expectsTopics(s *metadata.Snapshot) bool {
	return d.cfg.HasLogs && !d.hasClusterState(s) && (!hasBrokers(s) || time.Now().Before(d.topicsDeadline()))
}

// maxListingWait limits the wait of a request that names no topic. It is below the timeouts of the
// tools, so that they can tell a broker without metadata from one that does not respond.
const maxListingWait = 3 * time.Second

// awaitFirstMetadata delays a response while the broker has just started and lacks what it needs.
// librdkafka fails its queued records if their topic is unknown, and hangs after a response without
// brokers. Another broker's probe does not wait, or this broker would seem silent.
func (d *Dispatcher) awaitFirstMetadata(c *call, limit time.Duration, needed func(*metadata.Snapshot) bool, respond func(*metadata.Snapshot)) {
	snapshot := d.deps.Metadata.Load()
	if needed(snapshot) || d.claimedBroker(c) >= 0 || time.Now().After(d.startupDeadline()) {
		respond(snapshot)
		return
	}
	d.waits.await(min(limit, time.Until(d.startupDeadline())), needed, respond)
}

func hasBrokers(s *metadata.Snapshot) bool { return len(s.Brokers) > 0 }

// hasClusterState reports whether the controller has sent the brokers and the topics. A new
// controller sends the brokers first.
func (d *Dispatcher) hasClusterState(s *metadata.Snapshot) bool {
	return hasBrokers(s) && (s.TopicCount() > 0 || s.Removals() > 0 || !d.cfg.HasLogs)
}

func (d *Dispatcher) respondMetadata(c *call, req *kmsg.MetadataRequest, snapshot *metadata.Snapshot) {
	q := metadataQuery{d: d, call: c, req: req, snapshot: snapshot, listener: c.Conn.Listener, withLimits: elr.Asked(&req.UnknownTags)}
	missing := q.collect()
	if len(missing) == 0 {
		c.respond(d.metadataResponse(&q))
		return
	}
	create := d.cfg.AutoCreateTopics && (req.AllowAutoTopicCreation || req.Version < 4)
	if create {
		missing = q.creatable(missing)
	}
	if !create || len(missing) == 0 {
		for _, name := range missing {
			q.fail(name, unknownTopic(name))
		}
		c.respond(d.metadataResponse(&q))
		return
	}
	d.auditAutoCreation(c, missing)
	d.runOnWorker(c, func(ctx context.Context) {
		for _, t := range d.autoCreate(ctx, c, missing) {
			d.logUnexpected("Auto-creating topic "+t.name, t.err)
			q.fail(t.name, t.err)
		}
		c.respond(d.metadataResponse(&q))
	})
}

func asksOnlyForBrokers(req *kmsg.MetadataRequest) bool {
	return req.Version > 0 && req.Topics != nil && len(req.Topics) == 0
}

// stillLeads reports whether this broker leads partitions of each topic, and has given up none. Such
// a client is served here, and another broker may tell it that those partitions are offline.
func (d *Dispatcher) stillLeads(topics []kmsg.MetadataRequestTopic) bool {
	snapshot := d.deps.Metadata.Load()
	for _, asked := range topics {
		topic, leads := snapshot.TopicByID(asked.TopicID), false
		if asked.TopicID == ([16]byte{}) {
			topic = snapshot.Topic(*asked.Topic)
		}
		if topic == nil {
			return false
		}
		for _, p := range topic.Partitions {
			if p.Leader != d.cfg.BrokerID {
				continue
			}
			if replica := d.deps.Replicas.Partition(topic.Name, p.ID); replica == nil || !replica.Leading() {
				return false
			}
			leads = true
		}
		if !leads {
			return false
		}
	}
	return len(topics) > 0
}

// onlyNames reports whether every topic is asked for by its name alone.
func onlyNames(topics []kmsg.MetadataRequestTopic) bool {
	for i := range topics {
		if topics[i].Topic == nil || topics[i].TopicID != ([16]byte{}) {
			return false
		}
	}
	return true
}

// allHaveNameOrID reports whether every topic has a name or an id. Otherwise Kafka throws an
// exception and responds with UNKNOWN_SERVER_ERROR.
func allHaveNameOrID(topics []kmsg.MetadataRequestTopic) bool {
	for i := range topics {
		if topics[i].Topic == nil && topics[i].TopicID == ([16]byte{}) {
			return false
		}
	}
	return true
}

// metadataError puts an error on every topic of a request that is refused.
func metadataError(req *kmsg.MetadataRequest, code int16) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	resp.ControllerID = metadata.NoController
	for i := range req.Topics {
		t := kmsg.NewMetadataResponseTopic()
		t.ErrorCode, t.TopicID = code, req.Topics[i].TopicID
		t.Topic = new(stringOrEmpty(req.Topics[i].Topic))
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// unknownTopic returns the error for a topic that does not exist: invalid name, or unknown topic.
func unknownTopic(name string) error {
	if !validTopicName(name) {
		return kerr.InvalidTopicException
	}
	return kerr.UnknownTopicOrPartition
}

// metadataQuery gathers the topics of one response.
type metadataQuery struct {
	d        *Dispatcher
	call     *call
	req      *kmsg.MetadataRequest
	snapshot *metadata.Snapshot
	listener string
	topics   []kmsg.MetadataResponseTopic

	withLimits bool // a tool asks for the eligible leader replicas
}

// collect adds the existing topics to the response and returns the names of the missing ones. As in
// Kafka, if any topic has an id, those without one are ignored. A topic that the client may not
// describe appears only if it was requested explicitly, and only with an error.
func (q *metadataQuery) collect() (missing []string) {
	if q.req.Topics == nil || q.req.Version == 0 && len(q.req.Topics) == 0 {
		q.topics = make([]kmsg.MetadataResponseTopic, 0, q.snapshot.TopicCount())
		for t := range q.snapshot.Topics() {
			if q.d.mayQuietly(q.call, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, t.Name) {
				q.add(t)
			}
		}
		return nil
	}
	if q.addTopicsByID() {
		return nil
	}
	seen := make(map[string]struct{}, len(q.req.Topics))
	for i := range q.req.Topics {
		name := stringOrEmpty(q.req.Topics[i].Topic)
		if _, twice := seen[name]; twice {
			continue
		}
		seen[name] = struct{}{}
		if !q.d.mayTopic(q.call, kmsg.ACLOperationDescribe, name) {
			q.addUnauthorized(&name, topicref.TopicID{}, false)
			continue
		}
		if t := q.snapshot.Topic(name); t != nil {
			q.add(t)
		} else {
			missing = append(missing, name)
		}
	}
	return missing
}

// addTopicsByID adds the topics that the request names by id to the response, unknown ids first. It
// returns false if the request has no topic id.
func (q *metadataQuery) addTopicsByID() bool {
	ids := make(map[topicref.TopicID]struct{})
	var known []*metadata.Topic
	for i := range q.req.Topics {
		id := topicref.TopicID(q.req.Topics[i].TopicID)
		if _, twice := ids[id]; twice || id == (topicref.TopicID{}) {
			continue
		}
		ids[id] = struct{}{}
		if t := q.snapshot.TopicByID(id); t != nil {
			known = append(known, t)
			continue
		}
		unknown := kmsg.NewMetadataResponseTopic()
		unknown.ErrorCode, unknown.TopicID = kerr.UnknownTopicID.Code, id
		q.topics = append(q.topics, unknown)
	}
	for _, t := range known {
		if q.d.mayTopic(q.call, kmsg.ACLOperationDescribe, t.Name) {
			q.add(t)
		} else {
			q.addUnauthorized(nil, t.ID, false)
		}
	}
	return len(ids) > 0
}

// creatable returns the missing topics that the client may auto-create. The others get
// TOPIC_AUTHORIZATION_FAILED.
func (q *metadataQuery) creatable(missing []string) []string {
	if q.d.mayClusterQuietly(q.call, kmsg.ACLOperationCreate) {
		return missing
	}
	var names []string
	for _, name := range missing {
		if q.d.mayTopic(q.call, kmsg.ACLOperationCreate, name) {
			names = append(names, name)
		} else {
			q.addUnauthorized(&name, topicref.TopicID{}, topicref.OfCoordinator(name))
		}
	}
	return names
}

// addUnauthorized adds a topic with TOPIC_AUTHORIZATION_FAILED and no details.
func (q *metadataQuery) addUnauthorized(name *string, id topicref.TopicID, internal bool) {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode = kerr.TopicAuthorizationFailed.Code
	t.Topic, t.TopicID, t.IsInternal = name, id, internal
	q.topics = append(q.topics, t)
}

// setAuthorizedOperations sets a topic's authorized operations, if the request asks for them.
func (q *metadataQuery) setAuthorizedOperations(t *kmsg.MetadataResponseTopic) {
	if q.req.Version >= 8 && q.req.IncludeTopicAuthorizedOperations {
		t.AuthorizedOperations = q.d.authorizedOperations(q.call, kmsg.ACLResourceTypeTopic, *t.Topic)
	}
}

func (q *metadataQuery) fail(name string, err error) {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic = new(name)
	code, message := errorCodeAndMessage(err)
	q.call.countMissingTopic(name, code, stringOrEmpty(message))
	t.ErrorCode = code
	t.IsInternal = topicref.OfCoordinator(name)
	q.setAuthorizedOperations(&t)
	q.topics = append(q.topics, t)
}

func (q *metadataQuery) add(from *metadata.Topic) {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic, t.TopicID, t.IsInternal = &from.Name, from.ID, topicref.OfCoordinator(from.Name)
	q.setAuthorizedOperations(&t)
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(from.Partitions))
	for i, p := range from.Partitions {
		q.partition(&t.Partitions[i], p)
	}
	q.topics = append(q.topics, t)
}

// partition fills in one partition of the response. It shares the snapshot's slices, since a
// snapshot never changes.
func (q *metadataQuery) partition(to *kmsg.MetadataResponseTopicPartition, from *metadata.Partition) {
	to.Default()
	to.Partition, to.Leader, to.LeaderEpoch = from.ID, from.Leader, from.LeaderEpoch
	to.Replicas, to.ISR, to.OfflineReplicas = from.Replicas, from.ISR, from.OfflineReplicas
	if from.Limit != nil && q.withLimits {
		to.UnknownTags = from.Limit.Tags()
	}
	if q.req.Version == 0 { // version 0 has no field for offline replicas
		to.Replicas, to.ISR = q.reachable(from.Replicas), q.reachable(from.ISR)
	}
	leader := q.snapshot.Brokers[from.Leader]
	switch {
	case leader == nil:
		to.ErrorCode, to.Leader = kerr.LeaderNotAvailable.Code, metadata.NoLeader
	case !hasListener(leader, q.listener):
		to.ErrorCode, to.Leader = kerr.LeaderNotAvailable.Code, metadata.NoLeader
		if q.req.Version >= 6 {
			to.ErrorCode = kerr.ListenerNotFound.Code
		}
	case len(to.Replicas) < len(from.Replicas) || len(to.ISR) < len(from.ISR):
		to.ErrorCode = kerr.ReplicaNotAvailable.Code
	}
}

func (q *metadataQuery) reachable(ids []int32) []int32 {
	var alive []int32
	for _, id := range ids {
		if b := q.snapshot.Brokers[id]; b != nil && hasListener(b, q.listener) {
			alive = append(alive, id)
		}
	}
	return alive
}

func hasListener(b *metadata.Broker, listener string) bool {
	_, found := b.Endpoint(listener)
	return found
}

func (d *Dispatcher) metadataResponse(q *metadataQuery) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	resp.ClusterID = &d.cfg.ClusterID
	resp.ControllerID = q.snapshot.ControllerID
	resp.Topics = q.topics
	if q.req.Version >= 8 && q.req.Version <= 10 && q.req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = d.clusterOperations(q.call)
	}
	for _, id := range q.snapshot.BrokerIDs() {
		b := q.snapshot.Brokers[id]
		if e, found := b.Endpoint(q.listener); found {
			to := kmsg.NewMetadataResponseBroker()
			to.NodeID, to.Host, to.Port, to.Rack = id, e.Host, e.Port, b.Rack
			resp.Brokers = append(resp.Brokers, to)
		}
	}
	return resp
}
