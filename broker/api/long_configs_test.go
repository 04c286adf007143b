package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLongConfigsResponseEncodesShortValuesAsKmsgDoes(t *testing.T) {
	resp := &kmsg.DescribeConfigsResponse{Version: longConfigsVersion, ThrottleMillis: 7, Resources: []kmsg.DescribeConfigsResponseResource{
		{ErrorCode: 29, ErrorMessage: new("denied"), ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"},
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", Configs: []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: "secret", IsSensitive: true, Source: kmsg.ConfigSourceDynamicTopicConfig},
			{Name: "list", Value: new(""), ReadOnly: true, Source: kmsg.ConfigSourceDefaultConfig, ConfigType: kmsg.ConfigTypeList, Documentation: new("text"),
				ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{{Name: "a", Value: new("b"), Source: kmsg.ConfigSourceStaticBrokerConfig}, {Name: "c"}}},
		}},
	}}
	assert.Equal(t, resp.AppendTo(nil), longConfigsResponse{resp}.AppendTo(nil))
}
