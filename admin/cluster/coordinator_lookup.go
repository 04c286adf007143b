package cluster

import (
	"errors"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// toCoordinator sends a request for a group's coordinator, and repeats it after a failed connection
// attempt. kgo sends FindCoordinator to any broker, also to a bootstrap server that is down, and does
// not retry it. Each attempt turns to another broker.
func toCoordinator[T any](c *Cluster, request func() (T, error)) (T, error) {
	for left := len(c.client.SeedBrokers()); ; left-- {
		result, err := request()
		if left == 0 || !lookupMayHaveFailed(err) {
			return result, err
		}
	}
}

// lookupMayHaveFailed reports a failed connection attempt, unless it is known to be the coordinator's.
func lookupMayHaveFailed(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		first := shards.Errs[0]
		return first.Broker.NodeID < 0 && lookupMayHaveFailed(first.Err)
	}
	network, ok := errors.AsType[*net.OpError](err)
	return ok && network.Op == "dial" || isUnlistedCoordinator(err)
}

// isUnlistedCoordinator reports that the coordinator has left the cluster during its lookup. kgo does
// not export that error.
func isUnlistedCoordinator(err error) bool {
	return err != nil && strings.Contains(err.Error(), "did not reply with that broker in the broker list")
}
