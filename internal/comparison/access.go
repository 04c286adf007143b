package comparison

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/acl"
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

// authorizer decides as one side's does.
type authorizer struct {
	Access
	table *acl.Table
}

func newAuthorizer(a Access) authorizer {
	entries := map[acl.Pattern][]acl.Entry{}
	for _, b := range a.ACLs {
		entries[b.Pattern] = append(entries[b.Pattern], b.Entry)
	}
	table, err := (*acl.Table)(nil).With(entries)
	a.Err = cmp.Or(a.Err, err)
	return authorizer{a, table}
}

// entries returns the ACLs that apply to a resource.
func (a authorizer) entries(resource kmsg.ACLResourceType, name string) []acl.Entry {
	all := slices.Concat(a.table.Entries(literal(resource, name)), a.table.Entries(literal(resource, acl.Wildcard)))
	for n := range len(name) {
		all = append(all, a.table.Entries(acl.Pattern{Resource: resource, Name: name[:n+1], Type: kmsg.ACLResourcePatternTypePrefixed})...)
	}
	return all
}

func (a authorizer) decide(s acl.Subject, op kmsg.ACLOperation, p acl.Pattern) acl.Decision {
	policy := acl.Policy{SuperUsers: a.SuperUsers, AllowUnlisted: a.AllowUnlisted != nil && *a.AllowUnlisted}
	return policy.Decide(a.table, s, op, p.Resource, probeName(p))
}

func (a authorizer) mayRead(s acl.Subject, resource kmsg.ACLResourceType, name string) (allowed, known bool) {
	if a.NoAuthorizer {
		return true, true
	}
	d := a.decide(s, kmsg.ACLOperationRead, literal(resource, name))
	return d.Allowed, d.Reason != acl.Unlisted || a.AllowUnlisted != nil
}

type accessComparer struct {
	*comparer
	was, is authorizer
	groups  map[string]bool // those that were compared
	copiers map[string]bool // see copiersOf
}

func (c *comparer) newAccessComparer() accessComparer {
	return accessComparer{c, newAuthorizer(c.original.Access), newAuthorizer(c.copied.Access), map[string]bool{},
		copiersOf(c.original.Access.ACLs, c.Source.Account)}
}

func (a accessComparer) addUnknownACLs() {
	if err := cmp.Or(a.was.Err, a.is.Err); err != nil {
		a.add(Difference{Kind: ReadAccess, Fix: a.Source.fixOf(err)}, Unknown, "the ACLs could not be compared: %v", err)
	}
}

func (a accessComparer) compareTopic(old, name string, groups []string) {
	if a.was.Err != nil || a.is.Err != nil {
		return
	}
	a.compare(Difference{Kind: ReadAccess, Topic: name}, kmsg.ACLResourceTypeTopic, old, name)
	for _, group := range groups {
		if !a.groups[group] {
			a.groups[group] = true
			a.compare(Difference{Kind: ReadAccess, Topic: name, Group: group}, kmsg.ACLResourceTypeGroup, group, group)
		}
	}
}

// anyone stands for the principals that no ACL names.
const anyone = "User:" + acl.Wildcard

var anyPrincipal = acl.Principal{Type: "User", Name: acl.Wildcard}

func (a accessComparer) compare(d Difference, resource kmsg.ACLResourceType, old, name string) {
	principals, hosts := map[string]bool{anyone: true}, map[string]bool{acl.Wildcard: true}
	for _, e := range slices.Concat(a.was.entries(resource, old), a.is.entries(resource, name)) {
		principals[e.Principal] = true
		hosts[e.Host] = true
	}
	what := strings.ToLower(resource.String()) + " " + name
	for _, text := range sortedKeys(principals) {
		principal, _ := acl.ParsePrincipal(text) // the tables have parsed it
		var fromAnyHost Effect
		for _, host := range sortedKeys(hosts) { // the wildcard is first
			subject, who := acl.Subject{Principal: principal, Host: host}, text
			effect := a.change(subject, resource, old, name)
			if host == acl.Wildcard {
				fromAnyHost = effect
			} else if who += " from " + host; effect == fromAnyHost {
				continue
			}
			switch effect {
			case Opens:
				a.add(d, effect, "%s may read %s, and could not before", who, what)
			case Closes:
				a.add(d, effect, "%s may not read %s, and could before", who, what)
			case Unknown:
				a.add(d, effect, "%s has no ACL on one side, where allow.everyone.if.no.acl.found decides who may read it", what)
			}
		}
	}
}

func (a accessComparer) change(s acl.Subject, resource kmsg.ACLResourceType, old, name string) Effect {
	could, knownBefore := a.was.mayRead(s, resource, old)
	may, known := a.is.mayRead(s, resource, name)
	switch {
	case known != knownBefore:
		return Unknown
	case may == could, a.is.SuperUsers[s.Principal]:
		return Harmless
	case may:
		return Opens
	case a.was.decide(s, kmsg.ACLOperationRead, literal(resource, old)).Reason == acl.ByEntry:
		return Harmless // addMissing judges what an ACL allowed
	}
	return Closes
}
