package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// AlterReplicaLogDirs, key 34, versions 0 to 2 (KIP-113). Changes by version:
//
//	2  flexible encoding
//
// It moves replicas between this broker's log directories. The response is sent when the moves have
// begun; DescribeLogDirs shows their progress. As in Kafka, a partition listed under two
// directories goes to the last one. A topic whose name is too long for Kafka's future log is still
// moved. It runs on a worker, since starting a move creates files and cancelling one waits for the
// current chunk.
//
// A request without moves may carry a command for the scrubber: see damage.go.
func (d *Dispatcher) alterReplicaLogDirs(c *call, req *kmsg.AlterReplicaLogDirsRequest) {
	if d.handleScrubberCommand(c, req) {
		return
	}
	changes := logDirChanges(req)
	if !d.mayCluster(c, kmsg.ACLOperationAlter) {
		results := make([]partition.PartitionError, len(changes))
		for i := range changes {
			results[i] = partition.PartitionError{TP: changes[i].TP, Err: kerr.ClusterAuthorizationFailed}
		}
		c.respond(alteredLogDirs(results))
		return
	}
	d.runOnWorker(c, func(context.Context) {
		results := d.deps.Replicas.AlterLogDirs(changes)
		for _, r := range results {
			d.logUnexpected("AlterReplicaLogDirs", r.Err)
		}
		c.respond(alteredLogDirs(results))
	})
}

func alteredLogDirs(results []partition.PartitionError) *kmsg.AlterReplicaLogDirsResponse {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	at := map[string]int{}
	for _, r := range results {
		i, ok := at[r.TP.Topic]
		if !ok {
			i = len(resp.Topics)
			at[r.TP.Topic] = i
			t := kmsg.NewAlterReplicaLogDirsResponseTopic()
			t.Topic = r.TP.Topic
			resp.Topics = append(resp.Topics, t)
		}
		row := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
		row.Partition = r.TP.Partition
		row.ErrorCode, _ = errorCodeAndMessage(r.Err)
		resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, row)
	}
	return resp
}

func logDirChanges(req *kmsg.AlterReplicaLogDirsRequest) []partition.LogDirChange {
	var changes []partition.LogDirChange
	at := map[topicref.TopicPartition]int{}
	for _, dir := range req.Dirs {
		for _, t := range dir.Topics {
			for _, id := range t.Partitions {
				tp := topicref.TopicPartition{Topic: t.Topic, Partition: id}
				if i, again := at[tp]; again {
					changes[i].Dir = dir.Dir
					continue
				}
				at[tp] = len(changes)
				changes = append(changes, partition.LogDirChange{TP: tp, Dir: dir.Dir})
			}
		}
	}
	return changes
}
