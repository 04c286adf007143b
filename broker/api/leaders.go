package api

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/internal/protocol/wire"
)

// errOutdated closes a connection, because no error code makes every client try another broker.
var errOutdated = fmt.Errorf("this broker's metadata may be outdated: %w", wire.ErrTryAnotherBroker)

// notLeaderIfExists turns UNKNOWN_TOPIC_OR_PARTITION into NOT_LEADER_OR_FOLLOWER if the partition
// exists on other brokers. The replica manager knows only the local replicas.
func notLeaderIfExists(s *metadata.Snapshot, topic string, id int32, err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) && s.Partition(topic, id) != nil {
		return kerr.NotLeaderForPartition
	}
	return err
}

// currentLeader compares the leader and epoch that the local replica knows (epoch -1 if none) with
// those in the metadata, and returns the newer pair. LeaderAndIsr and UpdateMetadata arrive
// separately, and a client must not be sent back to the previous leader.
func currentLeader(s *metadata.Snapshot, topic string, id, leader, epoch int32) (int32, int32) {
	if p := s.Partition(topic, id); p != nil && p.LeaderEpoch > epoch {
		return p.Leader, p.LeaderEpoch
	}
	if epoch >= 0 {
		return leader, epoch
	}
	return partition.None, partition.None
}

// brokerEndpoint returns a broker's endpoint on a listener. The broker is nil if there is none.
func brokerEndpoint(s *metadata.Snapshot, id int32, listener string) (metadata.Endpoint, *metadata.Broker) {
	b := s.Brokers[id]
	if b == nil {
		return metadata.Endpoint{}, nil
	}
	e, found := b.Endpoint(listener)
	if !found {
		return e, nil
	}
	return e, b
}
