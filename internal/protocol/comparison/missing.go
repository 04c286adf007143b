package comparison

// This file decides which ACLs the original's applications need, and the copy lacks.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// addMissing reports the ACLs, the SCRAM users and the parts of share groups that the original's
// applications lack in the copy's cluster.
func (c *comparer) addMissing() {
	apps := c.findApplications()
	c.addMissingACLs(apps)
	c.addMissingUsers(apps)
	for _, q := range c.copied.Queues {
		c.found = append(c.found, q.missing(c.Source)...)
	}
}

// addMissingACLs reports each grant of the applications that the copy's cluster does not allow, or
// why that cannot be told.
func (c *comparer) addMissingACLs(apps applications) {
	switch {
	case c.copiedACLs.NoAuthorizer:
		// Everything is allowed, so it does not matter whether the original's ACLs are known.
	case c.aclsErr() != nil:
		c.addUnknownACLs()
	case c.originalACLs.NoAuthorizer && len(c.original.Topics) > 0:
		v := differs(Unknown, "the source has no authorizer, so the ACLs that its applications need here are unknown")
		c.add(Difference{Kind: ReadAccess}, v)
	default:
		for _, g := range apps.grants {
			c.add(g.subject(), g.judge(c.copiedACLs, apps))
		}
	}
}

// grant is an operation that an ACL of the original allows, and that no other ACL denies.
type grant struct {
	acl.Subject
	op       kmsg.ACLOperation
	resource acl.Pattern // under the copy's name
	topic    string      // the copy through which it concerns the comparison, if there is just one
}

// subject returns a Difference that names the grant's topic and group, for a verdict to complete.
func (g grant) subject() Difference {
	d := Difference{Kind: ReadAccess, Topic: g.topic}
	if g.resource.Resource == kmsg.ACLResourceTypeGroup {
		d.Group = g.resource.Name
	}
	return d
}

// judge decides whether the copy's cluster, whose ACLs are in copied, lacks the grant. That blocks
// only if nothing suggests that an operator wants it so.
func (g grant) judge(copied authorizer, apps applications) verdict {
	here := copied.permissionOf(g.Subject, g.op, g.resource)
	lacks := g.describeLack()
	switch {
	case here.allowed:
		return agree
	case here.unknown:
		return agree // it may be allowed; compareReaders reports that as unknown
	case here.byACL:
		// A DENY is deliberate. There is no fix, since no ALLOW would override it.
		return differsMaybeOnPurpose(Closes, "%s, since an ACL denies it", lacks)
	case copied.allowsFromSomeHost(g):
		// Each site's clients have their own addresses.
		return differsMaybeOnPurpose(Closes, "%s, but has it from other hosts", lacks).withFix(g.fix())
	case g.op == write && apps.readOnly:
		// Some standbys get Write only at a failover.
		return differsMaybeOnPurpose(Closes, "%s; no application may write here", lacks).withFix(g.fix())
	case apps.mayBeCopier(g.Principal):
		return differsMaybeOnPurpose(Closes, "%s; it has no group, so it may be a backup or a mirror", lacks).withFix(g.fix())
	}
	return differs(Closes, "%s", lacks).withFix(g.fix())
}

// The words of the "acl add" command.
var (
	resourceWords = map[kmsg.ACLResourceType]string{
		kmsg.ACLResourceTypeTopic:           "topic",
		kmsg.ACLResourceTypeGroup:           "group",
		kmsg.ACLResourceTypeTransactionalId: "transactional-id",
	}
	operationWords = map[kmsg.ACLOperation]string{read: "read", write: "write"}
)

// describeLack returns the sentence that the grant is missing, such as "User:app lacks Write on topic
// orders from 10.0.0.1". A prefix ends with "*", and the wildcard host is omitted.
func (g grant) describeLack() string {
	text := fmt.Sprintf("%s lacks %s on %s %s",
		g.Principal, acl.Word(g.op.String()), resourceWords[g.resource.Resource], g.resource.Name)
	if g.resource.Type == kmsg.ACLResourcePatternTypePrefixed {
		text += "*"
	}
	if g.Host != acl.Wildcard {
		text += " from " + g.Host
	}
	return text
}

// fix returns the "acl add" command that creates the grant in the copy's cluster. It names the topic
// or group itself: the original's wildcard or prefix would also open that cluster's other topics.
func (g grant) fix() *Fix {
	f := &Fix{
		Name:     "acl add",
		Flags:    []string{"--op=" + operationWords[g.op]},
		Operands: []string{g.Principal.String(), resourceWords[g.resource.Resource] + ":" + g.resource.Name},
	}
	if g.resource.Type == kmsg.ACLResourcePatternTypePrefixed {
		f.Flags = append(f.Flags, "--prefixed")
	}
	if g.Host != acl.Wildcard {
		f.Flags = append(f.Flags, "--host="+g.Host)
	}
	return f
}
