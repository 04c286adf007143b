package admin

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/zkstate"
	"barnabas/zkstate/admin/audit"
)

func (a *Admin) isGroup(r Resource) bool { return r.Type == ResourceGroup && a.cfg.GroupConfigs }

func (a *Admin) groupTable() groupconfig.Broker {
	static := a.cfg.Table.Static()
	return func(name string) string {
		if value, set := static[name]; set {
			return value
		}
		return *config.LookupBroker(name).Default
	}
}

func (a *Admin) alterGroup(ctx context.Context, group string, change func(map[string]string) (map[string]string, []string, error), validateOnly bool) error {
	if group == "" {
		return newError(kerr.InvalidRequest, "Default group resources are not allowed.")
	}
	stored, _, _, err := a.readConfig(ctx, zkstate.GroupEntity, zkstate.GroupEntityName(group))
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

// describeGroup returns a group's effective configs.
func (a *Admin) describeGroup(ctx context.Context, group string, broker brokerValues, o DescribeOptions) ([]ConfigDescription, error) {
	if group == "" {
		return nil, newError(kerr.InvalidRequest, "Group name must not be empty")
	}
	stored, _, _, err := a.readConfig(ctx, zkstate.GroupEntity, zkstate.GroupEntityName(group))
	if err != nil {
		return nil, err
	}
	var out []ConfigDescription
	table := a.groupTable()
	for _, k := range table.Keys() {
		value, overridden := table.Value(k, stored)
		var all []Synonym
		if overridden {
			all = []Synonym{{Name: k.Name, Value: &value, Source: SourceGroup}}
		}
		if k.Default == nil {
			all = append(all, a.synonyms("group."+k.Name, broker, false)...)
		} else {
			all = append(all, Synonym{Name: k.Name, Value: k.Default, Source: SourceDefault})
		}
		out = append(out, a.addSynonymsAndDoc(ConfigDescription{Name: k.Name, Type: configTypes[k.Type], Value: &value}, all, k.Doc, o))
	}
	return out, nil
}

func (a *Admin) checkGroupConfigs(configs map[string]string) error {
	if err := a.groupTable().Check(configs); err != nil {
		return newError(kerr.InvalidConfig, "%v", err)
	}
	return nil
}
