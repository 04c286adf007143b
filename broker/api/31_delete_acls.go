package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// DeleteACLs, key 31, versions 0 to 3 (KIP-140), to any broker. Changes by version:
//
//	1  pattern types (KIP-290); before, all patterns are literal
//	2  flexible encoding
//	3  resources of type USER
func (d *Dispatcher) deleteACLs(c *call, req *kmsg.DeleteACLsRequest) {
	filters := make([]acl.Filter, len(req.Filters))
	for i, f := range req.Filters {
		filters[i] = acl.Filter{
			Resource: f.ResourceType, Name: f.ResourceName, Type: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, Permission: f.PermissionType,
		}
		if filterHasUnknownField(filters[i]) {
			c.Close(errUnknownElements)
			return
		}
	}
	resp := kmsg.NewPtrDeleteACLsResponse()
	if err := d.mayChangeACLs(c); err != nil {
		for range filters {
			r := kmsg.NewDeleteACLsResponseResult()
			r.ErrorCode, r.ErrorMessage = errorCodeAndMessage(err)
			resp.Results = append(resp.Results, r)
		}
		c.respond(resp)
		return
	}
	d.runOnWorker(c, func(ctx context.Context) {
		for _, deleted := range d.deps.Authorizer.Delete(ctx, filters) {
			r := kmsg.NewDeleteACLsResponseResult()
			for _, b := range deleted {
				d.logUnexpected("Deleting ACLs", b.Err)
				to := kmsg.NewDeleteACLsResponseResultMatchingACL()
				to.ErrorCode, to.ErrorMessage = errorCodeAndMessage(b.Err)
				to.ResourceType, to.ResourceName, to.ResourcePatternType = b.Resource, b.Name, b.Type
				to.Principal, to.Host, to.Operation, to.PermissionType = b.Principal, b.Host, b.Operation, b.Permission
				r.MatchingACLs = append(r.MatchingACLs, to)
			}
			resp.Results = append(resp.Results, r)
		}
		c.respond(resp)
	})
}
