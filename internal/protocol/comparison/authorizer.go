package comparison

// This file evaluates the ACLs of one side.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// Access says which principals may read and write.
type Access struct {
	Err          error // why it is unknown
	NoAuthorizer bool
	ACLs         []acl.Binding
	// AllowUnlisted is allow.everyone.if.no.acl.found, or nil if that is unknown.
	AllowUnlisted *bool
	SuperUsers    map[acl.Principal]bool // only brokers know them, and only their own
}

// ByTopic returns a function that says who may read a topic. It does not see later changes of a.
func (a Access) ByTopic() func(topic string) acl.TopicAccess {
	acls := acl.GroupByPattern(a.ACLs)
	return func(topic string) acl.TopicAccess {
		return acl.TopicAccess{NoAuthorizer: a.NoAuthorizer, Entries: acls.OfTopic(topic), AllowUnlisted: a.AllowUnlisted}
	}
}

// WithPolicy completes a with what the brokers have reported. policy may be nil.
func (a Access) WithPolicy(policy *acl.ReportedPolicy) Access {
	if policy != nil {
		a.AllowUnlisted, a.SuperUsers = &policy.AllowUnlisted, policy.Policy().SuperUsers
	}
	return a
}

// The operations that applications need.
const (
	read  = kmsg.ACLOperationRead
	write = kmsg.ACLOperationWrite
)

// anyPrincipal is User:*. An ACL for it applies to all principals, and a decision for it holds for
// each principal that no ACL names.
var anyPrincipal = acl.Principal{Type: "User", Name: acl.Wildcard}

// authorizer makes the decisions that the brokers of one side would make.
type authorizer struct {
	Access
	table *acl.Table
}

// newAuthorizer indexes the ACLs of a side. If one is invalid, the result's Err says so, unless
// access already had an error.
func newAuthorizer(access Access) authorizer {
	var empty *acl.Table
	table, err := empty.With(acl.GroupByPattern(access.ACLs))
	access.Err = cmp.Or(access.Err, err)
	return authorizer{Access: access, table: table}
}

// literal returns the pattern that matches exactly one named resource.
func literal(resource kmsg.ACLResourceType, name string) acl.Pattern {
	return acl.Pattern{Resource: resource, Name: name, Type: kmsg.ACLResourcePatternTypeLiteral}
}

// sampleName returns a resource name that stands for a whole pattern in a decision. For a literal
// pattern that is its name. A prefix gets a NUL byte appended, so that the ACLs of that prefix and of
// shorter ones match, but no literal ACL of the same name and no longer prefix.
func sampleName(p acl.Pattern) string {
	if p.Type == kmsg.ACLResourcePatternTypePrefixed {
		return p.Name + "\x00"
	}
	return p.Name
}

// entries returns the ACLs that apply to all resources of a pattern: those for the literal name, for
// the wildcard, and for each prefix of the name.
func (a authorizer) entries(p acl.Pattern) []acl.Entry {
	var all []acl.Entry
	for applying := range acl.PatternsFor(p.Resource, sampleName(p)) {
		all = append(all, a.table.Entries(applying)...)
	}
	return all
}

// decide returns whether this side's ACLs and super users allow a subject an operation on the
// resources of a pattern, and why. An unknown allow.everyone.if.no.acl.found counts as false.
func (a authorizer) decide(s acl.Subject, op kmsg.ACLOperation, p acl.Pattern) acl.Decision {
	policy := acl.Policy{
		SuperUsers:    a.SuperUsers,
		AllowUnlisted: a.AllowUnlisted != nil && *a.AllowUnlisted,
	}
	return policy.Decide(a.table, s, op, p.Resource, sampleName(p))
}

// permission is what one side would respond to a request.
type permission struct {
	allowed bool
	byACL   bool // an ALLOW or a DENY has decided, and not a default or super.users
	// unknown means that the resource has no ACL, and that allow.everyone.if.no.acl.found, which
	// then decides, could not be read. allowed is false.
	unknown bool
}

// permissionOf returns whether this side allows a subject an operation on the resources of a
// pattern, and how certain that is. A side without an authorizer allows everything.
func (a authorizer) permissionOf(s acl.Subject, op kmsg.ACLOperation, p acl.Pattern) permission {
	if a.NoAuthorizer {
		return permission{allowed: true}
	}
	d := a.decide(s, op, p)
	return permission{
		allowed: d.Allowed,
		byACL:   d.Reason == acl.ByEntry,
		unknown: d.Reason == acl.Unlisted && a.AllowUnlisted == nil,
	}
}

// allowsFromSomeHost reports whether this side allows a grant's principal the grant's operation from
// any of the hosts that the resource's ACLs name, whatever the grant's own host is.
func (a authorizer) allowsFromSomeHost(g grant) bool {
	return slices.ContainsFunc(a.entries(g.resource), func(e acl.Entry) bool {
		fromHost := acl.Subject{Principal: g.Principal, Host: e.Host}
		return a.decide(fromHost, g.op, g.resource).Allowed
	})
}

// allowsSomeTopicGrant reports whether an ACL of this side allows at least one of the grants that are
// for the operation op on a topic. Access as a super user or by default does not count.
func (a authorizer) allowsSomeTopicGrant(grants []grant, op kmsg.ACLOperation) bool {
	for _, g := range grants {
		if g.op != op || g.resource.Resource != kmsg.ACLResourceTypeTopic {
			continue
		}
		d := a.decide(g.Subject, op, g.resource)
		if d.Allowed && d.Reason == acl.ByEntry {
			return true
		}
	}
	return false
}
