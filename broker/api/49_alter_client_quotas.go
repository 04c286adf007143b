package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate/admin"
)

// AlterClientQuotas, key 49, versions 0 and 1 (KIP-546), to any broker. That broker writes the
// quotas to ZooKeeper, where all brokers read them. Changes by version:
//
//	1  flexible encoding
func (d *Dispatcher) alterClientQuotas(c *call, req *kmsg.AlterClientQuotasRequest) {
	specs := make([]admin.QuotaSpec, len(req.Entries))
	for i := range req.Entries {
		specs[i].Entity = quotaEntity(req.Entries[i].Entity)
		for _, op := range req.Entries[i].Ops {
			specs[i].Ops = append(specs[i].Ops, admin.QuotaOp{Key: op.Key, Value: op.Value, Remove: op.Remove})
		}
	}
	if !d.mayCluster(c, kmsg.ACLOperationAlterConfigs) {
		results := make([]admin.QuotaResult, len(specs))
		for i := range specs {
			results[i] = admin.QuotaResult{Entity: specs[i].Entity, Err: errorWithMessage(kerr.ClusterAuthorizationFailed, "Cluster authorization failed.")}
		}
		c.respond(alteredQuotas(results))
		return
	}
	d.runOnWorker(c, func(ctx context.Context) {
		results := d.deps.Admin.AlterClientQuotas(ctx, specs, req.ValidateOnly)
		for _, r := range results {
			d.logUnexpected("Altering client quotas", r.Err)
		}
		c.respond(alteredQuotas(results))
	})
}

// quotaEntity converts the entity of a request entry. If two of its parts have the same type, the
// last one wins.
func quotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) admin.QuotaEntity {
	var entity admin.QuotaEntity
	places := map[string]int{}
	for _, part := range parts {
		at, known := places[part.Type]
		if !known {
			at = len(entity)
			places[part.Type] = at
			entity = append(entity, admin.EntityPart{Type: part.Type})
		}
		entity[at].Name = part.Name
	}
	return entity
}

// alteredQuotas builds the response with one result per entity. An entity that the request lists
// several times gets the result of its last entry.
func alteredQuotas(results []admin.QuotaResult) *kmsg.AlterClientQuotasResponse {
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	last := make(map[string]int, len(results))
	for i, r := range results {
		last[r.Entity.Key()] = i
	}
	for i, r := range results {
		if last[r.Entity.Key()] != i {
			continue
		}
		entry := kmsg.NewAlterClientQuotasResponseEntry()
		entry.ErrorCode, entry.ErrorMessage = errorCodeAndMessage(r.Err)
		for _, part := range r.Entity {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		resp.Entries = append(resp.Entries, entry)
	}
	return resp
}
