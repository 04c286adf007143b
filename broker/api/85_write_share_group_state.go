package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/sharestate"
)

// WriteShareGroupState, key 85, versions 0 and 1, between brokers. It carries all operations on
// delivery state in a tagged field, for any number of groups: see internal/protocol/sharestate/FORMAT.md.
// No Kafka broker in ZooKeeper mode sends Kafka's own form of the keys 83 to 87.
func (d *Dispatcher) writeShareGroupState(c *call, req *kmsg.WriteShareGroupStateRequest) {
	resp := kmsg.NewPtrWriteShareGroupStateResponse()
	refused := kerr.ClusterAuthorizationFailed
	if d.mayCluster(c, kmsg.ACLOperationClusterAction) {
		refused = kerr.InvalidRequest
		if ops, err := sharestate.Operations(&req.UnknownTags); err == nil {
			d.deps.Sharing.Store().Serve(ops, func(results []sharestate.Result) {
				sharestate.PutResults(&resp.UnknownTags, results)
				c.respond(resp)
			})
			return
		}
	}
	for _, t := range req.Topics {
		row := kmsg.WriteShareGroupStateResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			row.Partitions = append(row.Partitions, kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: refused.Code})
		}
		resp.Topics = append(resp.Topics, row)
	}
	c.respond(resp)
}
