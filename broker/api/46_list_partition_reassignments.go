package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
)

// ListPartitionReassignments, key 46, version 0 (KIP-455), to the controller. With a tagged field,
// it lists the topics that are marked for deletion instead, or the brokers that refuse UpdateMetadata.
func (d *Dispatcher) listPartitionReassignments(c *call, req *kmsg.ListPartitionReassignmentsRequest) {
	if !d.mayCluster(c, kmsg.ACLOperationDescribe) {
		resp := kmsg.NewPtrListPartitionReassignmentsResponse()
		resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(c.clusterRefusal())
		c.respond(resp)
		return
	}
	query, _ := extension.ListPartitionReassignments.Receive(req, d.extensionAuthorizer(c)) // an invalid field is ignored
	req.UnknownTags = kmsg.Tags{}                                                           // the controller reads the request after its frame is freed
	if extension.DeletionsSubject.In(query) || extension.MetadataRefusalsSubject.In(query) {
		req = query.Request()
	}
	d.deps.Controller.Do(req, func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.ListPartitionReassignmentsResponse); ok {
			r.ErrorMessage = emptyMessageOnSuccess(r.ErrorCode, r.ErrorMessage)
		}
		c.respond(resp)
	})
}
