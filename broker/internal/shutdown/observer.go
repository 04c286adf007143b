package shutdown

import (
	"context"
	"slices"
	"sync/atomic"

	"barnabas/broker/internal/wait"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/zkstate"
)

// Observer collects the Observations of one broker.
type Observer struct {
	followerFetches, zooKeeperResponses atomic.Int64
}

// Observe returns the current observation.
func (o *Observer) Observe(cluster *metadata.Snapshot, brokerID int32) Observation {
	now := Observation{ControllerID: cluster.ControllerID, FollowerFetches: o.followerFetches.Load(), ZooKeeperResponses: o.zooKeeperResponses.Load()}
	for topic := range cluster.Topics() {
		for _, p := range topic.Partitions {
			if p != nil && slices.Contains(p.ISR, brokerID) {
				now.ISRs++
			}
		}
	}
	return now
}

// ProbeZooKeeper reads a znode again and again until ctx ends. The session itself takes most of its
// timeout to notice a server that has vanished.
func (o *Observer) ProbeZooKeeper(ctx context.Context, zk *zkstate.Client) {
	for wait.For(ctx, checkInterval) {
		if _, err := zk.One(ctx, zkstate.Exists(zkstate.BrokerIDsPath)); err == nil {
			o.zooKeeperResponses.Add(1)
		}
	}
}

// ObservedReplicas is a replica manager that counts its followers' fetches for an Observer.
type ObservedReplicas struct {
	*partition.Manager
	Observer *Observer
}

// Fetch implements api.Replicas.
func (r ObservedReplicas) Fetch(req *partition.FetchRequest, done func([]partition.FetchResult)) {
	if req.ReplicaID >= 0 {
		r.Observer.followerFetches.Add(1)
	}
	r.Manager.Fetch(req, done)
}
