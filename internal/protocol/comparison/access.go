package comparison

// This file decides which principals gain or lose Read on the copied topics and their groups.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// aclsErr returns why the ACLs of either side are unknown, or nil if both are known.
func (c *comparer) aclsErr() error { return cmp.Or(c.originalACLs.Err, c.copiedACLs.Err) }

// addUnknownACLs reports that the ACLs could not be compared, if those of either side are unknown.
func (c *comparer) addUnknownACLs() {
	if err := c.aclsErr(); err != nil {
		v := differs(Unknown, "the ACLs could not be compared: %v", err)
		c.add(Difference{Kind: ReadAccess}, v.withFix(c.Source.fixOf(err)))
	}
}

// compareReadAccess reports the principals that gain or lose Read on a topic's copy, and on the
// groups that read the topic. A group is compared once, with the first of its topics. Nothing is
// compared if the ACLs of either side are unknown.
func (c *comparer) compareReadAccess(originalName string) {
	if c.aclsErr() != nil {
		return
	}
	name := c.nameOfCopy(originalName)
	original := literal(kmsg.ACLResourceTypeTopic, originalName)
	copied := literal(kmsg.ACLResourceTypeTopic, name)
	c.compareReaders(Difference{Kind: ReadAccess, Topic: name}, original, copied)

	for _, group := range c.originalGroups[originalName] {
		if c.groupsWithAccessCompared[group] {
			continue
		}
		c.groupsWithAccessCompared[group] = true
		resource := literal(kmsg.ACLResourceTypeGroup, group)
		c.compareReaders(Difference{Kind: ReadAccess, Topic: name, Group: group}, resource, resource)
	}
}

// compareReaders reports the principals whose Read on one resource differs between the sides.
// original and copied name the resource on each side. It tries User:* and each principal that an ACL
// of the resource names, from any host and from each host that such an ACL names.
func (c *comparer) compareReaders(subject Difference, original, copied acl.Pattern) {
	principals := map[string]bool{anyPrincipal.String(): true}
	hosts := map[string]bool{}
	for _, e := range slices.Concat(c.originalACLs.entries(original), c.copiedACLs.entries(copied)) {
		principals[e.Principal] = true
		hosts[e.Host] = true
	}
	delete(hosts, acl.Wildcard)

	resource := strings.ToLower(copied.Resource.String()) + " " + copied.Name
	for _, name := range slices.Sorted(maps.Keys(principals)) {
		principal, _ := acl.ParsePrincipal(name) // the tables have parsed it
		fromAnyHost := c.readChangeOf(acl.Subject{Principal: principal, Host: acl.Wildcard}, original, copied).effect()
		c.add(subject, describeReadChange(fromAnyHost, name, resource))
		for _, host := range slices.Sorted(maps.Keys(hosts)) {
			fromHost := c.readChangeOf(acl.Subject{Principal: principal, Host: host}, original, copied).effect()
			if fromHost != fromAnyHost { // otherwise the line for any host covers it
				c.add(subject, describeReadChange(fromHost, name+" from "+host, resource))
			}
		}
	}
}

// readChange is one subject's permission to read one resource, on both sides.
type readChange struct {
	original, copied permission
	superUserOfCopy  bool
}

// readChangeOf asks both sides whether a subject may read a resource. original and copied name the
// resource on each side.
func (c *comparer) readChangeOf(s acl.Subject, original, copied acl.Pattern) readChange {
	return readChange{
		original:        c.originalACLs.permissionOf(s, read, original),
		copied:          c.copiedACLs.permissionOf(s, read, copied),
		superUserOfCopy: c.copiedACLs.SuperUsers[s.Principal],
	}
}

// effect decides whether the copy gives the subject more access (Opens) or less (Closes), or whether
// that is Unknown. Harmless means that there is nothing to report.
func (r readChange) effect() Effect {
	switch {
	case r.original.unknown != r.copied.unknown:
		// If both are unknown, neither side has an ACL, and they count as equal below.
		return Unknown
	case r.original.allowed == r.copied.allowed:
		return Harmless
	case r.superUserOfCopy:
		return Harmless // it may read everything there, with or without this copy
	case r.copied.allowed:
		return Opens
	case r.original.byACL:
		return Harmless // addMissingACLs reports a lost ACL, with the command that adds it
	}
	return Closes
}

// describeReadChange returns the verdict, with its text, for an effect on a reader's access to a
// resource. For Harmless it returns agree.
func describeReadChange(effect Effect, reader, resource string) verdict {
	switch effect {
	case Opens:
		return differs(Opens, "%s may read %s, and could not before", reader, resource)
	case Closes:
		return differs(Closes, "%s may not read %s, and could before", reader, resource)
	case Unknown:
		return differs(Unknown, "%s has no ACL on one side, where allow.everyone.if.no.acl.found decides who may read it", resource)
	}
	return agree
}
