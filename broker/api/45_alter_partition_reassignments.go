package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterPartitionReassignments, key 45, versions 0 and 1 (KIP-455), to the controller. Changes by
// version:
//
//	1  a change of the replication factor can be disallowed (KIP-860)
func (d *Dispatcher) alterPartitionReassignments(c *call, req *kmsg.AlterPartitionAssignmentsRequest) {
	if !d.mayCluster(c, kmsg.ACLOperationAlter) {
		c.respond(refusedReassignments(req, c.clusterRefusal()))
		return
	}
	forward := func() {
		d.deps.Controller.Do(req, func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.AlterPartitionAssignmentsResponse); ok {
				r.ErrorMessage = emptyMessageOnSuccess(r.ErrorCode, r.ErrorMessage)
			}
			c.respond(resp)
		})
	}
	targets := d.mirroredTargets(req)
	if len(targets) == 0 {
		forward()
		return
	}
	d.runOnWorker(c, func(ctx context.Context) {
		if err := d.deps.Mirrors.CheckReplicas(ctx, targets); err != nil {
			c.respond(refusedReassignments(req, err))
			return
		}
		forward()
	})
}

func refusedReassignments(req *kmsg.AlterPartitionAssignmentsRequest, err error) kmsg.Response {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(err)
	for i := range req.Topics {
		t := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		t.Topic = req.Topics[i].Topic
		for _, requested := range req.Topics[i].Partitions {
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition, p.ErrorCode, p.ErrorMessage = requested.Partition, resp.ErrorCode, resp.ErrorMessage
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
