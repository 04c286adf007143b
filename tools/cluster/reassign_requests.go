package cluster

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

// The configs that throttle replication during reassignments (KIP-73, KIP-113).
const (
	LeaderThrottleRate       = "leader.replication.throttled.rate"
	FollowerThrottleRate     = "follower.replication.throttled.rate"
	LogDirThrottleRate       = "replica.alter.log.dirs.io.max.bytes.per.second"
	LeaderThrottleReplicas   = "leader.replication.throttled.replicas"
	FollowerThrottleReplicas = "follower.replication.throttled.replicas"
)

// Move is a partition reassignment in progress. Replicas includes Adding and Removing.
type Move struct{ Replicas, Adding, Removing []int32 }

// Origin returns the replicas from before the reassignment, to which a cancellation returns.
func (m Move) Origin() []int32 { return plan.Without(m.Replicas, m.Adding) }

// Target returns the replicas after the reassignment.
func (m Move) Target() []int32 { return plan.Without(m.Replicas, m.Removing) }

// Moves are the reassignments under way.
type Moves map[plan.Partition]Move

func (m Moves) of(topic string, partition int32) (Move, bool) {
	move, moving := m[plan.Partition{Topic: topic, ID: partition}]
	return move, moving
}

// Moves lists the partition reassignments in progress (KIP-455).
func (c *Cluster) Moves(ctx context.Context) (Moves, error) { return listReassignments(ctx, c.client) }

// RunningMoves is Moves with an error that names the controller, since only that broker can respond.
func (c *Cluster) RunningMoves(ctx context.Context) (Moves, error) {
	moves, err := c.Moves(ctx)
	if err != nil && !isDenied(err) {
		return nil, fmt.Errorf("the controller did not list the running reassignments: %w", err)
	}
	return moves, err
}

func listReassignments(ctx context.Context, via kmsg.Requestor) (Moves, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = TimeoutMs
	resp, err := req.RequestWith(ctx, via)
	if err != nil {
		return nil, err
	}
	if err := ErrorOf(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	moves := Moves{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moves[plan.Partition{Topic: t.Topic, ID: p.Partition}] = Move{p.Replicas, p.AddingReplicas, p.RemovingReplicas}
		}
	}
	return moves, nil
}

// Reassign starts reassignments of the partitions. For a partition that has no entry in targets, it
// cancels the running reassignment. The returned map has the errors by partition.
func (c *Cluster) Reassign(ctx context.Context, partitions []plan.Partition, targets plan.Assignment) (map[plan.Partition]error, error) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = TimeoutMs
	byTopic := map[string]int{}
	for _, p := range partitions {
		at, known := byTopic[p.Topic]
		if !known {
			at = len(req.Topics)
			byTopic[p.Topic] = at
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		r := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		r.Partition, r.Replicas = p.ID, targets[p]
		req.Topics[at].Partitions = append(req.Topics[at].Partitions, r)
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	if err := ErrorOf(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	failed := map[plan.Partition]error{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := ErrorOf(p.ErrorCode, p.ErrorMessage); err != nil {
				failed[plan.Partition{Topic: t.Topic, ID: p.Partition}] = err
			}
		}
	}
	return failed, nil
}
