package controller

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/removal"
)

// A broker that refuses UpdateMetadata keeps serving its old metadata. If all brokers do, they still
// agree with each other, so only the controller can tell. This file records the refusals for the
// health check and the metrics, and sends the whole state to a broker that accepts requests again. A
// refusal ends when the broker has accepted that state, with its registration, and with the term.

// refusalRetry is the interval at which a broker that has refused a request is tried again.
const refusalRetry = 5 * time.Second

// MetadataRefusal describes a broker that has refused an UpdateMetadata request, and has not accepted
// the whole metadata since.
type MetadataRefusal struct {
	BrokerID  int32
	ErrorCode int16
	// Since is the time of the first refusal. The time of the last accepted request
	// would not do: in a quiet cluster it is hours old, and one refusal in a failover would seem to last.
	Since time.Time
}

func (c *Core) handleMetadataResponse(b *broker, req *kmsg.UpdateMetadataRequest, resp *kmsg.UpdateMetadataResponse) error {
	if resp.ErrorCode != 0 {
		c.logf(LogError, "Broker %d rejected an UpdateMetadata request: %v", b.id, kerr.ErrorForCode(resp.ErrorCode))
		if b.refusal == nil {
			b.refusal = &MetadataRefusal{BrokerID: b.id, Since: c.now}
		}
		b.refusal.ErrorCode = resp.ErrorCode
		c.noteRefusedRequest(b)
		return nil
	}
	if removal.InRequest(req).Whole {
		b.refusal = nil
	}
	c.learnRemovedTopics(b, req, resp)
	if b.missedRequests && !b.justResent {
		c.resendState(b)
	}
	return c.deletionAcknowledged(b.id, req)
}

// noteRefusedRequest is called when a broker has refused a whole LeaderAndIsr or UpdateMetadata request.
func (c *Core) noteRefusedRequest(b *broker) {
	if !b.missedRequests {
		b.missedRequests = true
		c.emit(SetTimer{ID: timerRefusals, After: refusalRetry})
	}
}

// probeRefusingBrokers sends UpdateMetadata without partitions to the brokers that have missed requests.
// In a quiet cluster nothing else would show that they accept requests again.
func (c *Core) probeRefusingBrokers() {
	var refusing []int32
	for _, id := range c.cluster.registered() {
		b := c.cluster.brokers[id]
		b.justResent = false
		if b.missedRequests {
			refusing = append(refusing, id)
		}
	}
	if len(refusing) == 0 {
		return
	}
	c.outbox.updateMetadata(lists.Filter(refusing, func(id int32) bool { return c.cluster.brokers[id].pendingResponses == 0 }))
	c.outbox.flush(c)
	c.emit(SetTimer{ID: timerRefusals, After: refusalRetry})
}

// resendState sends a broker the whole metadata, and LeaderAndIsr for its replicas. A deletion
// retries its own StopReplica requests, and the metadata stops the replicas that were reassigned.
func (c *Core) resendState(b *broker) {
	c.logf(LogInfo, "Broker %d accepts controller requests again; sending it the whole state", b.id)
	b.missedRequests = false
	b.justResent = true
	to := []int32{b.id}
	c.outbox.wholeMetadata(c, to)
	c.outbox.flush(c)
	for _, r := range c.cluster.replicasOn(to) {
		p := c.cluster.partition(r.TopicPartition)
		runs := p.replicas[b.id] == onlineReplica || p.replicas[b.id] == newReplica // an added replica stays New until its reassignment completes
		if runs && p.leadership != nil && !c.cluster.beingDeleted(r.Topic) {
			c.outbox.leaderAndISR(c, to, r.TopicPartition, false)
		}
	}
	c.outbox.flush(c)
}

// MetadataRefusals returns the brokers that refuse UpdateMetadata, by id. There are none while this
// broker is not the controller.
func (c *Core) MetadataRefusals() (refusals []MetadataRefusal) {
	if c.cluster == nil {
		return nil
	}
	for _, id := range c.cluster.registered() {
		if r := c.cluster.brokers[id].refusal; r != nil {
			refusals = append(refusals, *r)
		}
	}
	return refusals
}

// addMetadataRefusals adds the refusals to a response, if the request asks for them. The broker has
// checked the request's ACL.
func (c *Core) addMetadataRefusals(req *kmsg.ListPartitionReassignmentsRequest, resp *kmsg.ListPartitionReassignmentsResponse) {
	query, _ := extension.ListPartitionReassignments.Receive(req, func(extension.ACL) bool { return true })
	if !extension.MetadataRefusalsSubject.In(query) {
		return
	}
	brokers := []extension.MetadataRefusal{}
	for _, r := range c.MetadataRefusals() {
		brokers = append(brokers, extension.MetadataRefusal{Broker: r.BrokerID, Code: r.ErrorCode, ForMs: c.now.Sub(r.Since).Milliseconds()})
	}
	extension.MetadataRefusalsSubject.Respond(resp, &extension.MetadataRefusals{Brokers: brokers})
}
