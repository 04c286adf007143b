package cluster

import (
	"cmp"
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterConfigs changes topic and broker configs, or with validateOnly only validates the change.
// Each broker's configs are sent to that broker.
func (c *Cluster) AlterConfigs(ctx context.Context, validateOnly bool, resources ...kmsg.IncrementalAlterConfigsRequestResource) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources, req.ValidateOnly = resources, validateOnly
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if err := ErrorOf(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// AlterTopicConfig sets and deletes config overrides of a topic.
func (c *Cluster) AlterTopicConfig(ctx context.Context, topic string, set []Setting, remove []string, validateOnly bool) error {
	return c.AlterConfigs(ctx, validateOnly, TopicConfigChange{topic, set, remove}.requested())
}

// TopicConfigChange has the overrides of a topic to set and to delete.
type TopicConfigChange struct {
	Topic  string
	Set    []Setting
	Remove []string
}

func (change TopicConfigChange) requested() kmsg.IncrementalAlterConfigsRequestResource {
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, change.Topic
	for _, s := range change.Set {
		r.Configs = append(r.Configs, Change(s.Name, &s.Value))
	}
	for _, name := range change.Remove {
		r.Configs = append(r.Configs, Change(name, nil))
	}
	return r
}

// AlterEachTopicConfig is AlterTopicConfig for several topics in one request, and tells which of them fail.
func (c *Cluster) AlterEachTopicConfig(ctx context.Context, changes []TopicConfigChange, validateOnly bool) (failed map[string]error, err error) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = validateOnly
	for _, change := range changes {
		req.Resources = append(req.Resources, change.requested())
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	failed = map[string]error{}
	for _, r := range resp.Resources {
		if err := ErrorOf(r.ErrorCode, r.ErrorMessage); err != nil {
			failed[r.ResourceName] = err
		}
	}
	return failed, nil
}

// Change returns the operation that sets a config, or deletes it if value is nil.
func Change(name string, value *string) kmsg.IncrementalAlterConfigsRequestResourceConfig {
	change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	change.Name, change.Op = name, kmsg.IncrementalAlterConfigOpDelete
	if value != nil {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, value
	}
	return change
}

// dynamicBrokerConfigs returns a broker's dynamic configs, per-broker and cluster-wide.
func (c *Cluster) dynamicBrokerConfigs(ctx context.Context, id int32) ([]Setting, error) {
	req := DescribeConfigsRequest(kmsg.ConfigResourceTypeBroker, nil, strconv.Itoa(int(id)))
	resp, err := req.RequestWith(ctx, c.client.Broker(int(id)))
	if err != nil {
		return nil, err
	}
	var settings []Setting
	for _, r := range resp.Resources {
		if err := ErrorOf(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		for _, s := range r.Configs {
			given := s.Source == kmsg.ConfigSourceDynamicBrokerConfig || s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
			// Skip configs without a value: Kafka 2.4 and 2.5 report a throttle rate as null.
			if given {
				settings = append(settings, Setting{s.Name, *cmp.Or(s.Value, new(string))})
			}
		}
	}
	return settings, nil
}
