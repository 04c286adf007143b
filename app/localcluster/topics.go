package localcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// CreateTopic creates a topic.
func (c *Cluster) CreateTopic(ctx context.Context, t Topic) error {
	return c.change(ctx, func(ctx context.Context) error { return c.createTopic(ctx, t) })
}

func (c *Cluster) createTopic(ctx context.Context, t Topic) error {
	if t.Partitions < 0 || t.Partitions > math.MaxInt32 || t.ReplicationFactor < 0 || t.ReplicationFactor > math.MaxInt16 {
		return fmt.Errorf("cannot create topic %q: the number of partitions or replicas is out of range", t.Name)
	}
	controller, err := c.controller()
	if err != nil {
		return err
	}
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: t.Name, NumPartitions: int32(cmp.Or(t.Partitions, -1)), ReplicationFactor: int16(cmp.Or(t.ReplicationFactor, -1)),
	}
	for name, value := range t.Configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, controller)
	if err == nil {
		err = responseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
	}
	if err != nil {
		return fmt.Errorf("cannot create topic %q: %w", t.Name, err)
	}
	return nil
}

// DeleteTopic deletes a topic, and returns when its name is free.
func (c *Cluster) DeleteTopic(ctx context.Context, name string) error {
	err := c.change(ctx, func(ctx context.Context) error { return c.deleteTopic(ctx, name) })
	if err != nil {
		return fmt.Errorf("cannot delete topic %q: %w", name, err)
	}
	return nil
}

func (c *Cluster) deleteTopic(ctx context.Context, name string) error {
	controller, err := c.controller()
	if err != nil {
		return err
	}
	topic := controller.Cluster.Load().Topic(name)
	if topic == nil {
		return errors.New("it does not exist")
	}
	// The controller would accept the request, and then wait for the broker to return.
	for _, p := range topic.Partitions {
		for _, id := range p.Replicas {
			if _, err := c.process(int(id)); err != nil {
				return fmt.Errorf("%w, and has a replica of partition %d", err, p.ID)
			}
		}
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames = []string{name}
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	resp, err := req.RequestWith(ctx, controller)
	if err == nil {
		err = responseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
	}
	if err != nil && !errors.Is(err, kerr.RequestTimedOut) { // the deletion outlasts a timeout
		return err
	}
	return c.await(ctx, func(ctx context.Context) error { return c.checkDeleted(ctx, controller, topic) })
}

// checkDeleted compares topic ids, since a client may already have created the topic again.
func (c *Cluster) checkDeleted(ctx context.Context, controller *process, topic *metadata.Topic) error {
	for _, p := range c.processes() {
		if known := p.Cluster.Load().Topic(topic.Name); known != nil && known.ID == topic.ID {
			return fmt.Errorf("broker %d still knows it", p.id)
		}
	}
	// The metadata is removed first. The name is taken until the controller removes this znode.
	_, err := controller.node.ZooKeeper().One(ctx, zkstate.Get(zkstate.DeleteTopicPath(topic.Name)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil
	}
	return cmp.Or(err, errors.New("the controller is still deleting its replicas"))
}

// createFirstTopics also creates the coordinators' topics. Otherwise the first group or transaction
// would get COORDINATOR_NOT_AVAILABLE, after which sarama waits two seconds.
func (c *Cluster) createFirstTopics(ctx context.Context) error {
	if err := c.await(ctx, c.checkSettled); err != nil {
		return err
	}
	for _, t := range c.cfg.Topics {
		if err := c.createTopic(ctx, t); err != nil && (c.temporary() || !errors.Is(err, kerr.TopicAlreadyExists)) {
			return err
		}
	}
	controller, err := c.controller()
	if err != nil {
		return err
	}
	return c.await(ctx, func(ctx context.Context) (missing error) {
		for _, internal := range topicref.CoordinatorTopics() {
			// The first share group creates its topic without an error to the client.
			if internal.Name == topicref.ShareState {
				continue
			}
			// A test may want a coordinator that cannot start.
			if controller.Cluster.Load().Topic(internal.Name) != nil || controller.values.Int(internal.FactorConfig) > int64(len(c.brokers)) {
				continue
			}
			req := kmsg.FindCoordinatorRequest{CoordinatorType: internal.KeyType, CoordinatorKeys: []string{"barnabas"}}
			_, err := req.RequestWith(ctx, controller)
			missing = errors.Join(err, fmt.Errorf("topic %s does not exist", internal.Name))
		}
		return missing
	})
}

func responseError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil {
		return fmt.Errorf("%s (%w)", *message, err)
	}
	return err
}
