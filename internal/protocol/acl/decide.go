package acl

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Policy holds the authorizer's configs: super.users and allow.everyone.if.no.acl.found.
type Policy struct {
	SuperUsers    map[Principal]bool
	AllowUnlisted bool
}

// ParseSuperUsers reads super.users: principals as Type:name, separated by semicolons, since names
// may hold commas.
func ParseSuperUsers(text string) (map[Principal]bool, error) {
	users := map[Principal]bool{}
	for one := range strings.SplitSeq(text, ";") {
		if one = strings.TrimSpace(one); one == "" {
			continue
		}
		p, err := ParsePrincipal(one)
		if err != nil {
			return nil, err
		}
		users[p] = true
	}
	return users, nil
}

// Subject is the client of a request: its principal, and its address as Java formats it.
type Subject struct {
	Principal
	Host string
}

// Allows reports whether a subject may perform an operation on a resource. DENY takes precedence
// over ALLOW. Allowing READ, WRITE, DELETE or ALTER also allows DESCRIBE, and allowing
// ALTER_CONFIGS also allows DESCRIBE_CONFIGS. Denying an operation denies no other.
func (p Policy) Allows(t *Table, subject Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	if p.SuperUsers[subject.Principal] {
		return true
	}
	v := evaluate(t.index(resource), &subject, op, name)
	if !v.hasACLs {
		return p.AllowUnlisted
	}
	return v.allows.rule != nil && v.denies.rule == nil
}

// Reason is the cause of an authorization decision.
type Reason int8

// The possible reasons for a decision.
const (
	NoEntry   Reason = iota // the resource has ACLs, but none matches the request
	ByEntry                 // an entry denies the request, or one allows it and none denies it
	SuperUser               // the principal is in super.users
	Unlisted                // the resource has no ACLs
)

// Decision is an authorization result with its cause.
type Decision struct {
	Allowed bool
	Reason  Reason
	By      Binding // the ACL that decided; set only if the reason is ByEntry
}

// Decide is like Allows, but also returns the reason.
func (p Policy) Decide(t *Table, subject Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) Decision {
	d := Decision{Allowed: p.Allows(t, subject, op, resource, name)}
	if p.SuperUsers[subject.Principal] {
		d.Reason = SuperUser
		return d
	}
	switch v := evaluate(t.index(resource), &subject, op, name); {
	case !v.hasACLs:
		d.Reason = Unlisted
	case v.denies.rule != nil:
		d.Reason, d.By = ByEntry, v.denies.binding(resource)
	case v.allows.rule != nil:
		d.Reason, d.By = ByEntry, v.allows.binding(resource)
	}
	return d
}

// evaluation collects the rules that match one request.
type evaluation struct {
	subject        *Subject
	op             kmsg.ACLOperation
	hasACLs        bool
	allows, denies match // the first matching ALLOW rule and the first matching DENY rule
}

// match is a matching rule with its pattern.
type match struct {
	rule    *rule
	pattern string
	kind    kmsg.ACLResourcePatternType
}

func (w match) binding(resource kmsg.ACLResourceType) Binding {
	return Binding{Pattern{resource, w.pattern, w.kind}, w.rule.Entry}
}

// evaluate checks all rules of a resource: its literal name first, then the wildcard, then
// prefixes.
func evaluate(ix *index, subject *Subject, op kmsg.ACLOperation, name string) evaluation {
	v := evaluation{subject: subject, op: op}
	v.addRules(ix.literal[name], name, kmsg.ACLResourcePatternTypeLiteral)
	if name != Wildcard {
		v.addRules(ix.literal[Wildcard], Wildcard, kmsg.ACLResourcePatternTypeLiteral)
	}
	for _, n := range ix.prefixLengths {
		if n > len(name) {
			break
		}
		v.addRules(ix.prefixed[name[:n]], name[:n], kmsg.ACLResourcePatternTypePrefixed)
	}
	return v
}

func (v *evaluation) addRules(rules []rule, pattern string, kind kmsg.ACLResourcePatternType) {
	for i := range rules {
		r := &rules[i]
		v.hasACLs = true
		if !r.appliesTo(v.subject) {
			continue
		}
		switch {
		case r.Permission == kmsg.ACLPermissionTypeDeny && v.denies.rule == nil && r.coversOperation(v.op):
			v.denies = match{r, pattern, kind}
		case r.Permission == kmsg.ACLPermissionTypeAllow && v.allows.rule == nil && (r.coversOperation(v.op) || implies(r.Operation, v.op)):
			v.allows = match{r, pattern, kind}
		}
	}
}

func (r *rule) appliesTo(subject *Subject) bool {
	return (r.principal == subject.Principal || r.principal == wildcardPrincipal) &&
		(r.Host == subject.Host || r.Host == Wildcard || r.hosts != nil && RangeContains(*r.hosts, subject.Host))
}

func (r *rule) coversOperation(op kmsg.ACLOperation) bool {
	return r.Operation == op || r.Operation == kmsg.ACLOperationAll
}

func implies(allowed, op kmsg.ACLOperation) bool {
	switch op {
	case kmsg.ACLOperationDescribe:
		switch allowed {
		case kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter:
			return true
		}
	case kmsg.ACLOperationDescribeConfigs:
		return allowed == kmsg.ACLOperationAlterConfigs
	}
	return false
}

// AllowsAny reports whether a subject may perform the operation on at least one possible resource
// of the type (KIP-679). That is the case if some ALLOW pattern is not covered by a DENY pattern.
// Implied operations do not count here.
func (p Policy) AllowsAny(t *Table, subject Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType) bool {
	if p.SuperUsers[subject.Principal] {
		return true
	}
	ix := t.index(resource)
	hasRule := func(rules []rule, permission kmsg.ACLPermissionType) bool {
		for i := range rules {
			if r := &rules[i]; r.Permission == permission && r.coversOperation(op) && r.appliesTo(&subject) {
				return true
			}
		}
		return false
	}
	if hasRule(ix.literal[Wildcard], kmsg.ACLPermissionTypeDeny) {
		return false
	}
	if p.AllowUnlisted {
		return true
	}
	denied := func(name string) bool {
		for _, n := range ix.prefixLengths {
			if n > len(name) {
				break
			}
			if hasRule(ix.prefixed[name[:n]], kmsg.ACLPermissionTypeDeny) {
				return true
			}
		}
		return false
	}
	for prefix, rules := range ix.prefixed {
		if hasRule(rules, kmsg.ACLPermissionTypeAllow) && !denied(prefix) {
			return true
		}
	}
	for name, rules := range ix.literal {
		if hasRule(rules, kmsg.ACLPermissionTypeAllow) && (name == Wildcard || !hasRule(rules, kmsg.ACLPermissionTypeDeny) && !denied(name)) {
			return true
		}
	}
	return false
}

// operations lists the valid operations of each type of resource.
var operations = map[kmsg.ACLResourceType][]kmsg.ACLOperation{
	kmsg.ACLResourceTypeTopic: {kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDescribe, kmsg.ACLOperationDelete,
		kmsg.ACLOperationAlter, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs},
	kmsg.ACLResourceTypeGroup: {kmsg.ACLOperationRead, kmsg.ACLOperationDescribe, kmsg.ACLOperationDelete},
	kmsg.ACLResourceTypeCluster: {kmsg.ACLOperationCreate, kmsg.ACLOperationClusterAction, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
		kmsg.ACLOperationIdempotentWrite, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe},
	kmsg.ACLResourceTypeTransactionalId: {kmsg.ACLOperationDescribe, kmsg.ACLOperationWrite},
	kmsg.ACLResourceTypeDelegationToken: {kmsg.ACLOperationDescribe},
	kmsg.ACLResourceTypeUser:            {kmsg.ACLOperationCreateTokens, kmsg.ACLOperationDescribeTokens},
}

// Operations returns the valid operations of a type of resource; an ACL may also name ALL.
func Operations(resource kmsg.ACLResourceType) []kmsg.ACLOperation { return operations[resource] }

// Grantable reports whether tools may create an ACL for an operation on a type of resource. They
// may for the result of Operations, for ALL, and for DESCRIBE_CONFIGS and ALTER_CONFIGS on a group,
// which Kafka 4 added.
func Grantable(resource kmsg.ACLResourceType, op kmsg.ACLOperation) bool {
	onConfigs := op == kmsg.ACLOperationDescribeConfigs || op == kmsg.ACLOperationAlterConfigs
	return op == kmsg.ACLOperationAll || slices.Contains(operations[resource], op) || onConfigs && resource == kmsg.ACLResourceTypeGroup
}
