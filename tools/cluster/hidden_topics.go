package cluster

import (
	"context"
	"maps"
	"slices"
)

// MayHideTopics reports whether ACLs may keep topics out of listed, a result of AllTopics. That is also
// the case for a user without Describe on the cluster, who cannot find out.
func (c *Cluster) MayHideTopics(ctx context.Context, listed []Topic) (bool, error) {
	alive, _, err := c.Brokers(ctx)
	if err != nil {
		return false, err
	}
	stored, failures := c.readStorage(ctx, alive)
	return c.hidesTopics(ctx, listed, stored.dirs, failures), nil
}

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

// mayHide returns the brokers that are not known to have only replicas of the listed topics.
func mayHide(brokers []Broker, listed []Topic, dirs map[int32][]Dir) (ids []int32) {
	visible := map[string]bool{}
	for _, t := range listed {
		visible[t.Name] = true
	}
	doubtful := func(dir Dir) bool {
		return dir.Err != nil || slices.ContainsFunc(dir.Replicas, func(r DirReplica) bool { return !visible[r.Partition.Topic] })
	}
	for _, b := range brokers {
		if len(dirs[b.ID]) == 0 || slices.ContainsFunc(dirs[b.ID], doubtful) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
