package shutdown

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/peer"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
)

const (
	peerProbeInterval = 500 * time.Millisecond // most controlled shutdowns are over before the first probe
	peerProbeVersion  = 2                      // the first DescribeLogDirs with tagged fields
)

// Observer collects the Observations of one broker.
type Observer struct {
	followerFetches, zooKeeperResponses, runningPeerResponses atomic.Int64
}

// Observe returns the current observation.
func (o *Observer) Observe(cluster *metadata.Snapshot, brokerID int32) Observation {
	now := Observation{
		ControllerID:         cluster.ControllerID,
		FollowerFetches:      o.followerFetches.Load(),
		ZooKeeperResponses:   o.zooKeeperResponses.Load(),
		RunningPeerResponses: o.runningPeerResponses.Load(),
	}
	for range isrsWith(cluster, brokerID) {
		now.ISRs++
	}
	return now
}

// isrsWith yields the ISRs that a broker is in.
func isrsWith(cluster *metadata.Snapshot, brokerID int32) iter.Seq[[]int32] {
	return func(yield func([]int32) bool) {
		for topic := range cluster.Topics() {
			for _, p := range topic.Partitions {
				if p != nil && slices.Contains(p.ISR, brokerID) && !yield(p.ISR) {
					return
				}
			}
		}
	}
}

// ProbePeers asks the brokers that share an ISR with this one whether they keep running, again and
// again until ctx ends. Each has its own loop, so that a silent one does not hide the others.
func (o *Observer) ProbePeers(ctx context.Context, cluster *metadata.Cache, brokerID int32, peers *peer.Pool) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for _, id := range cluster.Load().BrokerIDs() {
		if id == brokerID {
			continue
		}
		probes.Go(func() {
			for wait.For(ctx, peerProbeInterval) {
				if shareISR(cluster.Load(), brokerID, id) && keepsRunning(ctx, peers, id) {
					o.runningPeerResponses.Add(1)
				}
			}
		})
	}
}

func shareISR(cluster *metadata.Snapshot, a, b int32) bool {
	for isr := range isrsWith(cluster, a) {
		if slices.Contains(isr, b) {
			return true
		}
	}
	return false
}

// keepsRunning reports whether a broker responds, and is not shutting down. Kafka does not say so,
// and counts as running until it closes its listeners.
func keepsRunning(ctx context.Context, peers *peer.Pool, id int32) bool {
	broker := extension.RequestorFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return peers.Request(ctx, id, req, peerProbeVersion)
	})
	view, _, err := extension.LivenessSubject.Call(ctx, broker, extension.LogDirsQuery{Liveness: true})
	return err == nil && (view == nil || !view.ShuttingDown)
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
