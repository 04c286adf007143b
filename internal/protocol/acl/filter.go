package acl

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Filter selects ACLs, like the filter in a DescribeAcls or DeleteAcls request. A nil name,
// principal or host matches every value, as ANY does in the other fields. The pattern type MATCH
// selects all patterns that apply to the resource with that name.
type Filter struct {
	Resource        kmsg.ACLResourceType
	Name            *string
	Type            kmsg.ACLResourcePatternType
	Principal, Host *string
	Operation       kmsg.ACLOperation
	Permission      kmsg.ACLPermissionType
}

// Matches reports whether the filter selects a binding.
func (f Filter) Matches(b Binding) bool {
	return f.MatchesPattern(b.Pattern) && f.MatchesEntry(b.Entry)
}

// MatchesPattern reports whether a pattern matches, regardless of its entries.
func (f Filter) MatchesPattern(p Pattern) bool {
	if f.Resource != kmsg.ACLResourceTypeAny && f.Resource != p.Resource {
		return false
	}
	anyType := f.Type == kmsg.ACLResourcePatternTypeAny
	if !anyType && f.Type != kmsg.ACLResourcePatternTypeMatch && f.Type != p.Type {
		return false
	}
	switch {
	case f.Name == nil:
		return true
	case anyType || f.Type == p.Type:
		return *f.Name == p.Name
	case p.Type == kmsg.ACLResourcePatternTypePrefixed:
		return strings.HasPrefix(*f.Name, p.Name)
	default:
		return *f.Name == p.Name || p.Name == Wildcard
	}
}

// MatchesEntry reports whether an entry matches, regardless of its pattern.
func (f Filter) MatchesEntry(e Entry) bool {
	return (f.Principal == nil || *f.Principal == e.Principal) && (f.Host == nil || *f.Host == e.Host) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == e.Operation) &&
		(f.Permission == kmsg.ACLPermissionTypeAny || f.Permission == e.Permission)
}

// Patterns returns the patterns that the filter names exactly, whether or not they have ACLs: at
// most one LITERAL and one PREFIXED pattern.
func (f Filter) Patterns() []Pattern {
	if f.Name == nil || f.Resource == kmsg.ACLResourceTypeAny || f.Resource.String() == "UNKNOWN" {
		return nil
	}
	literal := Pattern{f.Resource, *f.Name, kmsg.ACLResourcePatternTypeLiteral}
	prefixed := Pattern{f.Resource, *f.Name, kmsg.ACLResourcePatternTypePrefixed}
	switch f.Type {
	case kmsg.ACLResourcePatternTypeLiteral:
		return []Pattern{literal}
	case kmsg.ACLResourcePatternTypePrefixed:
		return []Pattern{prefixed}
	case kmsg.ACLResourcePatternTypeAny:
		return []Pattern{literal, prefixed}
	}
	return nil
}
