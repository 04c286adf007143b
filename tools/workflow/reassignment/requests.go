package reassignment

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Client sends the requests of a reassignment; *cluster.Cluster is one.
type Client interface {
	Moves(ctx context.Context) (cluster.Moves, error)
	Reassign(ctx context.Context, partitions []plan.Partition, targets plan.Assignment) (map[plan.Partition]error, error)
	Elect(ctx context.Context, kind cluster.ElectionType, partitions []plan.Partition) (map[plan.Partition]error, error)
}

// Start submits reassignments. If it returns a cluster.RefusedError, the other partitions were started.
func Start(ctx context.Context, c Client, targets plan.Assignment) error {
	if len(targets) == 0 {
		return nil
	}
	refused, err := c.Reassign(ctx, targets.Partitions(), targets)
	if len(refused) > 0 {
		return &cluster.RefusedError{Partitions: refused}
	}
	return err
}

const (
	// reorderTime limits the wait for new orders of replicas. The controller lists such a
	// reassignment until all its replicas are in the ISR.
	reorderTime  = 30 * time.Second
	reorderPause = 100 * time.Millisecond
)

// MoveLeaders applies the result of [Drain.LeadersFirst], and returns the elections that failed.
func MoveLeaders(ctx context.Context, c Client, orders plan.Assignment) (failed map[plan.Partition]error, err error) {
	if len(orders) == 0 {
		return nil, nil
	}
	if err := Start(ctx, c, orders); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(reorderTime)
	for {
		running, err := c.Moves(ctx)
		if err != nil {
			return nil, err
		}
		if len(Among(running, orders)) == 0 || time.Now().After(deadline) {
			return Elect(ctx, c, cluster.ElectPreferred, orders.Partitions())
		}
		if !wait.For(ctx, reorderPause) {
			return nil, ctx.Err()
		}
	}
}

// HiddenFromElection is the remark on an election of all partitions, if the user may not see them all.
const HiddenFromElection = "ACLs may hide partitions from this user, and those were not checked. " +
	"An election of all partitions needs Alter on the cluster and Describe on every topic"

// The reasons for which a preferred and an unclean election fail.
const (
	PreferredUnavailable = "the preferred replica is offline or not in the ISR"
	NoReplicaOnline      = "no replica that could lead is online"
)

// Elect elects the leaders of the partitions, and returns the elections that failed. Their errors name
// the cause, where the controller's message has only the name of Kafka's election strategy.
func Elect(ctx context.Context, c Client, kind cluster.ElectionType, partitions []plan.Partition) (failed map[plan.Partition]error, err error) {
	if len(partitions) == 0 { // the request would mean all partitions
		return nil, nil
	}
	results, err := c.Elect(ctx, kind, partitions)
	failed = map[plan.Partition]error{}
	for at, result := range results {
		switch {
		case result == nil, errors.Is(result, kerr.ElectionNotNeeded):
		case errors.Is(result, kerr.PreferredLeaderNotAvailable):
			failed[at] = &cluster.ResponseError{Code: kerr.PreferredLeaderNotAvailable, Message: PreferredUnavailable}
		case errors.Is(result, kerr.EligibleLeadersNotAvailable):
			failed[at] = &cluster.ResponseError{Code: kerr.EligibleLeadersNotAvailable, Message: NoReplicaOnline}
		default:
			failed[at] = result
		}
	}
	return failed, err
}

// LacksOnlyController reports whether a wait can go on after the reassignments could not be listed.
// The next controller continues them, so a failover is no reason to give up and remove their throttle.
func LacksOnlyController(ctx context.Context, c *cluster.Cluster, err error) bool {
	if errors.Is(err, kerr.NotController) {
		return true
	}
	if _, refused := errors.AsType[*kerr.Error](err); refused {
		return false
	}
	brokers, controller, failure := c.Brokers(ctx)
	if failure != nil || len(brokers) == 0 {
		return false
	}
	return cluster.IsUnreachable(err) || !slices.ContainsFunc(brokers, func(b cluster.Broker) bool { return b.ID == controller })
}

// ReadLeftoverNote is [LeftoverNote] for the brokers that are registered now. It is "" if they are unknown.
func ReadLeftoverNote(ctx context.Context, c *cluster.Cluster, dropped plan.Assignment) string {
	brokers, _, err := c.Brokers(ctx)
	if err != nil || len(brokers) == 0 {
		return ""
	}
	var alive []int32
	for _, b := range brokers {
		alive = append(alive, b.ID)
	}
	return LeftoverNote(dropped, alive)
}
