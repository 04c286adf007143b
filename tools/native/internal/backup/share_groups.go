package backup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/backups"
)

// planShareGroups leaves the share groups out if this cluster cannot serve them. A restore overwrites
// nothing, so only those that are new here get their configs.
func planShareGroups(c *command.Call, d *restoration) error {
	content, err := d.request.Select(d.point) // it also has the partitions without a start offset
	if err != nil || len(content.Groups) == 0 || !d.request.Wants(backups.Groups) {
		return err
	}
	d.shares = map[string]bool{}
	groups := slices.DeleteFunc(content.Groups, func(g mirrorstate.GroupOffsets) bool { return g.Share == nil })
	for _, g := range groups {
		d.shares[g.Group] = true
	}
	if len(groups) > 0 && lacksShareGroups(c) {
		d.Warnings = append(d.Warnings, mirrorstate.WithoutShareGroups+": "+output.FirstFew(slices.Sorted(maps.Keys(d.shares))))
		groups, d.plan.Groups = nil, slices.DeleteFunc(d.plan.Groups, func(g mirrorstate.GroupOffsets) bool { return g.Share != nil })
	}
	listed, err := kadm.NewClient(c.Client).ListGroups(c.Ctx)
	for _, g := range d.plan.Groups {
		if here, exists := listed[g.Group]; exists && d.shares[g.Group] != (here.ProtocolType == "share") {
			d.problem("group %s is a share group only here or only in the backup; delete it here, or use --exclude-group", g.Group)
		}
	}
	for _, g := range groups {
		d.Warnings = append(d.Warnings, g.ShareWarnings(func(topic string) bool { return d.exists(topic) || slices.Contains(d.plan.Names(), topic) })...)
		var configs []string
		for _, key := range slices.Sorted(maps.Keys(g.Share.Configs)) {
			configs = append(configs, key+"="+g.Share.Configs[key])
		}
		if _, exists := listed[g.Group]; exists && len(configs) > 0 {
			d.note("Share group %s exists here, and keeps its configs. The restore point has %s.", g.Group, output.FirstFew(configs))
		} else if len(configs) > 0 {
			d.note("Share group %s gets the configs %s.", g.Group, output.FirstFew(configs))
			d.newShares = append(d.newShares, g)
		}
	}
	return err
}

// lacksShareGroups reports whether a broker is known not to serve them.
func lacksShareGroups(c *command.Call) bool {
	brokers, _ := kadm.NewClient(c.Client).ApiVersions(c.Ctx)
	return slices.ContainsFunc(brokers.Sorted(), func(b kadm.BrokerApiVersions) bool {
		_, served := b.KeyMaxVersion(kmsg.AlterShareGroupOffsets.Int16())
		return b.Err == nil && !served
	})
}

// restoreShareConfigs sets each config by itself, since this cluster may have other bounds for some.
func restoreShareConfigs(c *command.Call, d *restoration) {
	for _, g := range d.newShares {
		for _, key := range slices.Sorted(maps.Keys(g.Share.Configs)) {
			req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Group,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new(g.Share.Configs[key])}},
			}}}
			resp, err := req.RequestWith(c.Ctx, c.Client)
			if err == nil && len(resp.Resources) > 0 {
				err = cluster.ErrorOf(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
			}
			if err != nil {
				d.Warnings = append(d.Warnings, fmt.Sprintf("share group %s did not get %s=%s: %s", g.Group, key, g.Share.Configs[key], cluster.Explain(err)))
			}
		}
	}
}

func restoreStartOffsets(c *command.Call, g mirrorstate.GroupOffsets) error {
	offsets := map[plan.Partition]int64{}
	for _, o := range g.Offsets {
		offsets[plan.Partition{Topic: o.Topic, ID: o.Partition}] = o.Offset
	}
	return c.Cluster.SetStartOffsets(c.Ctx, g.Group, offsets)
}
