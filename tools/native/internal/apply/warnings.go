package apply

import (
	"slices"

	"barnabas/internal/protocol/acl"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/security"
	"barnabas/tools/workflow/definitions"
)

// warnings checks all changes of the plan. The number of its requests does not grow with that of the changes.
func (found *comparison) warnings(c *command.Call) []warning.Effect {
	var effects warning.Effects
	var configs []*definitions.Change
	var added, removed []acl.Binding
	placements := map[int16]warning.List{} // by replication factor
	placement := func(topic string) warning.List {
		factor := found.files.Topics[topic].Factor
		if _, checked := placements[factor]; !checked {
			placements[factor] = warning.NewPartitions(c.Ctx, c.Cluster, int(factor))
		}
		return placements[factor]
	}
	for _, change := range slices.Concat(found.Requests...) {
		topic := "topic " + change.Topic
		switch change.Action {
		case definitions.AddACL:
			added = append(added, change.ACL)
		case definitions.RemoveACL:
			removed = append(removed, change.ACL)
		case definitions.CreateTopic:
			effects.Add(topic, warning.CreateTopic(c.Ctx, c.Cluster, found.files.TopicSpec(change.Topic), c.ControllerID)...)
			effects.Add(topic, placement(change.Topic)...)
		case definitions.SetPartitions:
			effects.Add(topic, warning.AddPartitions(change.Topic)...)
			effects.Add(topic, placement(change.Topic)...)
		case definitions.DeleteTopic:
			effects.Add(topic, warning.DeleteListedTopic(change.Topic)...)
		case definitions.SetConfig, definitions.RemoveConfig:
			configs = append(configs, change)
		case definitions.SetQuota, definitions.RemoveQuota:
			entity := change.Entity.Parts()
			effects.Add(security.EntityText(entity), warning.Quotas(entity, found.files.QuotaOps([]*definitions.Change{change}))...)
		}
	}
	for _, e := range warning.ConfigsOfTopics(c.Ctx, c.Cluster, found.state.Topics, found.files.ConfigChanges(configs)) {
		for _, topic := range e.Subjects {
			effects.Add("topic "+topic, e.Warning)
		}
	}
	var policy cluster.ACLPolicy
	if len(added) > 0 {
		ctx, cancel := warning.Bounded(c.Ctx)
		defer cancel()
		policy, _ = c.Cluster.ACLPolicy(ctx) // unknown without DescribeConfigs
	}
	for b, list := range warning.ManyACLs(policy, found.state.ACLs, added, true) {
		effects.Add(security.ACLChange("", b).Name, list...)
	}
	// A last ACL is confirmed whatever the policy, which was read from only one of the brokers.
	for b, list := range warning.ManyACLs(cluster.ACLPolicy{}, slices.Concat(found.state.ACLs, added), removed, false) {
		effects.Add(security.ACLChange("", b).Name, list...)
	}
	return effects.All
}
