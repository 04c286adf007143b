package cluster

import (
	"context"
	"maps"
	"slices"
)

// hidesTopics reports whether ACLs may keep topics out of listed, which Metadata does without an
// error. dirs and failures are the results of DescribeLogDirs, which names the replicas of all topics.
func (c *Cluster) hidesTopics(ctx context.Context, listed []Topic, dirs map[int32][]Dir, failures map[int32]error) bool {
	if slices.ContainsFunc(slices.Collect(maps.Values(failures)), isDenied) {
		return true
	}
	unlisted := map[string]bool{}
	var responding int32
	for id, ofBroker := range dirs {
		responding = id
		for _, dir := range ofBroker {
			for _, r := range dir.Replicas {
				unlisted[r.Partition.Topic] = true
			}
		}
	}
	for _, t := range listed {
		delete(unlisted, t.Name)
	}
	// An unlisted topic may also be new or deleted, so ask for it by name. Brokers log each denial,
	// which is why the batches are small.
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	for names := range slices.Chunk(slices.Sorted(maps.Keys(unlisted)), 20) {
		_, failed, err := replicasVia(ctx, retryOnceRequestor{c.client.Broker(int(responding))}, names)
		if err != nil || slices.ContainsFunc(slices.Collect(maps.Values(failed)), isDenied) {
			return true
		}
	}
	return false
}
