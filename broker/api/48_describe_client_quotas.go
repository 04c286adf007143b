package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate/admin"
)

// DescribeClientQuotas, key 48, versions 0 and 1 (KIP-546), to any broker. Changes by version:
//
//	1  flexible encoding
func (d *Dispatcher) describeClientQuotas(c *call, req *kmsg.DescribeClientQuotasRequest) {
	if !d.mayCluster(c, kmsg.ACLOperationDescribeConfigs) {
		resp := kmsg.NewPtrDescribeClientQuotasResponse()
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		c.respond(resp)
		return
	}
	if slices.ContainsFunc(req.Components, invalidQuotaFilter) {
		resp := kmsg.NewPtrDescribeClientQuotasResponse()
		resp.ErrorCode = d.invalidAsInKafka(c, "its filter is invalid").Code
		c.respond(resp)
		return
	}
	filters := make([]admin.QuotaFilter, len(req.Components))
	for i, f := range req.Components {
		filters[i] = admin.QuotaFilter{Type: f.EntityType, Match: admin.MatchType(f.MatchType), Name: f.Match}
	}
	d.runOnWorker(c, func(ctx context.Context) {
		resp := kmsg.NewPtrDescribeClientQuotasResponse()
		found, err := d.deps.Admin.DescribeClientQuotas(ctx, filters, req.Strict)
		resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(err)
		resp.ErrorMessage = emptyMessageOnSuccess(resp.ErrorCode, resp.ErrorMessage)
		if err != nil {
			d.logUnexpected("Describing client quotas", err)
			c.respond(resp)
			return
		}
		// Entries is null only in an error response.
		resp.Entries = make([]kmsg.DescribeClientQuotasResponseEntry, len(found))
		for i, q := range found {
			entry := &resp.Entries[i]
			for _, part := range q.Entity {
				entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
			}
			for _, v := range q.Values {
				entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: v.Key, Value: v.Value})
			}
		}
		c.respond(resp)
	})
}

// invalidQuotaFilter reports whether a filter component has an unknown match type, or an exact
// match without a name. Kafka fails on both before any other check.
func invalidQuotaFilter(f kmsg.DescribeClientQuotasRequestComponent) bool {
	switch f.MatchType {
	case kmsg.QuotasMatchTypeExact:
		return f.Match == nil
	case kmsg.QuotasMatchTypeDefault, kmsg.QuotasMatchTypeAny:
		return false
	}
	return true
}
