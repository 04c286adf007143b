package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"barnabas/internal/base/topiccopy"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

func configPath(t *copied) string { return zkstate.EntityPath(zkstate.TopicEntity, t.name) }

// copyConfigs returns a topic's overrides with the source's applied. A key that the source does not list
// stays as it is. A failback does not take back an override that only repeats the default here, since
// the other cluster needed it for its copy.
func (c *CoordinatorConfig) copyConfigs(source SourceConfigs, stored zkstate.EntityConfig, failback bool) (zkstate.EntityConfig, error) {
	if source.Err != nil {
		return nil, fmt.Errorf("cannot read its configs at the source: %w", source.Err)
	}
	for _, name := range []string{"cleanup.policy", "retention.ms"} {
		if _, given := source.Values[name]; !given {
			return nil, fmt.Errorf("the source does not tell its %s", name)
		}
	}
	configs, defaults := zkstate.EntityConfig{}, c.Defaults()
	maps.Copy(configs, stored)
	for _, name := range sortedKeys(source.Values) {
		rule := topiccopy.Of(name)
		value := mirrors.LocalValue(name, source.Values[name])
		effective := rule.DefaultMatters(source.Values["cleanup.policy"])
		_, known := c.Configs.TopicKey(name)
		_, set := stored[name]
		switch {
		case !known, !rule.Mirrored():
		case rule.Mode == topiccopy.AddOnly && (set || !c.Tiering):
		case failback && !set && defaults.Has(name, value):
		case !source.Overrides[name] && (!effective || defaults.Has(name, value)):
			delete(configs, name)
		default:
			if err := c.Configs.CheckTopic(name, value); err == nil {
				configs[name] = value
			} else if effective {
				return nil, fmt.Errorf("its configs at the source are not valid here: %w", err)
			}
		}
	}
	if err := c.Configs.CheckTopicTogether(configs); err != nil {
		return nil, fmt.Errorf("its configs at the source are not valid here: %w", err)
	}
	return configs, nil
}

// initialConfigs returns the overrides of a new copy. Its min.insync.replicas is at most its replicas.
func (c *CoordinatorConfig) initialConfigs(source SourceConfigs, replicas int) (zkstate.EntityConfig, error) {
	configs, err := c.copyConfigs(source, source.Initial, false)
	if n, _ := strconv.Atoi(configs["min.insync.replicas"]); n > replicas {
		configs["min.insync.replicas"] = strconv.Itoa(replicas)
	}
	return configs, err
}

// configOps returns the writes that update an existing topic's configs, if any are needed.
func (p *pass) configOps(t *copied, source SourceConfigs, stored zkstate.Result) (ops []zkstate.Op, err error) {
	var old zkstate.EntityConfig
	if stored.Err == nil {
		if old, err = zkstate.DecodeEntityConfig(stored.Data); err != nil {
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
func setConfigs(t *copied, configs zkstate.EntityConfig, stored zkstate.Result) []zkstate.Op {
	notification := zkstate.ConfigChange{Type: zkstate.TopicEntity, Name: t.name}
	return []zkstate.Op{put(configPath(t), configs.Encode(), stored),
		zkstate.CreateSequential(zkstate.ConfigChangesPath+"/config_change_", notification.Encode())}
}

// recordOverrides returns the stored overrides of topiccopy.WithDefaults, or nil if they are malformed.
func recordOverrides(stored zkstate.Result) map[string]string {
	overrides := effective(nil, stored)
	maps.DeleteFunc(overrides, func(name, _ string) bool { return !topiccopy.Of(name).CopiesDefault() })
	return overrides
}

// restoreOps returns the writes that put back the overrides that a drill has saved, if they have changed.
// The next sync would do that too, but the source may be lost.
func restoreOps(t *copied, stored zkstate.Result) []zkstate.Op {
	if t.Drill.Configs == nil || maps.Equal(t.Drill.Configs, recordOverrides(stored)) {
		return nil
	}
	configs := zkstate.EntityConfig{}
	maps.Copy(configs, effective(nil, stored))
	maps.DeleteFunc(configs, func(name, _ string) bool { return topiccopy.Of(name).CopiesDefault() })
	maps.Copy(configs, t.Drill.Configs)
	return setConfigs(t, configs, stored)
}

func (p *pass) configChanges(described map[string]SourceConfigs) (changes []change) {
	topics := slices.DeleteFunc(p.in(mirrors.Following), func(t *copied) bool {
		_, same := p.atSource(t)
		_, found := described[t.name]
		return !same || !found
	})
	stored, err := readEach(p, topics, configPath)
	if err != nil {
		p.fail("", err)
		return nil
	}
	for i, t := range topics {
		ops, err := p.configOps(t, described[t.name], stored[i])
		if p.fail(t.name, err); len(ops) > 0 {
			changes = append(changes, change{t.name, append(ops, zkstate.Check(t.path, t.version)), "copied its changed configs"})
		}
	}
	return changes
}
