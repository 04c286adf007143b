package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/output"
)

func TestAConfigShowsItsSourceAndDefault(t *testing.T) {
	value, file, unset := output.Textf("1"), output.Textf("2"), output.Textf("3")
	line := configLineOf(cluster.DescribedSetting{Name: "retention.ms", Value: value, Source: kmsg.ConfigSourceDynamicTopicConfig, Synonyms: []cluster.SettingSource{
		{Name: "retention.ms", Value: value, Source: kmsg.ConfigSourceDynamicTopicConfig},
		{Name: "log.retention.ms", Value: file, Source: kmsg.ConfigSourceStaticBrokerConfig},
		{Name: "log.retention.ms", Value: unset, Source: kmsg.ConfigSourceDefaultConfig},
	}})
	assert.Equal(t, configLine{Name: "retention.ms", Value: value, Source: "topic", Default: unset}, line)
	assert.Nil(t, configLineOf(cluster.DescribedSetting{Value: value, Source: kmsg.ConfigSourceStaticBrokerConfig}).Default, "not told")
	assert.Equal(t, "(hidden)", configValueText(configLine{Sensitive: true}))
}

func TestADefaultIsShownInTheUnitOfItsConfig(t *testing.T) {
	week := []cluster.SettingSource{{Name: "log.retention.hours", Value: new("168"), Source: kmsg.ConfigSourceDefaultConfig}}
	for name, want := range map[string]string{
		"log.retention.ms": "604800000", "retention.ms": "604800000", "log.retention.minutes": "10080", "log.retention.hours": "168",
	} {
		assert.Equal(t, &want, configLineOf(cluster.DescribedSetting{Name: name, Synonyms: week}).Default, name)
	}
}

func TestDiffSkipsEqualAndHiddenConfigs(t *testing.T) {
	left := []configLine{{Name: "a", Value: output.Textf("1")}, {Name: "b", Value: output.Textf("2")}, {Name: "c", Value: output.Textf("3")}, {Name: "secret", Sensitive: true, Value: output.Textf("x")}, {Name: "e"}}
	right := []configLine{{Name: "a", Value: output.Textf("1")}, {Name: "b", Value: output.Textf("5")}, {Name: "d", Value: output.Textf("4")}, {Name: "secret", Sensitive: true, Value: output.Textf("y")}, {Name: "e"}}
	assert.Equal(t, []diffLine{{"b", output.Textf("2"), output.Textf("5")}, {"c", output.Textf("3"), nil}, {"d", nil, output.Textf("4")}}, differing(left, right))
	assert.Empty(t, differing(left, left))
}
