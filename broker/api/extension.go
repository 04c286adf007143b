package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
)

// extensionAuthorizer returns the check that a carrier's Receive makes before it decodes a request's
// tagged field; see internal/protocol/extension/FORMAT.md. If the ACL is on groups or topics, the handler must
// also authorize each one that the message names.
func (d *Dispatcher) extensionAuthorizer(c *call) func(extension.ACL) bool {
	return func(needed extension.ACL) bool {
		if needed.Resource == kmsg.ACLResourceTypeCluster {
			return d.mayCluster(c, needed.Operation)
		}
		// The second check logs and counts the denial.
		return d.maySome(c, needed.Operation, needed.Resource) || d.may(c, needed.Operation, needed.Resource, acl.Wildcard)
	}
}

// maySome reports whether the client may do an operation on at least one resource of a type.
func (d *Dispatcher) maySome(c *call, op kmsg.ACLOperation, resource kmsg.ACLResourceType) bool {
	authorizer := d.deps.Authorizer
	if authorizer == nil || authorizer.AllowsAny(*c.subject, op, resource) {
		return true
	}
	// AllowsAny ignores implied operations, such as a consumer's Describe, which follows from Read
	// even where Read itself is denied. So try a name of each of the client's ALLOW patterns.
	var allowing []acl.Binding
	for _, principal := range []string{c.subject.Principal.String(), "User:" + acl.Wildcard} {
		allowing = append(allowing, authorizer.Find(acl.Filter{
			Resource: resource, Type: kmsg.ACLResourcePatternTypeAny, Principal: &principal,
			Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAllow,
		})...)
	}
	return slices.ContainsFunc(allowing, func(b acl.Binding) bool {
		name := b.Name
		if b.Type == kmsg.ACLResourcePatternTypePrefixed {
			name += "\x00" // a DENY may name the prefix itself
		}
		return authorizer.Allows(*c.subject, op, resource, name)
	})
}
