package mirror

// The start offsets of share groups are synced like committed offsets. This file has the rest.

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/extension"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// servedHere leaves out the share groups if they cannot run here, so that they hold nothing up.
func (p *pass) servedHere(groups []SourceGroup) []SourceGroup {
	return slices.DeleteFunc(slices.Clone(groups), func(g SourceGroup) bool { return g.Share != nil && p.withoutShares })
}

// shareGroupsOf returns the share groups of some topics, with the offsets of only those.
func shareGroupsOf(groups []SourceGroup, topics map[string]bool) (list []SourceGroup) {
	for _, g := range groups {
		if g.Share == nil {
			continue
		}
		if g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o mirrors.Offset) bool { return !topics[o.Topic] }); len(g.Offsets) > 0 {
			list = append(list, g)
		}
	}
	return list
}

// validConfigs divides a group's overrides by whether this cluster accepts them.
func (p *pass) validConfigs(g SourceGroup) (valid zkstate.EntityConfig, refused []string) {
	valid, all := zkstate.EntityConfig{}, p.cfg.CheckGroupConfigs(g.Share.Configs) == nil
	for _, key := range sortedKeys(g.Share.Configs) {
		if valid[key] = g.Share.Configs[key]; !all && p.cfg.CheckGroupConfigs(valid) != nil {
			refused = append(refused, key+"="+valid[key])
			delete(valid, key)
		}
	}
	return valid, refused
}

func groupConfigPath(group string) string {
	return zkstate.EntityPath(zkstate.GroupEntity, zkstate.GroupEntityName(group))
}

// syncShareConfigs sets the overrides that share groups have at the source, and removes none.
func (p *pass) syncShareConfigs(found sourceState) {
	groups := shareGroupsOf(found.groups, setOf(namesOf(p.in(mirrors.Following))))
	groups = slices.DeleteFunc(groups, func(g SourceGroup) bool { return p.withoutShares || len(g.Share.Configs) == 0 })
	path := func(g SourceGroup) string { return groupConfigPath(g.Group) }
	stored, err := readEach(p, groups, path)
	for i := 0; i < len(groups) && err == nil; i++ {
		g, configs := groups[i], zkstate.EntityConfig{}
		was, _ := zkstate.DecodeEntityConfig(stored[i].Data) // brokers ignore a malformed znode
		valid, _ := p.validConfigs(g)
		maps.Copy(configs, was)
		if maps.Copy(configs, valid); maps.Equal(configs, was) {
			continue
		}
		var parent []zkstate.Result // brokers watch it
		if parent, err = read(p, zkstate.Get(zkstate.GroupConfigsPath)); err == nil {
			ops := []zkstate.Op{put(zkstate.GroupConfigsPath, nil, parent[0]), put(path(g), configs.Encode(), stored[i])}
			p.write([]change{{g.Offsets[0].Topic, ops, fmt.Sprintf("copied the configs of its share group %q", g.Group)}})
		}
	}
	p.fail("", err)
}

func (p *pass) warnOfShareGroups(groups []SourceGroup, topics map[string]bool, r *mirrors.Result) {
	if p.mirror.Source.Backup != nil { // the plan of a restore has these
		return
	}
	var unserved []string
	for _, g := range listed(shareGroupsOf(groups, topics)) {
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
	warnOf(r, mirrors.WithoutShareGroups, unserved)
}
