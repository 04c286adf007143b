package definitions

import (
	"maps"
	"slices"

	"barnabas/tools/cluster"
	"barnabas/zkstate/admin"
)

// This file gives the changes of a request the form that the brokers and the warnings take.

// TopicSpec returns what creates a listed topic.
func (s *Set) TopicSpec(name string) cluster.TopicSpec {
	t := s.Topics[name]
	spec := cluster.TopicSpec{Name: name, Partitions: t.Partitions, ReplicationFactor: t.Factor}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		spec.Settings = append(spec.Settings, cluster.Setting{Name: key, Value: t.Configs[key].Value})
	}
	return spec
}

// ConfigChanges groups changes of configs by topic.
func (s *Set) ConfigChanges(changes []*Change) (all []cluster.TopicConfigChange) {
	for run := range runs(changes, func(a, b *Change) bool { return a.Topic == b.Topic }) {
		one := cluster.TopicConfigChange{Topic: run[0].Topic}
		for _, c := range run {
			if c.Action == RemoveConfig {
				one.Remove = append(one.Remove, c.Key)
			} else {
				one.Set = append(one.Set, cluster.Setting{Name: c.Key, Value: s.Topics[c.Topic].Configs[c.Key].Value})
			}
		}
		all = append(all, one)
	}
	return all
}

// QuotaSpecs converts changes of quotas, in which those of one entity are neighbours.
func (s *Set) QuotaSpecs(changes []*Change) (specs []admin.QuotaSpec) {
	for run := range runs(changes, sameEntity) {
		specs = append(specs, admin.QuotaSpec{Entity: run[0].Entity.Parts(), Ops: s.QuotaOps(run)})
	}
	return specs
}

// QuotaOps converts the changes of one entity's quotas.
func (s *Set) QuotaOps(changes []*Change) (ops []admin.QuotaOp) {
	for _, c := range changes {
		ops = append(ops, admin.QuotaOp{Key: c.Key, Value: s.Quotas[Quota{c.Entity, c.Key}].Value, Remove: c.Action == RemoveQuota})
	}
	return ops
}
