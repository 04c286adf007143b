package admin

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/audit"
	"barnabas/zkstate"
)

// The configs of a consumer group (KIP-848). Each overrides the broker config group.NAME.
const (
	groupHeartbeatInterval = "consumer.heartbeat.interval.ms"
	groupSessionTimeout    = "consumer.session.timeout.ms"
)

var groupKeys = []string{groupHeartbeatInterval, groupSessionTimeout}

func (a *Admin) isGroup(r Resource) bool { return r.Type == ResourceGroup && a.cfg.GroupConfigs }

// groupLimits returns the broker's default and bounds for a group config.
func (a *Admin) groupLimits(name string) (def, least, most int64) {
	static := brokerValues{static: a.cfg.Table.Static()}
	value := func(prefix string) int64 {
		key, _ := a.cfg.Table.BrokerKey("group.consumer." + prefix + strings.TrimPrefix(name, "consumer."))
		// parsing cannot fail: the broker validated it at startup
		n, _ := parseGroupValue(*effectiveBrokerValue(key, static))
		return n
	}
	return value(""), value("min."), value("max.")
}

func parseGroupValue(text string) (int64, error) {
	return strconv.ParseInt(strings.TrimSpace(text), 10, 32)
}

func (a *Admin) alterGroup(ctx context.Context, group string, change func(map[string]string) (map[string]string, []string, error), validateOnly bool) error {
	if group == "" {
		return newError(kerr.InvalidRequest, "Default group resources are not allowed.")
	}
	stored, _, err := a.readConfig(ctx, zkstate.GroupEntity, zkstate.GroupEntityName(group))
	if err != nil {
		return err
	}
	configs, _, err := change(maps.Clone(stored))
	if err == nil {
		err = a.checkGroupConfigs(configs)
	}
	if err != nil || validateOnly {
		return err
	}
	audit.NoteConfigs(ctx, zkstate.GroupEntity, zkstate.GroupEntityName(group), stored, configs)
	return a.zk.SetGroupConfig(ctx, group, configs)
}

func (a *Admin) checkGroupConfigs(configs map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if !slices.Contains(groupKeys, name) {
			return newError(kerr.InvalidConfig, "Unknown group config name: %s", name)
		}
	}
	effective := map[string]int64{}
	for _, name := range groupKeys {
		value, least, most := a.groupLimits(name)
		if text, set := configs[name]; set {
			var err error
			value, err = parseGroupValue(text)
			if err != nil {
				return newError(kerr.InvalidConfig, "Invalid value %s for configuration %s: Not a number of type INT", text, name)
			}
			if value < least || value > most {
				return newError(kerr.InvalidConfig, "%s must be in the range %d to %d inclusive.", name, least, most)
			}
		}
		effective[name] = value
	}
	if effective[groupSessionTimeout] <= effective[groupHeartbeatInterval] {
		return newError(kerr.InvalidConfig, "%s must be greater than %s", groupSessionTimeout, groupHeartbeatInterval)
	}
	return nil
}

// describeGroup returns a group's effective configs. An override is clamped to the broker's current
// bounds, which may have changed since it was set. An override that is not a number is ignored.
func (a *Admin) describeGroup(ctx context.Context, group string, broker brokerValues, o DescribeOptions) ([]ConfigDescription, error) {
	if group == "" {
		return nil, newError(kerr.InvalidRequest, "Group name must not be empty")
	}
	stored, _, err := a.readConfig(ctx, zkstate.GroupEntity, zkstate.GroupEntityName(group))
	if err != nil {
		return nil, err
	}
	var out []ConfigDescription
	for _, name := range groupKeys {
		def, least, most := a.groupLimits(name)
		d := ConfigDescription{Name: name, Type: TypeInt, Value: new(strconv.FormatInt(def, 10))}
		all := a.synonyms("group."+name, broker, false)
		if n, err := parseGroupValue(stored[name]); err == nil {
			d.Value = new(strconv.FormatInt(min(max(n, least), most), 10))
			all = append([]Synonym{{Name: name, Value: d.Value, Source: SourceGroup}}, all...)
		}
		out = append(out, a.addSynonymsAndDoc(d, all, "Overrides the broker's group."+name+" for this group.", o))
	}
	return out, nil
}
