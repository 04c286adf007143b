package api

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/zkstate/admin"
)

// CreateACLs, key 30, versions 0 to 3 (KIP-140), to any broker. Changes by version:
//
//	1  pattern types (KIP-290); before, all patterns are literal
//	2  flexible encoding
//	3  resources of type USER
func (d *Dispatcher) createACLs(c *call, req *kmsg.CreateACLsRequest) {
	bindings := make([]acl.Binding, len(req.Creations))
	for i, a := range req.Creations {
		bindings[i] = acl.Binding{
			Pattern: acl.Pattern{Resource: a.ResourceType, Name: a.ResourceName, Type: a.ResourcePatternType},
			Entry:   acl.Entry{Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType},
		}
		if a.ResourceType == 0 || a.ResourcePatternType == 0 || a.Operation == 0 || a.PermissionType == 0 {
			c.Close(errUnknownElements)
			return
		}
	}
	if err := d.mayChangeACLs(c); err != nil {
		c.respond(createdACLs(make([]error, len(bindings)), err))
		return
	}
	if slices.ContainsFunc(bindings, usesFilterOnlyValue) {
		c.respond(createdACLs(make([]error, len(bindings)), d.invalidAsInKafka(c, "an ACL has the value ANY or MATCH, which only a filter may have")))
		return
	}
	d.runOnWorker(c, func(ctx context.Context) {
		errs := make([]error, len(bindings))
		var at []int
		var valid []acl.Binding
		for i, b := range bindings {
			errs[i] = validateACL(b)
			if errs[i] == nil {
				at, valid = append(at, i), append(valid, b)
			}
		}
		for i, err := range d.deps.Authorizer.Create(ctx, valid) {
			errs[at[i]] = err
		}
		d.logUnexpected("Creating ACLs", errs...)
		c.respond(createdACLs(errs, nil))
	})
}

// errUnknownElements closes the connection of a client that sends an unknown enum value in an ACL.
var errUnknownElements = errors.New("ACL with an unknown resource type, pattern type, operation or permission type")

// mayChangeACLs returns why the client may not change ACLs, or nil.
func (d *Dispatcher) mayChangeACLs(c *call) error {
	switch {
	case !d.mayCluster(c, kmsg.ACLOperationAlter):
		return c.clusterRefusal()
	case d.deps.Authorizer == nil:
		return &admin.Error{Code: kerr.SecurityDisabled, Message: "No Authorizer is configured."}
	}
	return nil
}

// usesFilterOnlyValue reports whether a binding uses ANY or MATCH, which only filters may. Kafka
// throws an exception then, and fails the whole request with UNKNOWN_SERVER_ERROR.
func usesFilterOnlyValue(b acl.Binding) bool {
	return b.Resource == kmsg.ACLResourceTypeAny || b.Type == kmsg.ACLResourcePatternTypeAny || b.Type == kmsg.ACLResourcePatternTypeMatch ||
		b.Operation == kmsg.ACLOperationAny || b.Permission == kmsg.ACLPermissionTypeAny
}

func validateACL(b acl.Binding) error {
	switch {
	case b.Resource == kmsg.ACLResourceTypeCluster && b.Name != acl.ClusterName:
		return &admin.Error{Code: kerr.InvalidRequest, Message: "The only valid name for the CLUSTER resource is " + acl.ClusterName}
	case b.Name == "":
		return &admin.Error{Code: kerr.InvalidRequest, Message: "Invalid empty resource name"}
	}
	return nil
}

// createdACLs builds the response. Each ACL gets its error from errs, or the error all if the whole
// request failed.
func createdACLs(errs []error, all error) *kmsg.CreateACLsResponse {
	resp := kmsg.NewPtrCreateACLsResponse()
	for _, err := range errs {
		r := kmsg.NewCreateACLsResponseResult()
		if all != nil {
			err = all
		}
		r.ErrorCode, r.ErrorMessage = errorCodeAndMessage(err)
		r.ErrorMessage = emptyMessageOnSuccess(r.ErrorCode, r.ErrorMessage)
		resp.Results = append(resp.Results, r)
	}
	return resp
}
