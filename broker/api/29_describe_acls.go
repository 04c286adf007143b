package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/zkstate/admin"
)

// DescribeACLs, key 29, versions 0 to 3 (KIP-140), to any broker. Changes by version:
//
//	1  pattern types (KIP-290); before, all patterns are literal
//	2  flexible encoding
//	3  resources of type USER
func (d *Dispatcher) describeACLs(c *call, req *kmsg.DescribeACLsRequest) {
	filter := acl.Filter{
		Resource: req.ResourceType, Name: req.ResourceName, Type: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, Permission: req.PermissionType,
	}
	if filterHasUnknownField(filter) {
		c.Close(errUnknownElements)
		return
	}
	resp := kmsg.NewPtrDescribeACLsResponse()
	switch {
	case !d.mayCluster(c, kmsg.ACLOperationDescribe):
		resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(c.clusterRefusal())
	case d.deps.Authorizer == nil:
		resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(&admin.Error{Code: kerr.SecurityDisabled, Message: "No Authorizer is configured on the broker"})
	default:
		bindings := d.deps.Authorizer.Find(filter)
		if err := d.addCopiedACLs(c, req, resp, bindings); err != nil {
			resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(err)
			break
		}
		resp.ErrorMessage = new(string)
		resp.Resources = describedACLs(bindings)
	}
	c.respond(resp)
}

// describedACLs groups bindings by resource pattern. They must be sorted by pattern.
func describedACLs(bindings []acl.Binding) []kmsg.DescribeACLsResponseResource {
	var resources []kmsg.DescribeACLsResponseResource
	for i, b := range bindings {
		if i == 0 || bindings[i-1].Pattern != b.Pattern {
			r := kmsg.NewDescribeACLsResponseResource()
			r.ResourceType, r.ResourceName, r.ResourcePatternType = b.Resource, b.Name, b.Type
			resources = append(resources, r)
		}
		to := kmsg.NewDescribeACLsResponseResourceACL()
		to.Principal, to.Host, to.Operation, to.PermissionType = b.Principal, b.Host, b.Operation, b.Permission
		last := &resources[len(resources)-1]
		last.ACLs = append(last.ACLs, to)
	}
	return slices.Clip(resources)
}

// filterHasUnknownField reports whether a field of a filter is UNKNOWN, which is invalid in a
// request.
func filterHasUnknownField(f acl.Filter) bool {
	return f.Resource == 0 || f.Type == 0 || f.Operation == 0 || f.Permission == 0
}
