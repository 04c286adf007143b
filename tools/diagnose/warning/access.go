package warning

import (
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/acl"
	"barnabas/tools/cluster"
	"barnabas/zkstate/admin"
)

// ACLs checks adding or removing ACLs. Brokers report neither a client's principal nor super.users,
// so a lock-out can only be described. A resource's first or last ACL matters only if
// allow.everyone.if.no.acl.found may be true.
func ACLs(policy cluster.ACLPolicy, existing, changed []acl.Binding, adding bool) (list List) {
	added := map[Warning]bool{}
	add := func(applies bool, w Warning) {
		if applies && !added[w] {
			list, added[w] = append(list, w), true
		}
	}
	staying := stayingPatterns(existing, changed)
	for _, b := range changed {
		alone := !policy.UnlistedKnown && len(covering(staying, b.Pattern)) == 0
		restricts := adding == (b.Permission == kmsg.ACLPermissionTypeDeny)
		takes := func(operations ...kmsg.ACLOperation) bool {
			return restricts && slices.Contains(append(operations, kmsg.ACLOperationAll, kmsg.ACLOperationDescribe), b.Operation)
		}
		topic, group := b.Resource == kmsg.ACLResourceTypeTopic, b.Resource == kmsg.ACLResourceTypeGroup
		resource := strings.ReplaceAll(strings.ToLower(b.Resource.String()), "_", " ") + " " + b.Name
		add(alone && adding, firstACL.with(resource))
		add(alone && !adding, lastACL.with(resource))
		add((b.Resource == kmsg.ACLResourceTypeCluster || topic && b.Name == "*") && (restricts || adding && alone), aclLockOut.with())
		add(!group && takes(kmsg.ACLOperationWrite, kmsg.ACLOperationIdempotentWrite), clientsRefused.with("Producers", b.Principal))
		add((topic || group) && takes(kmsg.ACLOperationRead), clientsRefused.with("Consumers", b.Principal))
		why := whyWithoutEffect(b)
		add(adding && why != "", idleACL.with(why))
		_, user, _ := strings.Cut(b.Principal, ":")
		for _, w := range NewName(user) {
			add(adding, w)
		}
	}
	return list
}

// ManyACLs is ACLs for many changes among many ACLs. It yields the warnings of each change, and also
// warns of what could be overlooked among them: a removed DENY.
func ManyACLs(policy cluster.ACLPolicy, existing, changed []acl.Binding, adding bool) iter.Seq2[acl.Binding, List] {
	staying := stayingPatterns(existing, changed)
	return func(yield func(acl.Binding, List) bool) {
		for _, b := range changed {
			list := ACLs(policy, covering(staying, b.Pattern), []acl.Binding{b}, adding)
			if !adding && b.Permission == kmsg.ACLPermissionTypeDeny {
				list = append(list, denyRemoved.with(b.Principal))
			}
			if !yield(b, list) {
				return
			}
		}
	}
}

// stayingPatterns returns, for each pattern, one of the existing ACLs that are not changed.
func stayingPatterns(existing, changed []acl.Binding) map[acl.Pattern]acl.Binding {
	isChanged, staying := lists.Set(changed), map[acl.Pattern]acl.Binding{}
	for _, b := range existing {
		if !isChanged[b] {
			staying[b.Pattern] = b
		}
	}
	return staying
}

// whyWithoutEffect returns "" for an ACL that may apply to a request.
func whyWithoutEffect(b acl.Binding) string {
	principalType, _, _ := strings.Cut(b.Principal, ":")
	_, notAddress := netip.ParseAddr(b.Host)
	topic := b.Resource == kmsg.ACLResourceTypeTopic
	switch {
	case !acl.Grantable(b.Resource, b.Operation):
		return "its resource does not have the operation " + acl.Word(b.Operation.String())
	case topic && b.Name != acl.Wildcard && strings.ContainsAny(b.Name, "* ,"):
		return "a topic name has no spaces, commas or *, and only a * alone is a wildcard"
	case topic && b.Name == acl.Wildcard && b.Type == kmsg.ACLResourcePatternTypePrefixed:
		return "* is not a wildcard in a prefixed ACL"
	case principalType != "User" && strings.EqualFold(principalType, "User"):
		return "the type of a user's principal is written User, not " + principalType
	case notAddress != nil && b.Host != acl.Wildcard && !acl.IsRange(b.Host):
		return "its host " + b.Host + " is not an IP address, and brokers look up no host names"
	}
	return ""
}

// covering returns one of the ACLs that apply to all of a pattern, if there is any.
func covering(byPattern map[acl.Pattern]acl.Binding, p acl.Pattern) []acl.Binding {
	candidates := []acl.Pattern{p, {Resource: p.Resource, Name: acl.Wildcard, Type: kmsg.ACLResourcePatternTypeLiteral}}
	for end := range len(p.Name) {
		candidates = append(candidates, acl.Pattern{Resource: p.Resource, Name: p.Name[:end+1], Type: kmsg.ACLResourcePatternTypePrefixed})
	}
	for _, candidate := range candidates {
		if b, has := byPattern[candidate]; has {
			return []acl.Binding{b}
		}
	}
	return nil
}

// usableQuotas are the values below which a quota all but stops its clients.
var usableQuotas = map[string]struct {
	least float64
	unit  string
}{
	"producer_byte_rate":       {10_000, "bytes per second, on each broker"},
	"consumer_byte_rate":       {10_000, "bytes per second, on each broker"},
	"request_percentage":       {1, "percent of one thread's time"},
	"connection_creation_rate": {1, "connections per second"},
}

// Quotas checks a change of an entity's quotas.
func Quotas(entity admin.QuotaEntity, ops []admin.QuotaOp) (list List) {
	for _, op := range ops {
		if usable := usableQuotas[op.Key]; !op.Remove && op.Value < usable.least {
			list = append(list, lowQuota.with(op.Key, op.Value, usable.unit))
		}
	}
	for _, part := range entity {
		if part.Name == nil {
			list = append(list, defaultQuota.with(part.Type))
		} else if slices.ContainsFunc(ops, func(op admin.QuotaOp) bool { return !op.Remove }) {
			list = append(list, NewName(*part.Name)...)
		}
	}
	return list
}

// NewName checks the name of a user or a client that gets a password, a quota or an ACL.
func NewName(name string) List {
	if trimmed := strings.TrimSpace(name); trimmed != name {
		return List{blankInName.with(name, trimmed)}
	}
	return nil
}

// ReplacePassword has the warnings for a new password of an existing user.
func ReplacePassword() List { return List{passwordReplaced.with(), userLockOut.with()} }

// RemoveCredential has the warnings for removing a user's credential.
func RemoveCredential() List { return List{credentialRemoved.with(), userLockOut.with()} }
