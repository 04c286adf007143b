package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/elr"
)

// AlterPartition, key 56, versions 0 to 3, from a leader to the controller (KIP-497). Changes by
// version:
//
//	1  leader recovery state (KIP-704)
//	2  topic ids (KIP-841)
//	3  broker epochs of the ISR members (KIP-903)
func (d *Dispatcher) alterPartition(c *call, req *kmsg.AlterPartitionRequest) {
	if !d.mayCluster(c, kmsg.ACLOperationClusterAction) {
		resp := kmsg.NewPtrAlterPartitionResponse()
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		c.respond(resp)
		return
	}
	for _, t := range req.Topics {
		for i := range t.Partitions { // tagged fields alias the frame, which is freed before the controller reads them
			t.Partitions[i].UnknownTags = elr.InTags(&t.Partitions[i].UnknownTags).Tags()
		}
	}
	d.toController(c, req)
}
