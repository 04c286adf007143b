package warning

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
	"barnabas/config/textfile"
	"barnabas/tools/cluster"
)

// This file finds the topics that a config change reaches, and their new values.

// TopicConfigs checks setting and removing overrides of a topic. t has its effective configs.
func TopicConfigs(ctx context.Context, src Source, t cluster.Topic, set []cluster.Setting, remove []string) (list List) {
	changes := []cluster.TopicConfigChange{{Topic: t.Name, Set: set, Remove: remove}}
	for _, e := range ConfigsOfTopics(ctx, src, map[string]cluster.Topic{t.Name: t}, changes) {
		list = append(list, e.Warning)
	}
	return list
}

// ConfigsOfTopics is TopicConfigs for many topics, which it measures together.
func ConfigsOfTopics(ctx context.Context, src Source, topics map[string]cluster.Topic, changes []cluster.TopicConfigChange) []Effect {
	ctx, cancel := Bounded(ctx)
	defer cancel()
	var effects Effects
	var all []topicChange
	defaults := map[string]string{} // the same for all topics
	for _, one := range changes {
		change := topicChange{topics[one.Topic], valuesOf(one.Set)}
		for _, name := range one.Remove {
			if !slices.Contains(checkedConfigs, name) {
				continue
			}
			value, known := defaults[name]
			if !known {
				value, known = topicDefault(ctx, src, change.Topic, name)
			}
			if known {
				change.to[name], defaults[name] = value, value
			} else if slices.Contains(deletingConfigs, name) {
				effects.Add(one.Topic, defaultUnknown.with(name))
			}
		}
		if (change.sets(retentionMs) || change.sets(retentionBytes)) && change.after(cleanupPolicy) == "compact" {
			effects.Add(one.Topic, retentionUnused.with())
		}
		all = append(all, change)
	}
	return append(effects.All, effectsOf(ctx, src, all)...)
}

func valuesOf(set []cluster.Setting) map[string]string {
	values := map[string]string{}
	for _, s := range set {
		values[s.Name] = strings.TrimSpace(s.Value)
	}
	return values
}

func overrides(t cluster.Topic, name string) bool {
	return slices.ContainsFunc(t.Overrides, func(s cluster.Setting) bool { return s.Name == name })
}

func find(configs []cluster.DescribedSetting, name string) (s cluster.DescribedSetting) {
	if at := slices.IndexFunc(configs, func(s cluster.DescribedSetting) bool { return s.Name == name }); at >= 0 {
		s = configs[at]
	}
	return s
}

// Inherited returns the value that a config has without the one from a source.
func Inherited(s cluster.DescribedSetting, without kmsg.ConfigSource) (value string, known bool) {
	if s.Source != without && s.Value != nil {
		return *s.Value, true
	}
	for _, next := range s.Synonyms {
		if next.Source != without && next.Value != nil {
			_, synonym := topicKeyOf(next.Name)
			return synonym.Convert(*next.Value), true
		}
	}
	return "", false
}

// topicKeyOf returns the topic config whose default a broker config is, or "".
func topicKeyOf(brokerKey string) (string, config.Synonym) {
	for _, key := range config.Topic.Keys() {
		for _, s := range key.Synonyms {
			if s.Name == brokerKey {
				return key.Name, s
			}
		}
	}
	return "", config.Synonym{}
}

func topicDefault(ctx context.Context, src Source, t cluster.Topic, name string) (string, bool) {
	own, _ := src.TopicConfig(ctx, t.Name)
	if value, known := Inherited(find(own, name), kmsg.ConfigSourceDynamicTopicConfig); known {
		return value, true
	}
	// A topic's synonyms can lack the default, as when it comes from log.retention.hours.
	var configs []cluster.DescribedSetting
	if at := slices.IndexFunc(t.Partitions, func(p cluster.Partition) bool { return !p.Unavailable() }); at >= 0 {
		configs, _ = src.BrokerConfig(ctx, t.Partitions[at].Leader)
	}
	return brokerDefault(configs, name, kmsg.ConfigSourceDynamicTopicConfig)
}

// brokerDefault returns a topic config's default by a broker's configs, without those of a source.
func brokerDefault(configs []cluster.DescribedSetting, name string, without kmsg.ConfigSource) (string, bool) {
	key := config.Topic.Lookup(name)
	if len(key.Synonyms) == 0 && key.Default != nil {
		return *key.Default, true
	}
	for _, s := range key.Synonyms {
		if value, known := Inherited(find(configs, s.Name), without); known {
			return s.Convert(value), true
		}
	}
	return "", false
}

// BrokerChange sets and removes dynamic configs of one broker, or the defaults of all.
type BrokerChange struct {
	Broker int32 // with All, any broker that responds
	All    bool
	Set    []cluster.Setting
	Remove []string
	// Topics returns all topics with their configs. It is called only for a default of topics.
	Topics func(context.Context) ([]cluster.Topic, error)
}

var listenerKey = regexp.MustCompile(`listener|^ssl\.|^sasl\.|^max\.connection|^principal\.builder`)

// BrokerConfigs checks a change of broker configs, also as the defaults of topics.
func BrokerConfigs(ctx context.Context, src Source, b BrokerChange) (list List) {
	ctx, cancel := Bounded(ctx)
	defer cancel()
	source := kmsg.ConfigSourceDynamicBrokerConfig
	if b.All {
		source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	configs, err := src.BrokerConfig(ctx, b.Broker)
	values, defaults := valuesOf(b.Set), map[string]string{}
	for _, name := range append(slices.Sorted(maps.Keys(values)), b.Remove...) {
		value, set := values[name]
		now := find(configs, name)
		switch key, synonym := topicKeyOf(name); {
		case listenerKey.MatchString(name):
			// Setting the same path again is how a key store is reloaded.
			if !set || now.Value == nil || *now.Value != value {
				list = append(list, listenerConfig.with(name))
			}
		case !slices.Contains(checkedConfigs, key):
			if set && err == nil && now.Name == "" && !listedOnlyWhenSet(name) {
				list = append(list, unlistedConfig.with(name))
			}
		case set:
			defaults[key] = synonym.Convert(value)
		default:
			if value, known := brokerDefault(configs, key, source); known {
				defaults[key] = value
			} else if slices.Contains(deletingConfigs, key) {
				list = append(list, defaultUnknown.with(name))
			}
		}
	}
	if len(defaults) == 0 {
		return list
	}
	for _, e := range effectsOf(ctx, src, b.reached(ctx, defaults)) {
		e.Text = "In topics without an override (" + textfile.List(e.Subjects, ", ") + "): " + e.Text
		list = append(list, e.Warning)
	}
	return list
}

func listedOnlyWhenSet(name string) bool {
	return name == cluster.LeaderThrottleRate || name == cluster.FollowerThrottleRate || name == cluster.LogDirThrottleRate ||
		config.Own.Lookup(name) != nil
}

// reached returns the topics on the change's brokers, each with the defaults that it inherits.
func (b BrokerChange) reached(ctx context.Context, defaults map[string]string) (changes []topicChange) {
	topics, err := b.Topics(ctx)
	if err != nil {
		return []topicChange{{cluster.Topic{Name: "they could not be listed"}, defaults}}
	}
	for _, t := range topics {
		if b.All || slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return slices.Contains(p.Replicas, b.Broker) }) {
			to := maps.Clone(defaults)
			maps.DeleteFunc(to, func(name, _ string) bool { return overrides(t, name) })
			changes = append(changes, topicChange{t, to})
		}
	}
	return changes
}
