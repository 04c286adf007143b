package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/protocol/extension"
)

// This file counts the state that each client creates, so that a leak can be traced to its client.

// countNewProducers counts the producers that have written their first batch to a partition. They are
// counted here and not in InitProducerId, which any broker serves and which stores nothing.
func (op *produceCall) countNewProducers(results []partition.ProduceResult) {
	for _, i := range op.firstBatches {
		if results[i].BaseOffset >= 0 {
			op.client.Created(op.Received, extension.ProducerIDs, "")
		}
	}
}

// countNewSession counts the fetch session that a consumer's fetch has opened, if it has.
func (op *fetchCall) countNewSession(id int32) {
	if op.fetchCtx.create && id != noSession && !op.follower {
		op.client.Created(op.Received, extension.Sessions, "")
	}
}

// groupCounter returns the function that the coordinator calls if the request creates its group or
// a member.
func (c *call) groupCounter(group string) func(extension.StateKind) {
	return func(kind extension.StateKind) { c.client.Created(c.Received, kind, group) }
}

// hideCreatedNames removes the names of groups and transactional ids that the asking principal may not
// describe.
func (d *Dispatcher) hideCreatedNames(c *call, state *extension.ClientState) {
	if state == nil {
		return
	}
	resources := map[extension.StateKind]kmsg.ACLResourceType{
		extension.Groups: kmsg.ACLResourceTypeGroup, extension.Members: kmsg.ACLResourceTypeGroup,
		extension.TransactionalIDs: kmsg.ACLResourceTypeTransactionalId,
	}
	for _, a := range state.Kinds {
		resource, named := resources[a.Kind]
		if named && a.Creator != nil && !d.mayQuietly(c, kmsg.ACLOperationDescribe, resource, a.Creator.Example) {
			a.Creator.Prefix, a.Creator.Example = "", ""
		}
	}
}
