package api

import "github.com/twmb/franz-go/pkg/kmsg"

// AlterPartitionReassignments, key 45, versions 0 and 1 (KIP-455), to the controller. Changes by
// version:
//
//	1  a change of the replication factor can be disallowed (KIP-860)
func (d *Dispatcher) alterPartitionReassignments(c *call, req *kmsg.AlterPartitionAssignmentsRequest) {
	if !d.mayCluster(c, kmsg.ACLOperationAlter) {
		resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(c.clusterRefusal())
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
		c.respond(resp)
		return
	}
	d.deps.Controller.Do(req, func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.AlterPartitionAssignmentsResponse); ok {
			r.ErrorMessage = emptyMessageOnSuccess(r.ErrorCode, r.ErrorMessage)
		}
		c.respond(resp)
	})
}
