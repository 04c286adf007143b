package mirror

import (
	"maps"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/topiccopy"
	"barnabas/zkstate"
)

// configPath is the znode with a topic's config overrides.
func configPath(t *topicCopy) string { return zkstate.EntityPath(zkstate.TopicEntity, t.name) }

// configOps returns the writes that apply the source's configs to an existing topic's stored overrides.
// It returns none if they would change nothing.
func (p *pass) configOps(t *topicCopy, source SourceConfigs, stored zkstate.Result) (ops []zkstate.Op, err error) {
	var old zkstate.EntityConfig
	if stored.Err == nil {
		old, err = zkstate.DecodeEntityConfig(stored.Data)
		if err != nil {
			return nil, err
		}
	}
	configs, err := p.cfg.copyConfigs(source, old, t.FailbackEpoch > 0)
	if err != nil || maps.Equal(configs, old) {
		return nil, err
	}
	return setConfigs(t, configs, stored), nil
}

// setConfigs returns the writes that replace a topic's overrides, and notify the brokers.
func setConfigs(t *topicCopy, configs zkstate.EntityConfig, stored zkstate.Result) []zkstate.Op {
	return []zkstate.Op{setOrCreate(configPath(t), configs.Encode(), stored), zkstate.ConfigNotification(zkstate.TopicEntity, t.name)}
}

// recordOverrides returns those of a topic's stored overrides that decide which records it keeps or
// accepts (topiccopy.WithDefaults). It returns nil if the znode is malformed.
func recordOverrides(stored zkstate.Result) map[string]string {
	overrides := effectiveConfigs(nil, stored)
	maps.DeleteFunc(overrides, func(name, _ string) bool { return !topiccopy.Of(name).CopiesDefault() })
	return overrides
}

// restoreOps returns the writes that put back the overrides that a drill has saved, if they have changed.
// Other overrides stay. The next sync would do that too, but the source may be lost.
func restoreOps(t *topicCopy, stored zkstate.Result) []zkstate.Op {
	if t.Drill.Configs == nil || maps.Equal(t.Drill.Configs, recordOverrides(stored)) {
		return nil
	}
	configs := zkstate.EntityConfig{}
	maps.Copy(configs, effectiveConfigs(nil, stored))
	maps.DeleteFunc(configs, func(name, _ string) bool { return topiccopy.Of(name).CopiesDefault() })
	maps.Copy(configs, t.Drill.Configs)
	return setConfigs(t, configs, stored)
}

// configChanges returns an unwritten change for each following topic whose overrides must change to
// match the source's described configs. Each applies only while the topic's znode is unchanged, so not
// after a promotion. A topic's error is noted in the pass.
func (p *pass) configChanges(described map[string]SourceConfigs) (changes []change) {
	topics := filter(p.inState(mirrorstate.Following), func(t *topicCopy) bool {
		_, found := described[t.name]
		return found && p.isAtSource(t)
	})
	stored, err := readEach(p, topics, configPath)
	if err != nil {
		p.fail("", err)
		return nil
	}
	for i, t := range topics {
		ops, err := p.configOps(t, described[t.name], stored[i])
		p.fail(t.name, err)
		if len(ops) > 0 {
			ops = append(ops, zkstate.Check(t.path, t.version))
			changes = append(changes, change{t.name, ops, "copied its changed configs"})
		}
	}
	return changes
}
