package cluster

import (
	"context"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
)

// DescribedSetting is a topic or broker config as DescribeConfigs reports it.
type DescribedSetting struct {
	Name      string
	Value     *string // nil: sensitive, or not set
	Source    kmsg.ConfigSource
	ReadOnly  bool // cannot be changed while the broker runs
	Sensitive bool
	Type      string // such as LONG; "" if the broker does not report it
	Doc       string // "" if the broker does not report it
	Synonyms  []SettingSource
}

// withoutURLCredentials marks the configs that have a URL with credentials as sensitive, and removes
// their values. Brokers report such values in full.
func withoutURLCredentials(list []DescribedSetting) []DescribedSetting {
	reveals := func(value *string) bool { return value != nil && config.HasURLCredentials(*value) }
	for i := range list {
		s := &list[i]
		if reveals(s.Value) {
			s.Value, s.Sensitive = nil, true
		}
		for j := range s.Synonyms {
			if reveals(s.Synonyms[j].Value) {
				s.Synonyms[j].Value = nil
			}
		}
	}
	return list
}

// SettingSource is one place that supplies a value for a config, which Kafka calls a synonym. A
// config's synonyms are listed in order of precedence.
type SettingSource struct {
	Name   string
	Value  *string
	Source kmsg.ConfigSource
}

// Own reports whether the config is a dynamic override of this topic or broker.
func (s DescribedSetting) Own() bool {
	return s.Source == kmsg.ConfigSourceDynamicTopicConfig || s.Source == kmsg.ConfigSourceDynamicBrokerConfig
}

// IsDefault reports whether the config has its built-in default.
func (s DescribedSetting) IsDefault() bool { return s.Source == kmsg.ConfigSourceDefaultConfig }

// Default returns the built-in default in the config's own unit, or nil if the broker has not reported
// it. The default of log.retention.ms, for example, is reported as that of log.retention.hours.
func (s DescribedSetting) Default() *string {
	for _, from := range slices.Backward(s.Synonyms) {
		if from.Source == kmsg.ConfigSourceDefaultConfig && from.Value != nil {
			return new(inUnitOf(s.Name, from.Name, *from.Value))
		}
	}
	if s.IsDefault() {
		return s.Value
	}
	return nil
}

// inUnitOf converts the value of a synonym to the unit of time with which a config's name ends.
func inUnitOf(name, synonym, value string) string {
	units := map[string]time.Duration{".ms": time.Millisecond, ".minutes": time.Minute, ".hours": time.Hour}
	to, from := units[path.Ext(name)], units[path.Ext(synonym)]
	n, err := strconv.ParseInt(value, 10, 64)
	if to == 0 || from <= to || err != nil || n < 0 {
		return value
	}
	return strconv.FormatInt(n*int64(from/to), 10)
}

// TopicConfig describes all effective configs of a topic, in the broker's order.
func (c *Cluster) TopicConfig(ctx context.Context, topic string) ([]DescribedSetting, error) {
	return describeConfig(ctx, c.client, kmsg.ConfigResourceTypeTopic, topic)
}

// BrokerConfig describes all configs of a broker. The request goes to that broker.
func (c *Cluster) BrokerConfig(ctx context.Context, id int32) ([]DescribedSetting, error) {
	return describeConfig(ctx, c.client.Broker(int(id)), kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)))
}

// GroupConfig describes all effective configs of a group, which need not exist.
func (c *Cluster) GroupConfig(ctx context.Context, group string) ([]DescribedSetting, error) {
	return describeConfig(ctx, c.client, kmsg.ConfigResourceTypeGroupConfig, group)
}

// ClientMetricsConfig describes a client metrics subscription (KIP-714). A ZooKeeper-mode cluster
// has none.
func (c *Cluster) ClientMetricsConfig(ctx context.Context, name string) ([]DescribedSetting, error) {
	return describeConfig(ctx, c.client, kmsg.ConfigResourceTypeClientMetrics, name)
}

// DescribeConfigsRequest builds a request for the named configs (nil: all) of resources of one
// type.
func DescribeConfigsRequest(kind kmsg.ConfigResourceType, configs []string, resources ...string) *kmsg.DescribeConfigsRequest {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range resources {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kind, name, configs
		req.Resources = append(req.Resources, r)
	}
	return req
}

// describeConfig is the source of every config that a page or a native command shows, so it hides the
// secrets that brokers do not.
func describeConfig(ctx context.Context, via kmsg.Requestor, kind kmsg.ConfigResourceType, name string) ([]DescribedSetting, error) {
	req := DescribeConfigsRequest(kind, nil, name)
	req.IncludeSynonyms, req.IncludeDocumentation = true, true
	resp, err := req.RequestWith(ctx, via)
	if err != nil {
		return nil, err
	}
	var list []DescribedSetting
	for _, r := range resp.Resources {
		if err := ErrorOf(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		for _, s := range r.Configs {
			one := DescribedSetting{Name: s.Name, Value: s.Value, Source: s.Source, ReadOnly: s.ReadOnly, Sensitive: s.IsSensitive}
			if s.ConfigType != 0 {
				one.Type = s.ConfigType.String()
			}
			if s.Documentation != nil {
				one.Doc = *s.Documentation
			}
			for _, from := range s.ConfigSynonyms {
				one.Synonyms = append(one.Synonyms, SettingSource{from.Name, from.Value, from.Source})
			}
			list = append(list, one)
		}
	}
	return withoutURLCredentials(list), nil
}
