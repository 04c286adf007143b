package throttle

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
)

// readSaved returns the earlier values that the cluster keeps, whether or not they are in force.
func readSaved(ctx context.Context, c Client) (Earlier, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	described, err := c.DefaultBrokerConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the earlier throttle configs that the cluster keeps: %w", err)
	}
	var names []string
	for _, s := range described {
		names = append(names, s.Name)
	}
	return parseEarlier(names), nil
}

// updateSaved saves earlier values, and removes those that are no longer in force. A value that is
// in force stays, since it is the older one.
func updateSaved(ctx context.Context, c Client, more Earlier) error {
	saved, err := readSaved(ctx, c)
	if err != nil {
		return err
	}
	lists, _, err := Read(ctx, c, saved.keys(), nil)
	if err != nil {
		return err
	}
	wanted := Earlier{}
	maps.Copy(wanted, more)
	maps.Copy(wanted, saved.inForce(lists))
	return replaceSaved(ctx, c, saved, wanted)
}

func replaceSaved(ctx context.Context, c Client, saved, wanted Earlier) error {
	var writes []Write
	for _, name := range without(saved.names(), wanted.names()) {
		writes = append(writes, Write{Key: Key{Name: name}})
	}
	for _, name := range without(wanted.names(), saved.names()) {
		writes = append(writes, Write{Key{Name: name}, "saved"})
	}
	if len(writes) == 0 {
		return nil
	}
	if err := c.AlterConfigs(ctx, false, resource(kmsg.ConfigResourceTypeBroker, "", writes)); err != nil {
		return fmt.Errorf("cannot change the earlier throttle configs that the cluster keeps: %w", err)
	}
	return nil
}

// Widen prepares a throttle that is written without claims, as Kafka's tool does. It replaces the
// lists that are too long in t, saves the earlier values, and returns the warnings.
func Widen(ctx context.Context, c Cluster, t cluster.Throttling) (warnings []string, err error) {
	var keys []Key
	for _, topic := range slices.Sorted(maps.Keys(t.Topics)) {
		lists := cluster.ThrottledReplicas{Leaders: fit(t.Topics[topic].Leaders), Followers: fit(t.Topics[topic].Followers)}
		if lists != t.Topics[topic] {
			t.Topics[topic] = lists
			keys = append(keys, leaders(topic), followers(topic))
			warnings = append(warnings, wildcardWarning(topic))
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	for _, id := range t.Brokers {
		keys = append(keys, rateKeys(id)...)
	}
	alive, err := aliveBrokers(ctx, c)
	if err != nil {
		return nil, err
	}
	configs, _, err := Read(ctx, c, keys, alive)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(configs, func(_ Key, value string) bool { return value == Hidden })
	return warnings, updateSaved(ctx, c, configs)
}

// Clear removes the throttled replicas of topics, as Kafka's tool does. A topic whose list was
// replaced by the wildcard gets its earlier lists back.
func Clear(ctx context.Context, c Cluster, topics []string) error {
	saved, _ := readSaved(ctx, c) // like Kafka's tool, this must work without access to broker configs
	lists, _, err := Read(ctx, c, saved.keys(), nil)
	if err != nil {
		return err
	}
	earlier, restored := saved.inForce(lists), map[string]cluster.ThrottledReplicas{}
	for _, topic := range topics {
		restored[topic] = cluster.ThrottledReplicas{Leaders: earlier[leaders(topic)], Followers: earlier[followers(topic)]}
		delete(lists, leaders(topic))
		delete(lists, followers(topic))
	}
	if err := c.SetThrottledReplicas(ctx, restored); err != nil {
		return err
	}
	return replaceSaved(ctx, c, saved, saved.inForce(lists))
}
