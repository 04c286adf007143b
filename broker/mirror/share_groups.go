package mirror

// The start offsets of share groups are synced like committed offsets. This file has the rest.

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// servedHere returns the groups that can run in this cluster. That excludes the share groups unless
// every broker serves them, so that they hold nothing up.
func (p *pass) servedHere(groups []SourceGroup) []SourceGroup {
	return filter(groups, func(g SourceGroup) bool { return g.Share == nil || !p.withoutShares })
}

// shareGroupsOf returns the share groups that have offsets for some topics, each with only those offsets.
func shareGroupsOf(groups []SourceGroup, topics map[string]bool) (list []SourceGroup) {
	for _, g := range groups {
		if g.Share == nil {
			continue
		}
		g.Offsets = filter(g.Offsets, func(o mirrorstate.Offset) bool { return topics[o.Topic] })
		if len(g.Offsets) > 0 {
			list = append(list, g)
		}
	}
	return list
}

// validConfigs divides a share group's overrides at the source by whether this cluster accepts them.
// Some are valid only together, so all are tried at once first. Otherwise they are added one by one,
// and each that makes the set invalid is refused, as "key=value".
func (p *pass) validConfigs(g SourceGroup) (valid zkstate.EntityConfig, refused []string) {
	valid = zkstate.EntityConfig{}
	allValid := p.cfg.CheckGroupConfigs(g.Share.Configs) == nil
	for _, key := range slices.Sorted(maps.Keys(g.Share.Configs)) {
		valid[key] = g.Share.Configs[key]
		if !allValid && p.cfg.CheckGroupConfigs(valid) != nil {
			refused = append(refused, key+"="+valid[key])
			delete(valid, key)
		}
	}
	return valid, refused
}

// groupConfigPath is the znode with a group's config overrides.
func groupConfigPath(group string) string {
	return zkstate.EntityPath(zkstate.GroupEntity, zkstate.GroupEntityName(group))
}

// syncShareConfigs gives the share groups of following topics the valid overrides that they have at
// the source. It removes no override here.
func (p *pass) syncShareConfigs(found sourceState) {
	if p.withoutShares {
		return
	}
	groups := shareGroupsOf(found.groups, lists.Set(namesOf(p.inState(mirrorstate.Following))))
	groups = filter(groups, func(g SourceGroup) bool { return len(g.Share.Configs) > 0 })
	stored, err := readEach(p, groups, func(g SourceGroup) string { return groupConfigPath(g.Group) })
	if err != nil {
		p.fail("", err)
		return
	}
	for i, g := range groups {
		old, _ := zkstate.DecodeEntityConfig(stored[i].Data) // brokers ignore a malformed znode
		valid, _ := p.validConfigs(g)
		configs := zkstate.EntityConfig{}
		maps.Copy(configs, old)
		maps.Copy(configs, valid)
		if maps.Equal(configs, old) {
			continue
		}
		// Brokers watch the parent, so it is written too.
		parent, err := read(p, zkstate.Get(zkstate.GroupConfigsPath))
		if err != nil {
			p.fail("", err)
			return
		}
		ops := []zkstate.Op{
			setOrCreate(zkstate.GroupConfigsPath, nil, parent[0]),
			setOrCreate(groupConfigPath(g.Group), configs.Encode(), stored[i]),
		}
		p.write([]change{{g.Offsets[0].Topic, ops, fmt.Sprintf("copied the configs of its share group %q", g.Group)}})
	}
}

// warnOfShareGroups adds warnings to r about the share groups of some topics: that this cluster cannot
// serve them, or that they lack start offsets or have configs that are not valid here.
func (p *pass) warnOfShareGroups(groups []SourceGroup, topics map[string]bool, r *mirrorstate.Result) {
	if p.restoresBackup() { // the plan of a restore has these
		return
	}
	var unserved []string
	for _, g := range capList(shareGroupsOf(groups, topics)) {
		if p.withoutShares {
			unserved = append(unserved, g.Group)
			continue
		}
		for _, text := range g.StartWarnings() {
			r.Warnings = append(r.Warnings, extension.Clip(text))
		}
		_, refused := p.validConfigs(g)
		warnOf(r, fmt.Sprintf("these configs of share group %q are not valid here, and are not copied", g.Group), refused)
	}
	warnOf(r, mirrorstate.WithoutShareGroups, unserved)
}
