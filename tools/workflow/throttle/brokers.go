package throttle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
)

// Client reads and writes configs; *cluster.Cluster is one.
type Client interface {
	ThrottledReplicasOf(ctx context.Context, topics []string) (map[string]cluster.ThrottledReplicas, error)
	BrokerConfig(ctx context.Context, id int32) ([]cluster.DescribedSetting, error)
	DefaultBrokerConfig(ctx context.Context) ([]cluster.DescribedSetting, error)
	AlterConfigs(ctx context.Context, validateOnly bool, resources ...kmsg.IncrementalAlterConfigsRequestResource) error
}

// brokerTimeout keeps a hung broker from using up the caller's time.
const brokerTimeout = 5 * time.Second

// Read returns the overrides of the keys, and the topics that do not exist. Keys of brokers that
// are down, and those that err is about, are missing.
func Read(ctx context.Context, c Client, keys []Key, alive []int32) (configs map[Key]string, deleted map[string]bool, err error) {
	topics, brokers := map[string]bool{}, map[int32]bool{}
	for _, k := range keys {
		if k.Topic != "" {
			topics[k.Topic] = true
		} else if slices.Contains(alive, k.Broker) {
			brokers[k.Broker] = true
		}
	}
	configs, deleted = map[Key]string{}, map[string]bool{}
	lists, topicErr := c.ThrottledReplicasOf(ctx, slices.Sorted(maps.Keys(topics)))
	for topic := range topics {
		if list, exists := lists[topic]; exists {
			configs[leaders(topic)], configs[followers(topic)] = list.Leaders, list.Followers
		} else if topicErr == nil {
			deleted[topic] = true
		}
	}
	var mu sync.Mutex
	return configs, deleted, errors.Join(topicErr, eachBroker(ctx, brokers, "read", func(ctx context.Context, id int32) error {
		described, err := c.BrokerConfig(ctx, id)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, k := range rateKeys(id) {
			configs[k] = override(described, k.Name)
		}
		return nil
	}))
}

func override(configs []cluster.DescribedSetting, name string) string {
	at := slices.IndexFunc(configs, func(s cluster.DescribedSetting) bool { return s.Name == name && s.Own() })
	switch {
	case at < 0:
		return ""
	case configs[at].Value == nil:
		return Hidden
	}
	return *configs[at].Value
}

// Apply sends changes, and returns the writes that brokers accepted for their rates. The writes of a
// topic or broker go in one resource: in ZooKeeper mode each is a read-modify-write of one znode.
func Apply(ctx context.Context, c Client, changes Changes) (accepted []Write, err error) {
	if len(changes.Save) > 0 || changes.Tidy {
		if err := updateSaved(ctx, c, changes.Save); err != nil {
			return nil, err
		}
	}
	topics, brokers := map[string][]Write{}, map[int32][]Write{}
	for _, w := range changes.Writes {
		if w.Topic != "" {
			topics[w.Topic] = append(topics[w.Topic], w)
		} else {
			brokers[w.Broker] = append(brokers[w.Broker], w)
		}
	}
	var resources []kmsg.IncrementalAlterConfigsRequestResource
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		resources = append(resources, resource(kmsg.ConfigResourceTypeTopic, topic, topics[topic]))
	}
	if len(resources) > 0 {
		if err = c.AlterConfigs(ctx, false, resources...); err != nil {
			err = fmt.Errorf("cannot change the throttled replicas: %w", err)
		}
	}
	var mu sync.Mutex
	brokerErr := eachBroker(ctx, brokers, "change", func(ctx context.Context, id int32) error {
		if err := c.AlterConfigs(ctx, false, resource(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)), brokers[id])); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		accepted = append(accepted, brokers[id]...)
		return nil
	})
	return accepted, errors.Join(err, brokerErr)
}

func resource(kind kmsg.ConfigResourceType, name string, writes []Write) kmsg.IncrementalAlterConfigsRequestResource {
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, name
	for _, w := range writes {
		value := &w.Value
		if w.Value == "" {
			value = nil
		}
		r.Configs = append(r.Configs, cluster.Change(w.Name, value))
	}
	return r
}

// eachBroker calls do for all brokers at once.
func eachBroker[T any](ctx context.Context, brokers map[int32]T, verb string, do func(context.Context, int32) error) error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	failures := make([]error, len(brokers))
	var all sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(brokers)) {
		all.Go(func() {
			if err := do(ctx, id); err != nil {
				failures[i] = fmt.Errorf("cannot %s the throttle of broker %d: %w", verb, id, err)
			}
		})
	}
	all.Wait()
	return errors.Join(failures...)
}
