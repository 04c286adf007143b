package api

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
	"barnabas/zkstate/admin"
)

// FindCoordinator, key 10, versions 0 to 6. Changes by version:
//
//	1  coordinators of transactions; error messages
//	3  flexible encoding
//	4  several keys at once (KIP-699)
//	5  the client knows TRANSACTION_ABORTABLE (KIP-890)
//	6  share groups (KIP-932)
//
// An internal topic is created by the first request that needs it. The response is
// COORDINATOR_NOT_AVAILABLE until the partition has a leader, and while there are fewer live
// brokers than the replication factor: the topic is never created with fewer replicas (BR-046).
func (d *Dispatcher) findCoordinator(c *call, req *kmsg.FindCoordinatorRequest) {
	if d.cfg.RefusesMetadata() {
		c.Close(errOutdated)
		return
	}
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if req.Version < 4 {
		found, err := d.coordinator(c, req, req.CoordinatorKey)
		resp.NodeID, resp.Host, resp.Port = found.node, found.host, found.port
		resp.ErrorCode, _ = errorCodeAndMessage(err)
		resp.ErrorMessage = new(coordinatorMessage(err))
		c.respond(resp)
		return
	}
	for _, key := range req.CoordinatorKeys {
		found, err := d.coordinator(c, req, key)
		row := kmsg.NewFindCoordinatorResponseCoordinator()
		row.Key, row.NodeID, row.Host, row.Port, row.ErrorMessage = key, found.node, found.host, found.port, new(string)
		row.ErrorCode, _ = errorCodeAndMessage(err)
		if req.CoordinatorType < groupCoordinator || req.CoordinatorType > shareCoordinator {
			// Kafka fails the whole request for an unknown key type, so each entry gets the error's
			// default message instead of an empty one.
			*row.ErrorMessage = coordinatorMessage(err)
		}
		resp.Coordinators = append(resp.Coordinators, row)
	}
	c.respond(resp)
}

// coordinatorMessage returns Kafka's message for an error, which clients print. For success it
// returns "NONE".
func coordinatorMessage(err error) string {
	switch {
	case err == nil:
		return "NONE"
	case errors.Is(err, kerr.CoordinatorNotAvailable):
		return "The coordinator is not available."
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return "Group authorization failed."
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return "Transactional Id authorization failed."
	case errors.Is(err, kerr.InvalidRequest):
		return "This most likely occurs because of a request being malformed by the client library or the message was " +
			"sent to an incompatible broker. See the broker logs for more details."
	}
	return err.Error()
}

// Kinds of coordinator.
const (
	groupCoordinator       = int8(0)
	transactionCoordinator = int8(1)
	shareCoordinator       = int8(2)
)

// coordinatorNode is the id and address of a coordinator.
type coordinatorNode struct {
	node int32
	host string
	port int32
}

var noCoordinator = coordinatorNode{node: -1, port: -1}

func (d *Dispatcher) coordinator(c *call, req *kmsg.FindCoordinatorRequest, key string) (coordinatorNode, error) {
	switch kind := req.CoordinatorType; {
	case kind == groupCoordinator && !d.mayGroup(c, kmsg.ACLOperationDescribe, key):
		return noCoordinator, kerr.GroupAuthorizationFailed
	case kind == transactionCoordinator && !d.mayTransaction(c, kmsg.ACLOperationDescribe, key):
		return noCoordinator, kerr.TransactionalIDAuthorizationFailed
	case kind == shareCoordinator && req.Version >= 6 && !d.mayCluster(c, kmsg.ACLOperationClusterAction):
		return noCoordinator, kerr.ClusterAuthorizationFailed
	case kind == groupCoordinator:
		return d.leaderOf(c, offsetsTopic, d.deps.Groups.PartitionFor(key))
	case kind == transactionCoordinator:
		return d.leaderOf(c, transactionsTopic, d.deps.Transactions.PartitionFor(key))
	case kind == shareCoordinator && req.Version >= 6 && d.deps.Sharing != nil:
		return d.leaderOf(c, sharestate.Topic, d.deps.Sharing.Store().PartitionFor(key))
	case kind == shareCoordinator && req.Version >= 6:
		return noCoordinator, kerr.CoordinatorNotAvailable
	}
	return noCoordinator, kerr.InvalidRequest
}

// leaderOf returns the leader of a partition of an internal topic. It starts creating the topic if
// that does not exist.
func (d *Dispatcher) leaderOf(c *call, topic string, partition int32) (coordinatorNode, error) {
	snapshot := d.deps.Metadata.Load()
	if snapshot.Topic(topic) == nil {
		d.createInternal(c, topic)
		return noCoordinator, kerr.CoordinatorNotAvailable
	}
	p := snapshot.Partition(topic, partition)
	if p == nil || p.Leader == metadata.NoLeader || snapshot.Brokers[p.Leader] == nil {
		d.logNoCoordinator(topic, fmt.Sprintf("partition %s-%d has no leader", topic, partition))
		return noCoordinator, kerr.CoordinatorNotAvailable
	}
	e, found := snapshot.Brokers[p.Leader].Endpoint(c.Conn.Listener)
	if !found {
		why := fmt.Sprintf("broker %d leads a partition of %s, and its advertised.listeners lack the listener %s", p.Leader, topic, c.Conn.Listener)
		d.logNoCoordinator(why, why)
		return noCoordinator, kerr.CoordinatorNotAvailable
	}
	return coordinatorNode{p.Leader, e.Host, e.Port}, nil
}

// logNoCoordinator logs why FindCoordinator fails, once for each cause.
func (d *Dispatcher) logNoCoordinator(cause, why string) {
	if d.loggedCauses.IsNew(time.Now(), cause) {
		d.log.Infof("FindCoordinator failed with COORDINATOR_NOT_AVAILABLE: %s", why)
	}
}

// CreateShareStateTopic starts creating __share_group_state, which no client asks for.
func (d *Dispatcher) CreateShareStateTopic() { d.createInternal(&call{}, sharestate.Topic) }

// createInternal creates an internal topic in the background, with one attempt at a time.
func (d *Dispatcher) createInternal(c *call, topic string) {
	if !d.creating.begin(topic) {
		return
	}
	specs := []admin.TopicSpec{d.autoSpec(topic)}
	specs[0].Permit = c.lenientMutations().permit
	create := func(ctx context.Context) {
		defer d.creating.end(specs)
		for _, r := range d.deps.Admin.CreateTopics(ctx, specs, false) {
			if r.Err != nil && !errors.Is(r.Err, kerr.TopicAlreadyExists) {
				d.createFailureLog.logFailure(d, topic, r.Err)
			}
		}
	}
	if !d.workers.submit(create) {
		d.creating.end(specs)
	}
}

// createFailureLogInterval limits how often a failure to create an internal topic is logged: each
// client retries ten times a second.
const createFailureLogInterval = time.Minute

// createFailureLog rate-limits the log messages about failures to create an internal topic.
type createFailureLog struct {
	mu   sync.Mutex
	last map[string]time.Time
}

func (h *createFailureLog) lastOf(topic string) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last[topic]
}

func (h *createFailureLog) logFailure(d *Dispatcher, topic string, err error) {
	h.mu.Lock()
	now := time.Now()
	quiet := now.Sub(h.last[topic]) < createFailureLogInterval
	if !quiet {
		if h.last == nil {
			h.last = make(map[string]time.Time)
		}
		h.last[topic] = now
	}
	h.mu.Unlock()
	if quiet {
		return
	}
	internal := topicref.Lookup(topic)
	waiting := internal.User + "s"
	alive := len(d.deps.Metadata.Load().Brokers)
	if errors.Is(err, kerr.InvalidReplicationFactor) {
		d.log.Warnf("%s needs %s and %s, so it cannot be created and %s have to wait: start more brokers, or set %s=%d",
			topic, phrase.Count(d.autoSpec(topic).ReplicationFactor, "broker"), phrase.CountAs(alive, "is alive", "are alive"), waiting, internal.FactorConfig, max(alive, 1))
		return
	}
	d.log.WithError(err).Warnf("%s cannot be created; %s have to wait", topic, waiting)
}
