package localcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
)

const offsetsTopic = "__consumer_offsets"

// Leader returns the id of a partition's leader, or -1 if it has none.
func (c *Cluster) Leader(topic string, partition int) (id int, err error) {
	err = c.operate(context.Background(), func(context.Context) error {
		_, p, err := c.partition(topic, partition)
		if err == nil {
			id = int(p.Leader)
		}
		return err
	})
	return id, err
}

// Coordinator returns the id of a group's coordinator, or -1 if it has none.
func (c *Cluster) Coordinator(group string) (int, error) {
	partition, err := c.partitionOf(group)
	if err != nil {
		return 0, err
	}
	return c.Leader(offsetsTopic, partition)
}

// MoveCoordinator moves the leader of a group's partition of the offsets topic.
func (c *Cluster) MoveCoordinator(ctx context.Context, group string, to int) error {
	partition, err := c.partitionOf(group)
	if err != nil {
		return err
	}
	return c.MoveLeader(ctx, offsetsTopic, partition, to)
}

func (c *Cluster) partitionOf(group string) (partition int, err error) {
	err = c.operate(context.Background(), func(context.Context) error {
		controller, _, err := c.partition(offsetsTopic, 0)
		if err == nil {
			partition = int(controller.GroupPartition(group))
		}
		return err
	})
	return partition, err
}

// MoveLeader makes a broker the preferred leader, and elects it. A broker without a replica gets
// that of the present leader.
func (c *Cluster) MoveLeader(ctx context.Context, topic string, partition, to int) error {
	return c.change(ctx, func(ctx context.Context) error {
		if _, err := c.process(to); err != nil {
			return err
		}
		controller, p, err := c.partition(topic, partition)
		if err != nil || p.Leader == int32(to) {
			return err
		}
		if p.Leader == metadata.NoLeader {
			return fmt.Errorf("%s-%d is offline; restart a broker of its ISR %v", topic, partition, p.ISR)
		}
		replaced := p.Leader
		if slices.Contains(p.Replicas, int32(to)) {
			replaced = int32(to)
		}
		others := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == replaced })
		if err := reassign(ctx, controller, topic, p.ID, append([]int32{int32(to)}, others...)); err != nil {
			return fmt.Errorf("cannot reassign %s-%d: %w", topic, partition, err)
		}
		return c.await(ctx, func(ctx context.Context) error {
			if _, now, err := c.partition(topic, partition); err != nil || now.Leader == int32(to) && len(now.Replicas) == len(p.Replicas) {
				return err
			}
			req := kmsg.NewPtrElectLeadersRequest()
			req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{p.ID}}}
			_, err := req.RequestWith(ctx, controller)
			return errors.Join(err, fmt.Errorf("broker %d has not taken over %s-%d", to, topic, partition))
		})
	})
}

func reassign(ctx context.Context, controller *process, topic string, partition int32, replicas []int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
	}}
	resp, err := req.RequestWith(ctx, controller)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return responseError(resp.ErrorCode, resp.ErrorMessage)
	}
	result := resp.Topics[0].Partitions[0]
	return responseError(result.ErrorCode, result.ErrorMessage)
}

// partition returns the controller, and a partition as it knows it.
func (c *Cluster) partition(topic string, partition int) (*process, *metadata.Partition, error) {
	controller, err := c.controller()
	if err != nil {
		return nil, nil, err
	}
	p := controller.Cluster.Load().Partition(topic, int32(partition))
	if p == nil || int(p.ID) != partition {
		return nil, nil, fmt.Errorf("partition %s-%d does not exist", topic, partition)
	}
	return controller, p, nil
}
