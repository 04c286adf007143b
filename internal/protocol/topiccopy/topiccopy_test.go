package topiccopy

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/config"
)

func topicConfigs() (all []string) {
	for _, k := range config.Topic.Keys() {
		all = append(all, k.Name)
	}
	return all
}

// faults lists where the Table does not have each of the configs once.
func faults(configs []string) (found []string) {
	rules := map[string]int{}
	for _, name := range names(func(Rule) bool { return true }) {
		rules[name]++
		if !slices.Contains(configs, name) {
			found = append(found, fmt.Sprintf("topiccopy.Table has %s, which is no topic config", name))
		}
	}
	for _, name := range configs {
		if rules[name] != 1 {
			found = append(found, fmt.Sprintf("topic config %s needs one rule in topiccopy.Table, which says how mirrors and backups copy it; it has %d", name, rules[name]))
		}
	}
	return found
}

func TestEveryTopicConfigHasOneRule(t *testing.T) {
	assert.Empty(t, faults(topicConfigs()))
	for _, r := range Table {
		assert.NotEmpty(t, r.Reason, "%v", r.Names)
		assert.False(t, r.Deletes && !r.CopiesDefault(), "another default of %v would delete records of a copy", r.Names)
	}
}

func TestAMadeUpTopicConfigIsNoticed(t *testing.T) {
	assert.Equal(t, []string{"topic config made.up.ms needs one rule in topiccopy.Table, which says how mirrors and backups copy it; it has 0"},
		faults(append(topicConfigs(), "made.up.ms")))
	assert.Equal(t, []string{"topiccopy.Table has cleanup.policy, which is no topic config"}, faults(topicConfigs()[1:]))
}

func TestWhichDefaultsMatter(t *testing.T) {
	for _, c := range []struct {
		name, policy string
		want         bool
	}{
		{"retention.ms", "delete", true},
		{"delete.retention.ms", "delete", false},
		{"delete.retention.ms", "compact,delete", true},
		{"segment.bytes", "delete", false},
		{"redpanda.remote.read", "delete", false},
	} {
		assert.Equal(t, c.want, Of(c.name).DefaultMatters(c.policy), "%s with %s", c.name, c.policy)
	}
}
