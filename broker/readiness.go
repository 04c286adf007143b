package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/refusal"
)

// Ready returns nil if the broker is registered and has the cluster's metadata from the controller.
// With inSync, it must also have been in the ISR of all its partitions at some check since it
// registered: a replica that is added or falls behind later does not take it out of service. The error
// wraps kerr.ClusterAuthorizationFailed if the ACLs keep the metadata from the broker.
func (b *Broker) Ready(inSync bool) error {
	epoch, cluster := b.epoch.Load(), b.cluster.Load()
	switch {
	case b.state.Load() == stateControlledShutdown:
		return errors.New("the broker is shutting down")
	case epoch == noBrokerEpoch:
		return errors.New("the broker is not registered in ZooKeeper")
	case cluster.Brokers[b.brokerID] == nil:
		return b.startup.whyNoMetadata(epoch)
	}
	if err := b.startup.check(cluster, b.brokerID, time.Now()); err != nil {
		return err
	}
	if !inSync || b.lastInSyncBrokerEpoch.Load() == epoch {
		return nil
	}
	deferred, err := checkInSync(cluster, b.brokerID)
	if err == nil && !deferred {
		b.lastInSyncBrokerEpoch.Store(epoch)
	}
	return err
}

// startupProgress follows the controller's first updates: a new controller sends the brokers, then
// the topics, and then elects leaders.
type startupProgress struct {
	hasLogs  bool
	deadline atomic.Pointer[time.Time]
	over     atomic.Bool
	denied   atomic.Pointer[deniedUpdate] // the latest one
}

// deniedUpdate is an UpdateMetadata request that the ACLs have denied.
type deniedUpdate struct {
	principal   string
	brokerEpoch int64
}

func (s *startupProgress) noteDenial(principal string, brokerEpoch int64) {
	s.denied.Store(&deniedUpdate{principal, brokerEpoch})
}

// whyNoMetadata returns the error of a registered broker that lacks its first update. The error wraps
// kerr.ClusterAuthorizationFailed if the broker has denied that update. A request for another broker
// epoch is not the controller's response to this registration, so its denial does not count.
func (s *startupProgress) whyNoMetadata(brokerEpoch int64) error {
	denied := s.denied.Load()
	if denied == nil || denied.brokerEpoch != brokerEpoch {
		return errors.New("the broker has no metadata from the controller yet")
	}
	return refusal.New(kerr.ClusterAuthorizationFailed,
		"the broker has denied the controller's UpdateMetadata request, because %s lacks ClusterAction on the cluster", denied.principal)
}

// check returns what a broker that has its first update still lacks. It gives up after
// metadataStartupWait, since the logs may be of deleted topics, and an election may need an operator.
func (s *startupProgress) check(cluster *metadata.Snapshot, id int32, now time.Time) error {
	s.deadline.CompareAndSwap(nil, new(now.Add(metadataStartupWait)))
	if s.over.Load() || now.After(*s.deadline.Load()) {
		return nil
	}
	if s.hasLogs && cluster.TopicCount() == 0 && cluster.Removals() == 0 {
		return errors.New("the broker has no topics from the controller yet")
	}
	for topic := range cluster.Topics() {
		for _, p := range topic.Partitions {
			if p.Leader == metadata.NoLeader && slices.Contains(p.Replicas, id) && !hasReplicaDown(cluster, p) {
				return fmt.Errorf("partition %s-%d has no leader yet", topic.Name, p.ID)
			}
		}
	}
	s.over.Store(true)
	return nil
}

func hasReplicaDown(cluster *metadata.Snapshot, p *metadata.Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id int32) bool { return cluster.Brokers[id] == nil })
}

// checkInSync returns deferred if it has passed over a partition that waits for another broker.
func checkInSync(cluster *metadata.Snapshot, id int32) (deferred bool, _ error) {
	behind, example := 0, ""
	for topic := range cluster.Topics() {
		for _, p := range topic.Partitions {
			if p == nil || p.Leader == metadata.LeaderDuringDelete || !slices.Contains(p.Replicas, id) {
				continue
			}
			// A partition without a leader may be waiting for a broker that starts only once this
			// one is ready. While all its replicas are up, a leader is about to be elected.
			if p.Leader == metadata.NoLeader && hasReplicaDown(cluster, p) {
				deferred = true
			} else if p.Leader == metadata.NoLeader || !slices.Contains(p.ISR, id) {
				behind++
				if behind == 1 {
					example = fmt.Sprintf("%s-%d", topic.Name, p.ID)
				}
			}
		}
	}
	if behind > 0 {
		return false, fmt.Errorf("broker %d is not in the ISR of %d of its partitions, or they have no leader, such as %s", id, behind, example)
	}
	return deferred, nil
}
