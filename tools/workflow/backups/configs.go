package backups

import (
	"maps"
	"slices"
	"strconv"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/topiccopy"
	"barnabas/tools/cluster"
)

// Overrides returns the overrides with which a topic behaves as at the point, on brokers with some defaults.
func (t PlannedTopic) Overrides(here mirrorstate.Defaults) map[string]string {
	overrides := map[string]string{}
	for name, value := range t.Defaults {
		value = mirrorstate.LocalValue(name, value)
		if topiccopy.Of(name).DefaultMatters(t.Config("cleanup.policy")) && !here.Has(name, value) {
			overrides[name] = value
		}
	}
	for name, value := range t.Configs {
		overrides[name] = mirrorstate.LocalValue(name, value)
	}
	return overrides
}

// ConfigChanges returns what gives an existing topic the point's configs.
func (t PlannedTopic) ConfigChanges(existing cluster.Topic, here mirrorstate.Defaults) (set []cluster.Setting, remove []string) {
	wanted, has := t.Overrides(here), map[string]bool{}
	if n, _ := strconv.Atoi(wanted["min.insync.replicas"]); n > existing.ReplicationFactor {
		wanted["min.insync.replicas"] = strconv.Itoa(existing.ReplicationFactor)
	}
	for _, s := range existing.Overrides {
		has[s.Name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(existing.Settings)) {
		_, own := t.Configs[name]
		switch value, needed := wanted[name]; {
		case topiccopy.Of(name).StaysInPlace:
		case needed && (existing.Settings[name] != value || own && !has[name]):
			set = append(set, cluster.Setting{Name: name, Value: value})
		case !needed && has[name]:
			remove = append(remove, name)
		}
	}
	return set, remove
}
