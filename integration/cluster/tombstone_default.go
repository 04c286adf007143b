package cluster

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

// ExpectTombstoneDefault replaces Kafka's default of delete.retention.ms by Barnabas's in a response of
// Kafka, so that the rest can be compared. Setting the config for both would not do, since the synonyms
// show the default too.
func ExpectTombstoneDefault(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.DescribeConfigsResponse:
		for _, resource := range r.Resources {
			if topicref.Lookup(resource.ResourceName).Owner != topicref.Coordinator {
				ExpectTombstoneDefaultIn(resource.Configs)
			}
		}
	case *kmsg.CreateTopicsResponse:
		for _, topic := range r.Topics {
			for i, c := range topic.Configs {
				if topicref.Lookup(topic.Topic).Owner != topicref.Coordinator {
					topic.Configs[i].Value = withTombstoneDefault(c.Name, c.Value)
				}
			}
		}
	}
}

// ExpectTombstoneDefaultIn is ExpectTombstoneDefault for the configs of a broker or an ordinary topic.
func ExpectTombstoneDefaultIn(configs []kmsg.DescribeConfigsResponseResourceConfig) {
	for i, c := range configs {
		configs[i].Value = withTombstoneDefault(c.Name, c.Value)
		for j, s := range c.ConfigSynonyms {
			c.ConfigSynonyms[j].Value = withTombstoneDefault(s.Name, s.Value)
		}
	}
}

func withTombstoneDefault(name string, value *string) *string {
	if strings.HasSuffix(name, "delete.retention.ms") && value != nil && *value == "86400000" {
		return new("604800000")
	}
	return value
}
