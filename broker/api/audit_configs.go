package api

import (
	"cmp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/admin/audit"
)

var configKinds = map[admin.ResourceType]string{
	admin.ResourceTopic: audit.Topic, admin.ResourceBroker: audit.Broker, admin.ResourceBrokerLogger: audit.Loggers, admin.ResourceGroup: audit.Group,
}

func configResource(kind kmsg.ConfigResourceType, name string) audit.Resource {
	return audit.Resource{Kind: cmp.Or(configKinds[admin.ResourceType(kind)], "unknown"), Name: cmp.Or(name, zkstate.DefaultEntity)}
}

func requestedConfig(kind, key string, value *string) string {
	if value == nil {
		return audit.Set(key, audit.None)
	}
	return audit.Set(key, audit.Config(kind, key, *value))
}

func auditAlterConfigs(a *auditedCall, req *kmsg.AlterConfigsRequest) func(*kmsg.AlterConfigsResponse) {
	a.dryRun = req.ValidateOnly
	return func(resp *kmsg.AlterConfigsResponse) {
		for i, one := range req.Resources {
			r := configResource(one.ResourceType, one.ResourceName)
			var requested []string
			for _, c := range one.Configs {
				requested = append(requested, requestedConfig(r.Kind, c.Name, c.Value))
			}
			a.addNoted(r, resp.Resources[i].ErrorCode, requested)
		}
	}
}

var listOpWords = map[admin.OpType]string{admin.OpAppend: "append to ", admin.OpSubtract: "subtract from "}

func auditIncrementalAlterConfigs(a *auditedCall, req *kmsg.IncrementalAlterConfigsRequest) func(*kmsg.IncrementalAlterConfigsResponse) {
	a.dryRun = req.ValidateOnly
	return func(resp *kmsg.IncrementalAlterConfigsResponse) {
		for i, one := range req.Resources {
			r := configResource(one.ResourceType, one.ResourceName)
			var requested []string
			for _, c := range one.Configs {
				if admin.OpType(c.Op) == admin.OpDelete {
					c.Value = nil
				}
				requested = append(requested, listOpWords[admin.OpType(c.Op)]+requestedConfig(r.Kind, c.Name, c.Value))
			}
			a.addNoted(r, resp.Resources[i].ErrorCode, requested)
		}
	}
}

// quotaResource names an entity as its znode does.
func quotaResource(entity []admin.EntityPart) audit.Resource {
	names := map[string]string{}
	for _, part := range entity {
		names[part.Type] = zkstate.DefaultEntity
		if part.Name != nil {
			names[part.Type] = zkstate.SanitizeName(*part.Name)
		}
	}
	switch user, client := names[admin.UserPart], names[admin.ClientIDPart]; {
	case user != "" && client != "":
		return audit.Entity(zkstate.UserEntity, zkstate.UserClientEntity(user, client))
	case user != "":
		return audit.Entity(zkstate.UserEntity, user)
	case client != "":
		return audit.Entity(zkstate.ClientEntity, client)
	}
	return audit.Entity(zkstate.IPEntity, names[admin.IPPart])
}

func auditAlterClientQuotas(a *auditedCall, req *kmsg.AlterClientQuotasRequest) func(*kmsg.AlterClientQuotasResponse) {
	a.dryRun = req.ValidateOnly
	requested := map[string][]string{}
	for _, e := range req.Entries {
		key := quotaEntity(e.Entity).Key()
		for _, op := range e.Ops {
			value := audit.Text(strconv.FormatFloat(op.Value, 'f', -1, 64))
			if op.Remove {
				value = audit.None
			}
			requested[key] = append(requested[key], audit.Set(op.Key, value))
		}
	}
	return func(resp *kmsg.AlterClientQuotasResponse) {
		for _, e := range resp.Entries {
			var entity admin.QuotaEntity
			for _, part := range e.Entity {
				entity = append(entity, admin.EntityPart{Type: part.Type, Name: part.Name})
			}
			a.addNoted(quotaResource(entity), e.ErrorCode, requested[entity.Key()])
		}
	}
}

func auditUpdateFeatures(a *auditedCall, req *kmsg.UpdateFeaturesRequest) func(*kmsg.UpdateFeaturesResponse) {
	a.dryRun = req.ValidateOnly
	return func(resp *kmsg.UpdateFeaturesResponse) {
		codes := map[string]int16{}
		for _, r := range resp.Results {
			codes[r.Feature] = r.ErrorCode
		}
		for _, u := range req.FeatureUpdates {
			a.add(clusterResource, cmp.Or(resp.ErrorCode, codes[u.Feature]), audit.Set(u.Feature, audit.Text(u.MaxVersionLevel)))
		}
	}
}
