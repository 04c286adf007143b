package mirror

// This file decides, without side effects, which overrides a copy gets.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/topiccopy"
	"barnabas/zkstate"
)

// configFacts is what is known of one topic config that the source lists, and this cluster knows.
type configFacts struct {
	rule           topiccopy.Rule
	sourceOverride bool // the source's value is the topic's own, and not a default
	defaultMatters bool // even as a default, the source's value decides what this topic keeps
	isDefaultHere  bool // every broker here has the source's value as its default
	isSetHere      bool // the topic has an override here
	tiering        bool // this cluster has tiered storage
	failback       bool
}

// configAction is what becomes of one override of a copy.
type configAction int

const (
	leaveOverride  configAction = iota // as it is, set or not
	removeOverride                     // so that this cluster's default applies
	setOverride                        // to the source's value
)

// decideConfig decides how one config of a copy follows the source's.
func decideConfig(f configFacts) configAction {
	switch {
	case !f.rule.Mirrored():
		return leaveOverride // it belongs to each cluster
	case f.rule.Mode == topiccopy.AddOnly && (f.isSetHere || !f.tiering):
		// It needs tiered storage, and a change could delete remote segments.
		return leaveOverride
	case f.failback && !f.isSetHere && f.isDefaultHere:
		// The other cluster needed that override only to have this cluster's default in its copy.
		return leaveOverride
	case f.sourceOverride:
		return setOverride
	case f.defaultMatters && !f.isDefaultHere:
		return setOverride // this cluster's default could delete what the source keeps
	}
	return removeOverride
}

// copyConfigs returns a topic's stored overrides with the source's configs applied, as decideConfig
// says. A key that the source does not list stays as it is. It fails if the source's retention is
// unknown, or if a value that decides what is kept is not valid here. Other invalid values are skipped.
func (c *CoordinatorConfig) copyConfigs(source SourceConfigs, stored zkstate.EntityConfig, failback bool) (zkstate.EntityConfig, error) {
	if source.Err != nil {
		return nil, fmt.Errorf("cannot read its configs at the source: %w", source.Err)
	}
	for _, name := range []string{"cleanup.policy", "retention.ms"} {
		if _, given := source.Values[name]; !given {
			return nil, fmt.Errorf("the source does not tell its %s", name)
		}
	}
	defaults := c.Defaults()
	configs := zkstate.EntityConfig{}
	maps.Copy(configs, stored)
	for _, name := range slices.Sorted(maps.Keys(source.Values)) {
		if _, known := c.Configs.TopicKey(name); !known {
			continue // of another release or product
		}
		rule := topiccopy.Of(name)
		value := mirrorstate.LocalValue(name, source.Values[name])
		_, isSet := stored[name]
		f := configFacts{
			rule:           rule,
			sourceOverride: source.Overrides[name],
			defaultMatters: rule.DefaultMatters(source.Values["cleanup.policy"]),
			isDefaultHere:  defaults.Has(name, value),
			isSetHere:      isSet,
			tiering:        c.Tiering,
			failback:       failback,
		}
		switch decideConfig(f) {
		case removeOverride:
			delete(configs, name)
		case setOverride:
			err := c.Configs.CheckTopic(name, value)
			if err == nil {
				configs[name] = value
			} else if f.defaultMatters {
				return nil, fmt.Errorf("its configs at the source are not valid here: %w", err)
			}
		}
	}
	if err := c.Configs.CheckTopicTogether(configs); err != nil {
		return nil, fmt.Errorf("its configs at the source are not valid here: %w", err)
	}
	return configs, nil
}

// initialConfigs returns the overrides of a new copy. It lowers min.insync.replicas to the number of
// replicas, since the topic could otherwise never commit a record.
func (c *CoordinatorConfig) initialConfigs(source SourceConfigs, replicas int) (zkstate.EntityConfig, error) {
	configs, err := c.copyConfigs(source, source.Initial, false)
	if err != nil {
		return nil, err
	}
	if minISR, _ := strconv.Atoi(configs["min.insync.replicas"]); minISR > replicas {
		configs["min.insync.replicas"] = strconv.Itoa(replicas)
	}
	return configs, nil
}
