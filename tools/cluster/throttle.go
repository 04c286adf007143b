package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

// ThrottledReplicas holds a topic's leader and follower throttled.replicas configs, as lists of
// PARTITION:BROKER. "" deletes the config.
type ThrottledReplicas struct{ Leaders, Followers string }

// Throttling says which replicas and which brokers a throttle is for.
type Throttling struct {
	Topics  map[string]ThrottledReplicas
	Brokers []int32
}

// ThrottlingOf computes the throttled replicas and brokers for the running and the new
// reassignments. All current replicas are throttled as leaders, since the leader may change.
func ThrottlingOf(active Moves, targets, now plan.Assignment) Throttling {
	type move struct{ sources, destinations []int32 }
	moves := map[plan.Partition]move{}
	for p, m := range active {
		moves[p] = move{plan.Without(m.Replicas, m.Adding), m.Adding}
	}
	for p, replicas := range targets {
		sources := now[p]
		if m, ok := moves[p]; ok {
			sources = m.sources
		}
		moves[p] = move{sources, plan.Without(replicas, sources)}
	}
	leaders, followers, brokers := map[string][]string{}, map[string][]string{}, map[int32]bool{}
	for p, m := range moves {
		if leaders[p.Topic] == nil { // the topics are the keys of leaders
			leaders[p.Topic] = []string{}
		}
		for _, id := range m.sources {
			leaders[p.Topic] = append(leaders[p.Topic], fmt.Sprintf("%d:%d", p.ID, id))
			brokers[id] = true
		}
		for _, id := range m.destinations {
			followers[p.Topic] = append(followers[p.Topic], fmt.Sprintf("%d:%d", p.ID, id))
			brokers[id] = true
		}
	}
	t := Throttling{Topics: map[string]ThrottledReplicas{}, Brokers: slices.Sorted(maps.Keys(brokers))}
	for topic := range leaders {
		t.Topics[topic] = ThrottledReplicas{sortedList(leaders[topic]), sortedList(followers[topic])}
	}
	return t
}

func sortedList(items []string) string {
	slices.Sort(items)
	return strings.Join(slices.Compact(items), ",")
}

// ThrottledReplicasOf reads the throttled.replicas overrides of topics. It omits topics that do not
// exist.
func (c *Cluster) ThrottledReplicasOf(ctx context.Context, names []string) (map[string]ThrottledReplicas, error) {
	found := map[string]ThrottledReplicas{}
	for some := range slices.Chunk(names, topicsAtOnce) {
		topics := make([]Topic, len(some))
		for i, name := range some {
			topics[i].Name = name
		}
		failures, err := describeTopicConfigs(ctx, c.client, topics, []string{LeaderThrottleReplicas, FollowerThrottleReplicas})
		for _, failure := range failures {
			if !errors.Is(failure, kerr.UnknownTopicOrPartition) {
				err = failure
			}
		}
		if err != nil {
			return nil, err
		}
		for _, t := range topics {
			own := map[string]string{}
			for _, s := range t.Overrides {
				own[s.Name] = s.Value
			}
			if t.Settings != nil {
				found[t.Name] = ThrottledReplicas{own[LeaderThrottleReplicas], own[FollowerThrottleReplicas]}
			}
		}
	}
	return found, nil
}

// SetThrottledReplicas sets the throttled.replicas configs of topics.
func (c *Cluster) SetThrottledReplicas(ctx context.Context, throttles map[string]ThrottledReplicas) error {
	var resources []kmsg.IncrementalAlterConfigsRequestResource
	for _, topic := range slices.Sorted(maps.Keys(throttles)) {
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, topic
		r.Configs = append(r.Configs, setOrDelete(LeaderThrottleReplicas, throttles[topic].Leaders),
			setOrDelete(FollowerThrottleReplicas, throttles[topic].Followers))
		resources = append(resources, r)
	}
	return c.AlterConfigs(ctx, false, resources...)
}

// SetRates sets throttle rates on brokers; "" deletes one. Brokers that are not registered are
// skipped and returned, since only a broker itself can alter its configs.
func (c *Cluster) SetRates(ctx context.Context, brokers []int32, rates map[string]string) (unreachable []int32, err error) {
	alive, _, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var resources []kmsg.IncrementalAlterConfigsRequestResource
	for _, id := range brokers {
		if !slices.ContainsFunc(alive, func(b Broker) bool { return b.ID == id }) {
			unreachable = append(unreachable, id)
			continue
		}
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id))
		for _, key := range slices.Sorted(maps.Keys(rates)) {
			r.Configs = append(r.Configs, setOrDelete(key, rates[key]))
		}
		resources = append(resources, r)
	}
	return unreachable, c.AlterConfigs(ctx, false, resources...)
}

// setOrDelete returns the operation that sets a config, or deletes it if value is empty.
func setOrDelete(key, value string) kmsg.IncrementalAlterConfigsRequestResourceConfig {
	if value == "" {
		return Change(key, nil)
	}
	return Change(key, &value)
}
