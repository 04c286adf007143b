package field

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

// valuesOf returns test values of every size and kind for a config's type.
func valuesOf(setting kmsg.DescribeConfigsResponseResourceConfig) []string {
	var more string
	switch setting.ConfigType {
	case kmsg.ConfigTypeBoolean:
		more = "true|FALSE|yes| true "
	case kmsg.ConfigTypeInt, kmsg.ConfigTypeLong, kmsg.ConfigTypeShort:
		more = "-3|-2|-1|0|1|2|4|13|16|17|21|1024|1048576|2147483647|2147483648|9223372036854775808|abc| 7 |+7|1.0|0x10"
	case kmsg.ConfigTypeDouble:
		more = "-1|0.5|1|1.5|NaN|1e400|inf|0.5d|1_0|abc"
	case kmsg.ConfigTypeList:
		more = "a,b|delete|compact,delete|compact,compact|delete,|,|*|0:1|0:x|0:1,"
	default:
		more = "x|producer|gzip|LogAppendTime|createtime|2.8|4.0|REQUIRED|127.0.0.1:5"
	}
	return append(strings.Split(more, "|"), stringOrEmpty(setting.Value), "")
}

// validation is a broker's response to a validate-only config change.
type validation struct {
	Code    int16
	Message string
}

func validateChange(c *conn, kind kmsg.ConfigResourceType, name, key string, op kmsg.IncrementalAlterConfigOp, to string) validation {
	c.t.Helper()
	req := withVersion(1, kmsg.NewPtrIncrementalAlterConfigsRequest())
	req.ValidateOnly = true
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{configChange(key, op, to)}}}
	got := roundTrip[*kmsg.IncrementalAlterConfigsResponse](c, req).Resources[0]
	return validation{got.ErrorCode, strings.ReplaceAll(stringOrEmpty(got.ErrorMessage), "'"+name+"'", "'NAME'")}
}

// dynamicConfigs returns the configs of a resource that may change while the broker runs.
func dynamicConfigs(c *conn, kind kmsg.ConfigResourceType, name string) (dynamic []kmsg.DescribeConfigsResponseResourceConfig) {
	req := withVersion(4, kmsg.NewPtrDescribeConfigsRequest())
	req.IncludeSynonyms, req.IncludeDocumentation = true, false
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	for _, setting := range roundTrip[*kmsg.DescribeConfigsResponse](c, req).Resources[0].Configs {
		if !setting.ReadOnly {
			dynamic = append(dynamic, setting)
		}
	}
	return dynamic
}

// differentMessages are configs that Barnabas rejects with its own message, since Kafka's is
// accidental ("begin 0, end -1, length 3", "/ by zero") or names Java classes.
var differentMessages = []string{"advertised.listeners", "listener.security.protocol.map", "max.connections.per.ip.overrides", "log.cleaner.threads"}

// validatedDifferently are the configs left out of the comparison: those that name Java classes,
// tiered storage limits, passwords and listeners. For passwords, Barnabas requires the encoder
// secret earlier than Kafka does. For listeners, Kafka accepts some that it then cannot open, and
// advertises addresses where nothing listens.
var validatedDifferently = []string{"listeners", "metric.reporters", "principal.builder.class", "ssl.engine.factory.class", "sasl.jaas.config", "log.local.retention.ms", "log.local.retention.bytes"}

// BR-058, BR-074: every dynamic topic, broker and cluster-default config is accepted or rejected as
// by Apache Kafka, with the same message.
func TestEveryConfigIsValidatedAsByKafka(t *testing.T) {
	needApache(t)
	mine, theirs := dial(t, ours().Brokers[0].Addr), dial(t, apache().Brokers[0].Addr)
	myTopic, theirTopic := newTopic(t, ours().Brokers[0].Addr, 1), newTopic(t, apache().Brokers[0].Addr, 1)
	asked := 0
	for _, of := range []struct {
		kind       kmsg.ConfigResourceType
		mine, them string
		like       string // name of the resource that supplies the list of configs to try
	}{
		{kmsg.ConfigResourceTypeTopic, myTopic, theirTopic, theirTopic},
		{kmsg.ConfigResourceTypeBroker, "1", "1", "1"},
		{kmsg.ConfigResourceTypeBroker, "", "", "1"},
	} {
		for _, setting := range dynamicConfigs(theirs, of.kind, of.like) {
			if slices.Contains(validatedDifferently, setting.Name) {
				continue
			}
			for _, to := range valuesOf(setting) {
				for _, op := range []kmsg.IncrementalAlterConfigOp{kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract} {
					asked++
					want, got := validateChange(theirs, of.kind, of.them, setting.Name, op, to), validateChange(mine, of.kind, of.mine, setting.Name, op, to)
					if slices.Contains(differentMessages, setting.Name) && want.Code != 0 {
						want.Message, got.Message = "", ""
					}
					assert.Equal(t, want, got, "%v of %v %q, operation %v: %s=%q", setting.ConfigType, of.kind, of.mine, op, setting.Name, to)
				}
			}
		}
	}
	assert.Greater(t, asked, 3000)
}

// BR-058: setting a config to its current value changes its source and synonyms as in Apache Kafka.
// Deleting it restores them.
func TestConfigSourcesAndSynonymsMatchKafka(t *testing.T) {
	needApache(t)
	alter := func(c *conn, kind kmsg.ConfigResourceType, name string, op kmsg.IncrementalAlterConfigOp, settings []kmsg.DescribeConfigsResponseResourceConfig) {
		req := withVersion(1, kmsg.NewPtrIncrementalAlterConfigsRequest())
		of := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
		for _, setting := range settings {
			of.Configs = append(of.Configs, configChange(setting.Name, op, stringOrEmpty(setting.Value)))
		}
		req.Resources = append(req.Resources, of)
		got := roundTrip[*kmsg.IncrementalAlterConfigsResponse](c, req).Resources[0]
		require.Zero(c.t, got.ErrorCode, stringOrEmpty(got.ErrorMessage))
	}
	for what, of := range map[string]struct {
		kind               kmsg.ConfigResourceType
		resource, describe string
	}{
		"topic": {kind: kmsg.ConfigResourceTypeTopic}, "broker": {kmsg.ConfigResourceTypeBroker, "1", "1"}, "all brokers": {kmsg.ConfigResourceTypeBroker, "", "1"},
	} {
		t.Run(what, func(t *testing.T) {
			reported := func(addr string) (during, after []kmsg.DescribeConfigsResponseResourceConfig) {
				c, resource, describe := dial(t, addr), of.resource, of.describe
				if of.kind == kmsg.ConfigResourceTypeTopic {
					resource = newTopic(t, addr, 1)
					describe = resource
				}
				settings := slices.DeleteFunc(dynamicConfigs(c, of.kind, describe), func(s kmsg.DescribeConfigsResponseResourceConfig) bool {
					return s.IsSensitive || s.Value == nil || strings.HasPrefix(s.Name, "ssl.") || strings.HasPrefix(s.Name, "sasl.") || strings.Contains(s.Name, "listener") || strings.HasPrefix(s.Name, "remote.") ||
						slices.Contains(validatedDifferently, s.Name)
				})
				require.Greater(t, len(settings), 20)
				alter(c, of.kind, resource, kmsg.IncrementalAlterConfigOpSet, settings)
				set := func() bool {
					during = dynamicConfigs(c, of.kind, describe)
					return slices.ContainsFunc(during, func(s kmsg.DescribeConfigsResponseResourceConfig) bool {
						return s.Name == settings[0].Name && s.Source != settings[0].Source
					})
				}
				cluster.Eventually(t, patience, set, "the settings of %s are told", what)
				alter(c, of.kind, resource, kmsg.IncrementalAlterConfigOpDelete, settings)
				gone := func() bool {
					after = dynamicConfigs(c, of.kind, describe)
					return slices.ContainsFunc(after, func(s kmsg.DescribeConfigsResponseResourceConfig) bool {
						return s.Name == settings[0].Name && s.Source == settings[0].Source
					})
				}
				cluster.Eventually(t, patience, gone, "the settings of %s are taken back", what)
				return during, after
			}
			during, after := reported(ours().Brokers[0].Addr)
			duringThere, afterThere := reported(apache().Brokers[0].Addr)
			cluster.ExpectTombstoneDefaultIn(duringThere)
			cluster.ExpectTombstoneDefaultIn(afterThere)
			assertSameConfigs(t, duringThere, during)
			assertSameConfigs(t, afterThere, after)
		})
	}
}

// assertSameConfigs asserts that two lists have equal configs. It skips configs that hold
// addresses, which differ between runs.
func assertSameConfigs(t *testing.T, want, got []kmsg.DescribeConfigsResponseResourceConfig) {
	t.Helper()
	byName := map[string]kmsg.DescribeConfigsResponseResourceConfig{}
	for _, setting := range got {
		byName[setting.Name] = setting
	}
	require.Len(t, got, len(want))
	for _, setting := range want {
		if !strings.Contains(setting.Name, "listeners") {
			assert.Equal(t, setting, byName[setting.Name], setting.Name)
		}
	}
}
