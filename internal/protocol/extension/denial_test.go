package extension

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestADenialKeepsItsTextAndIsReadBack(t *testing.T) {
	for text, denial := range map[string]Denial{
		"Write on Topic orders":                    {"Write", "Topic", "orders"},
		"DescribeConfigs on Cluster kafka-cluster": {"DescribeConfigs", "Cluster", "kafka-cluster"},
		"Read on Group based on a name":            {"Read", "Group", "based on a name"},
		"Read on Group ":                           {"Read", "Group", ""},
	} {
		assert.Equal(t, text, denial.String())
		assert.Equal(t, denial, ParseDenial(text))
	}
	assert.Zero(t, ParseDenial(""))
}
