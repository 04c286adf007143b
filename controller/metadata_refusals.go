package controller

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
)

// A broker that refuses UpdateMetadata keeps serving its old metadata. If all brokers do, they still
// agree with each other, so only the controller can tell. This file records the refusals for the
// health check and the metrics. They end with the broker's registration, and with the term.

// MetadataRefusal describes a broker that has refused the latest UpdateMetadata request to which it
// has responded.
type MetadataRefusal struct {
	BrokerID  int32
	ErrorCode int16
	// Since is the time of the first refusal after the last accepted request. The time of that request
	// would not do: in a quiet cluster it is hours old, and one refusal in a failover would seem to last.
	Since time.Time
}

func (b *broker) noteMetadataResponse(code int16, now time.Time) {
	switch {
	case code == 0:
		b.refusal = nil
	case b.refusal == nil:
		b.refusal = &MetadataRefusal{BrokerID: b.id, ErrorCode: code, Since: now}
	default:
		b.refusal.ErrorCode = code
	}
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
