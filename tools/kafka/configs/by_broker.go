package configs

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
)

// byBroker implements --bootstrap-server. Topic and broker configs are here; those of clients,
// users and IPs are in quotas_by_broker.go.
type byBroker struct {
	cmd    cli.Command
	client *kgo.Client
}

func (s *byBroker) finish(err error) error {
	defer s.client.Close()
	return connect.WithCause(s.client, err)
}

// configResource returns an entity type's resource type, and the config source of its overrides.
// Loggers have only one source.
func configResource(entityType, name string) (kmsg.ConfigResourceType, kmsg.ConfigSource) {
	switch {
	case entityType == topicsType:
		return kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig
	case entityType == loggersType:
		return kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigSourceUnknown
	case entityType == groupsType:
		return kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigSourceGroupConfig
	case name == "":
		return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig
}

func (s *byBroker) describe(a configsArgs) error {
	if a.types[0] == usersType || a.types[0] == clientsType || a.types[0] == ipsType {
		return s.describeQuotas(a)
	}
	names := a.names
	if len(names) == 0 {
		var err error
		if names, err = s.allOf(a.types[0]); err != nil {
			return err
		}
	}
	// Only topics can be many, and any broker describes them all.
	atOnce := 1
	if a.types[0] == topicsType {
		atOnce = topicsAtOnce
	}
	for some := range slices.Chunk(names, atOnce) {
		if err := s.describeTogether(a, some); err != nil {
			return err
		}
	}
	return nil
}

// describeTogether prints the configs of entities from one request, up to the first that fails.
func (s *byBroker) describeTogether(a configsArgs, names []string) error {
	described, failure := s.requestConfigs(a.types[0], names...)
	cmd, flush := s.cmd.Buffered()
	defer flush()
	for _, name := range names {
		fmt.Fprintln(cmd.Stdout, heading(a, name))
		if failure != nil {
			return failure
		}
		entries, err := s.entriesOf(described[name], a.types[0], name, a.all)
		if err != nil {
			return err
		}
		for _, e := range entries {
			fmt.Fprintln(cmd.Stdout, configLine(e))
		}
	}
	return nil
}

// topicsAtOnce limits a DescribeConfigs request, whose response has about 4 kB for each topic.
const topicsAtOnce = 500

func heading(a configsArgs, name string) string {
	singular := strings.TrimSuffix(a.types[0], "s")
	switch {
	case name == "":
		return fmt.Sprintf("Default configs for %s in the cluster are:", a.types[0])
	case a.all:
		return fmt.Sprintf("All configs for %s %s are:", singular, name)
	}
	return fmt.Sprintf("Dynamic configs for %s %s are:", singular, name)
}

// configLine formats a config with its synonyms, in order of precedence.
func configLine(e kmsg.DescribeConfigsResponseResourceConfig) string {
	synonyms := make([]string, len(e.ConfigSynonyms))
	for i, synonym := range e.ConfigSynonyms {
		source := synonym.Source.String()
		if synonym.Source == kmsg.ConfigSourceGroupConfig {
			source = "DYNAMIC_GROUP_CONFIG" // Java's name
		}
		synonyms[i] = fmt.Sprintf("%s:%s=%s", source, synonym.Name, orNull(synonym.Value))
	}
	return fmt.Sprintf("  %s=%s sensitive=%t synonyms={%s}", e.Name, orNull(e.Value), e.IsSensitive, strings.Join(synonyms, ", "))
}

func orNull(text *string) string {
	if text == nil {
		return "null"
	}
	return *text
}

// allOf names all topics, all groups, or all brokers and their defaults.
func (s *byBroker) allOf(entityType string) ([]string, error) {
	if entityType == groupsType {
		return s.allGroups()
	}
	resp, err := connect.Metadata(context.Background(), s.client, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	var names []string
	if entityType == topicsType {
		for _, t := range resp.Topics {
			if t.Topic != nil {
				names = append(names, *t.Topic)
			}
		}
		sort.Strings(names)
		return names, nil
	}
	sort.Slice(resp.Brokers, func(i, j int) bool { return resp.Brokers[i].NodeID < resp.Brokers[j].NodeID })
	for _, b := range resp.Brokers {
		names = append(names, strconv.Itoa(int(b.NodeID)))
	}
	return append(names, ""), nil
}

// requestConfigs describes entities of one type in one request, and returns the responses by name.
func (s *byBroker) requestConfigs(entityType string, names ...string) (map[string]kmsg.DescribeConfigsResponseResource, error) {
	kind, _ := configResource(entityType, names[0])
	req := cluster.DescribeConfigsRequest(kind, nil, names...)
	req.IncludeSynonyms = true
	resp, err := req.RequestWith(context.Background(), s.client)
	if err != nil {
		return nil, err
	}
	described := map[string]kmsg.DescribeConfigsResponseResource{}
	for _, r := range resp.Resources {
		described[r.ResourceName] = r
	}
	return described, nil
}

// entriesOf returns an entity's overrides, or all its configs, sorted by name.
func (s *byBroker) entriesOf(r kmsg.DescribeConfigsResponseResource, entityType, name string, all bool) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	if entityType == groupsType && name != "" && r.ErrorCode == kerr.InvalidRequest.Code {
		return nil, &cli.ArgumentError{Reason: "The broker does not support group configs: they need consumer in group.coordinator.rebalance.protocols"}
	}
	if r.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		if err := connect.RequireMetadata(context.Background(), s.client); err != nil {
			return nil, err
		}
	}
	if err := cli.CheckResponse(r.ErrorCode, r.ErrorMessage); err != nil {
		return nil, err
	}
	_, own := configResource(entityType, name)
	var entries []kmsg.DescribeConfigsResponseResourceConfig
	for _, e := range r.Configs {
		if all || entityType == loggersType || e.Source == own {
			entries = append(entries, e)
		}
	}
	sort.Slice(entries, func(i, j int) bool { return entries[i].Name < entries[j].Name })
	return entries, nil
}

func (s *byBroker) alter(a configsArgs) error {
	var err error
	if a.types[0] == topicsType || a.types[0] == brokersType || a.types[0] == loggersType || a.types[0] == groupsType {
		err = s.alterConfigs(a)
	} else {
		err = s.alterQuotas(a)
	}
	if err != nil {
		return err
	}
	if a.names[0] == "" {
		fmt.Fprintf(s.cmd.Stdout, "Completed updating default config for %s in the cluster.\n", a.types[0])
	} else {
		fmt.Fprintf(s.cmd.Stdout, "Completed updating config for %s %s.\n", strings.TrimSuffix(a.types[0], "s"), a.names[0])
	}
	return nil
}

func (s *byBroker) alterConfigs(a configsArgs) error {
	described, err := s.requestConfigs(a.types[0], a.names[0])
	if err != nil {
		return err
	}
	existing, err := s.entriesOf(described[a.names[0]], a.types[0], a.names[0], false)
	if err != nil {
		return err
	}
	has := func(key string) bool {
		return slices.ContainsFunc(existing, func(e kmsg.DescribeConfigsResponseResourceConfig) bool { return e.Name == key })
	}
	if a.types[0] == loggersType {
		var unknown []string
		for _, key := range append(slices.Clone(a.remove), keysOf(a.add)...) {
			if !has(key) {
				unknown = append(unknown, key)
			}
		}
		if unknown != nil {
			return &cli.ArgumentError{Reason: "Invalid broker logger(s): " + strings.Join(unknown, ",")}
		}
	}
	if err := checkConfigsExist(a.remove, has); err != nil {
		return err
	}
	kind, _ := configResource(a.types[0], a.names[0])
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, a.names[0]
	for _, add := range a.add {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Op, c.Value = add.key, kmsg.IncrementalAlterConfigOpSet, new(add.value)
		r.Configs = append(r.Configs, c)
	}
	for _, key := range a.remove {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Op, c.Value = key, kmsg.IncrementalAlterConfigOpDelete, new("")
		r.Configs = append(r.Configs, c)
	}
	return cluster.New(s.client).AlterConfigs(context.Background(), false, r)
}

func keysOf(entries []configEntry) []string {
	keys := make([]string, len(entries))
	for i, s := range entries {
		keys[i] = s.key
	}
	return keys
}
