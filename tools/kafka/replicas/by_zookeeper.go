package replicas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"

	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/zkstate"
)

// ByZooKeeper implements --zookeeper: the controller carries out the reassignment znode and deletes
// it when done.
type ByZooKeeper struct{ ZK *zkstate.Client }

func (d *ByZooKeeper) finish(err error) error {
	d.ZK.Close()
	return err
}

func (d *ByZooKeeper) brokers() ([]plan.Broker, error) {
	ctx := context.Background()
	r, err := d.ZK.One(ctx, zkstate.Children(zkstate.BrokerIDsPath))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []plan.Broker
	for _, name := range r.Children {
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil {
			continue // not a broker id
		}
		node, err := d.ZK.One(ctx, zkstate.Get(zkstate.BrokerIDPath(int32(id))))
		if errors.Is(err, zkstate.ErrNoNode) {
			continue // deregistered in the meantime
		}
		if err != nil {
			return nil, err
		}
		registration, err := zkstate.DecodeBroker(int32(id), node.Data)
		if err != nil {
			return nil, err
		}
		b := plan.Broker{ID: int32(id)}
		if registration.Rack != nil {
			b.Rack = *registration.Rack
		}
		list = append(list, b)
	}
	sort.Slice(list, func(i, j int) bool { return list[i].ID < list[j].ID })
	return list, nil
}

func (d *ByZooKeeper) Replicas(topics []string) (plan.Assignment, map[string]error, error) {
	return d.assignments(topics, false)
}

// settledReplicas need not wait: the controller changes the topics' znodes first.
func (d *ByZooKeeper) settledReplicas(targets plan.Assignment) (plan.Assignment, error) {
	now, _, err := d.Replicas(reassignment.Topics(targets))
	return now, err
}

func (*ByZooKeeper) lacksOnlyController(error) bool { return false }

// assignments reads the topics' znodes. These list the old and new replicas of a running reassignment
// together; withoutRemoving leaves out the old ones.
func (d *ByZooKeeper) assignments(topics []string, withoutRemoving bool) (plan.Assignment, map[string]error, error) {
	found, failed := plan.Assignment{}, map[string]error{}
	reads := make([]zkstate.Op, len(topics))
	for i, topic := range topics {
		reads[i] = zkstate.Get(zkstate.TopicPath(topic))
	}
	results, err := d.ZK.Do(context.Background(), reads)
	if err != nil {
		return nil, nil, err
	}
	for i, topic := range topics {
		r := results[i]
		if errors.Is(r.Err, zkstate.ErrNoNode) {
			failed[topic] = r.Err
			continue
		}
		if r.Err != nil {
			return nil, nil, r.Err
		}
		assigned, err := zkstate.DecodeTopicAssignment(r.Data)
		if err != nil {
			return nil, nil, err
		}
		for id, p := range assigned.Partitions {
			replicas := p.Replicas
			if withoutRemoving {
				replicas = plan.Without(replicas, p.Removing)
			}
			found[plan.Partition{Topic: topic, ID: id}] = replicas
		}
	}
	return found, failed, nil
}

func (d *ByZooKeeper) topicNames() ([]string, error) {
	r, err := d.ZK.One(context.Background(), zkstate.Children(zkstate.TopicsPath))
	return r.Children, err
}

func (d *ByZooKeeper) survey(ctx context.Context) (survey, error) {
	r, err := d.ZK.One(ctx, zkstate.Children(zkstate.TopicsPath))
	if err != nil {
		return survey{}, err
	}
	targets, _, err := d.assignments(r.Children, true)
	if err != nil {
		return survey{}, err
	}
	// The controller may not have started these yet, and before Kafka 2.4 it marks no old replicas.
	requested, err := d.active()
	if err != nil {
		return survey{}, err
	}
	for p, m := range requested {
		if targets[p] != nil && len(m.Replicas) > 0 {
			targets[p] = m.Replicas
		}
	}
	return surveyOf(d, targets)
}

// active knows only the reassignments that were started through ZooKeeper.
func (d *ByZooKeeper) active() (cluster.Moves, error) {
	r, err := d.ZK.One(context.Background(), zkstate.Get(zkstate.ReassignPartitionsPath))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list, err := zkstate.DecodeReassignments(r.Data)
	out := cluster.Moves{}
	for _, requested := range list {
		out[plan.Partition{Topic: requested.Topic, ID: requested.Partition}] = cluster.Move{Replicas: requested.Replicas}
	}
	return out, err
}

func (d *ByZooKeeper) start(targets plan.Assignment) (map[plan.Partition]error, error) {
	var list []zkstate.Reassignment
	for _, p := range targets.Partitions() {
		list = append(list, zkstate.Reassignment{TopicPartition: topicref.TopicPartition{Topic: p.Topic, Partition: p.ID}, Replicas: targets[p]})
	}
	_, err := d.ZK.One(context.Background(), zkstate.Create(zkstate.ReassignPartitionsPath, zkstate.EncodeReassignments(list)))
	if errors.Is(err, zkstate.ErrNodeExists) {
		return nil, &cli.BareError{Text: alreadyReassigning}
	}
	return nil, err
}

func (d *ByZooKeeper) setThrottledReplicas(throttles cluster.Throttling) error {
	for _, topic := range slices.Sorted(maps.Keys(throttles.Topics)) {
		t := throttles.Topics[topic]
		if err := d.edit(zkstate.TopicEntity, topic, map[string]string{leaderThrottleReplicas: t.Leaders, followerThrottleReplicas: t.Followers}); err != nil {
			return err
		}
	}
	return nil
}

func (d *ByZooKeeper) clearThrottledReplicas(topics []string) error {
	none := map[string]cluster.ThrottledReplicas{}
	for _, topic := range topics {
		none[topic] = cluster.ThrottledReplicas{}
	}
	return d.setThrottledReplicas(cluster.Throttling{Topics: none})
}

func (d *ByZooKeeper) setRates(brokers []int32, rates map[string]string) (unreachable []int32, err error) {
	for _, id := range brokers {
		if err := d.edit(zkstate.BrokerEntity, strconv.Itoa(int(id)), rates); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// edit sets and deletes an entity's configs. It sends no change notification if nothing changes.
func (d *ByZooKeeper) edit(t zkstate.EntityType, name string, props map[string]string) error {
	ctx := context.Background()
	values, order := zkstate.EntityConfig{}, []string(nil)
	r, err := d.ZK.One(ctx, zkstate.Get(zkstate.EntityPath(t, name)))
	switch {
	case errors.Is(err, zkstate.ErrNoNode):
	case err != nil:
		return err
	default:
		if values, err = zkstate.DecodeEntityConfig(r.Data); err != nil {
			return fmt.Errorf("config of %s/%s: %w", t, name, err)
		}
		order = zkstate.KeyOrder(r.Data)
	}
	before := maps.Clone(values)
	for _, key := range slices.Sorted(maps.Keys(props)) {
		if props[key] == "" {
			delete(values, key)
			continue
		}
		values[key], order = props[key], append(order, key)
	}
	if maps.Equal(before, values) {
		return nil
	}
	return d.ZK.SetEntityConfig(ctx, t, name, values, slices.Clip(order)...)
}
