package comparison

// This file decides which ACLs the original's applications need, and the copy lacks.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/acl"
)

// Missing lists what the applications of the original's topics lack in the copy's cluster: ACLs, SCRAM
// users, and the parts of their queues. It looks at no offset, so it suits a copy that still follows.
// Compare includes its result.
func Missing(original, copied Side, o Options) Differences {
	c := &comparer{Options: o, original: original, copied: copied, found: Differences{}}
	c.newAccessComparer().addMissing(original.groupsByTopic())
	return c.found.Sorted()
}

func (a accessComparer) addMissing(groupsByTopic map[string][]string) {
	apps := a.applications(groupsByTopic)
	switch {
	case a.is.NoAuthorizer: // everything is allowed
	case a.was.Err != nil, a.is.Err != nil:
		a.addUnknownACLs()
	case a.was.NoAuthorizer && len(a.original.Topics) > 0:
		a.add(Difference{Kind: ReadAccess}, Unknown, "the source has no authorizer, so the ACLs that its applications need here are unknown")
	default:
		a.addMissingACLs(apps)
	}
	a.addMissingUsers(apps)
	for _, q := range a.copied.Queues {
		a.found = append(a.found, q.missing(a.Source)...)
	}
}

// grant is an operation that an ACL of the original allows, and that no other ACL denies.
type grant struct {
	acl.Subject
	op       kmsg.ACLOperation
	resource acl.Pattern // under the copy's name
	topic    string      // the copy through which it concerns the comparison, if there is just one
}

// applications is what the original's ACLs tell of the clients of its topics.
type applications struct {
	grants           []grant
	readers, writers map[acl.Principal]bool
	members          map[acl.Principal]bool // they may read some group
	// unnamed means that some topic's clients are not named by ACLs, so any user may be one.
	unnamed bool
	// readOnly means that the copy's cluster lets some of them read, and none of them write.
	readOnly bool
}

// probeName returns a name to which all of a pattern's ACLs apply, and no narrower one.
func probeName(p acl.Pattern) string {
	if p.Type == kmsg.ACLResourcePatternTypePrefixed {
		return p.Name + "\x00"
	}
	return p.Name
}

func literal(resource kmsg.ACLResourceType, name string) acl.Pattern {
	return acl.Pattern{Resource: resource, Name: name, Type: kmsg.ACLResourcePatternTypeLiteral}
}

// copiersOf returns the accounts of mirrors and backups, which the copy's cluster does not need. Besides
// the source's own account, those are the principals with just such rights: they read topic configs and
// describe groups, but neither write nor join a group.
func copiersOf(acls []acl.Binding, account string) map[string]bool {
	readsConfigs, describesGroups, acts := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, b := range acls {
		onTopic, onGroup := b.Resource == kmsg.ACLResourceTypeTopic, b.Resource == kmsg.ACLResourceTypeGroup
		switch op := b.Operation; {
		case b.Permission != kmsg.ACLPermissionTypeAllow:
		case op == kmsg.ACLOperationAll, op == kmsg.ACLOperationWrite, onGroup && op == kmsg.ACLOperationRead:
			acts[b.Principal] = true
		case onTopic && op == kmsg.ACLOperationDescribeConfigs:
			readsConfigs[b.Principal] = true
		case onGroup && op == kmsg.ACLOperationDescribe:
			describesGroups[b.Principal] = true
		}
	}
	copiers := map[string]bool{account: true}
	for _, principal := range sortedKeys(readsConfigs) {
		if describesGroups[principal] && !acts[principal] && !acts[anyone] {
			copiers[principal] = true
		}
	}
	return copiers
}

// allowedTo returns the subjects to which the original's own ACLs allow an operation.
func (a accessComparer) allowedTo(op kmsg.ACLOperation, p acl.Pattern) (subjects []acl.Subject) {
	for _, e := range a.was.entries(p.Resource, probeName(p)) {
		principal, _ := acl.ParsePrincipal(e.Principal) // the table has parsed it
		s := acl.Subject{Principal: principal, Host: e.Host}
		switch {
		case e.Permission != kmsg.ACLPermissionTypeAllow, e.Operation != op && e.Operation != kmsg.ACLOperationAll:
		case a.copiers[e.Principal]:
		case a.was.decide(s, op, p).Allowed && !slices.Contains(subjects, s):
			subjects = append(subjects, s)
		}
	}
	return subjects
}

func (a accessComparer) applications(groupsByTopic map[string][]string) applications {
	const read, write = kmsg.ACLOperationRead, kmsg.ACLOperationWrite
	apps := applications{readers: map[acl.Principal]bool{}, writers: map[acl.Principal]bool{}, members: map[acl.Principal]bool{}}
	if a.was.NoAuthorizer || a.was.Err != nil {
		apps.unnamed = len(a.original.Topics) > 0
		return apps
	}
	for _, old := range sortedKeys(a.original.Topics) {
		name := cmp.Or(a.Renames[old], old)
		was, is := literal(kmsg.ACLResourceTypeTopic, old), literal(kmsg.ACLResourceTypeTopic, name)
		readers, writers := a.allowedTo(read, was), a.allowedTo(write, was)
		for _, s := range readers {
			apps.readers[s.Principal] = true
			apps.grants = append(apps.grants, grant{s, read, is, name})
		}
		for _, s := range writers {
			apps.writers[s.Principal] = true
			apps.grants = append(apps.grants, grant{s, write, is, name})
		}
		for _, group := range groupsByTopic[old] {
			p := literal(kmsg.ACLResourceTypeGroup, group)
			for _, s := range a.allowedTo(read, p) {
				if a.was.decide(s, read, was).Allowed { // a wildcard ACL also names the members of other groups
					apps.grants = append(apps.grants, grant{s, read, p, name})
				}
			}
		}
		// Without any ACL, the clients are super users, or allow.everyone.if.no.acl.found lets them in.
		// A dead-letter topic needs no client.
		hasLetters := slices.ContainsFunc(a.copied.Queues, func(q Queue) bool { return q.DeadLetterTopic == name })
		apps.unnamed = apps.unnamed || len(readers)+len(writers) == 0 && !hasLetters
	}
	apps.unnamed = apps.unnamed || apps.readers[anyPrincipal] || apps.writers[anyPrincipal]
	for _, b := range slices.SortedFunc(slices.Values(a.was.ACLs), acl.Binding.Compare) {
		principal, _ := acl.ParsePrincipal(b.Principal)
		s := acl.Subject{Principal: principal, Host: b.Host}
		// No record names its transactional id, so every id of a topic's writers counts.
		writes := apps.writers[principal] || apps.writers[anyPrincipal] || principal == anyPrincipal && len(apps.writers) > 0
		switch {
		case b.Resource == kmsg.ACLResourceTypeGroup && a.was.decide(s, read, b.Pattern).Allowed:
			apps.members[principal] = true
		case b.Resource == kmsg.ACLResourceTypeTransactionalId && writes && slices.Contains(a.allowedTo(write, b.Pattern), s):
			apps.grants = append(apps.grants, grant{Subject: s, op: write, resource: b.Pattern})
		}
	}
	apps.readOnly = a.keepsAny(apps.grants, read) && !a.keepsAny(apps.grants, write)
	return apps
}

// keepsAny reports whether an ACL of the copy's cluster allows some grant of an operation on a topic.
func (a accessComparer) keepsAny(grants []grant, op kmsg.ACLOperation) bool {
	return slices.ContainsFunc(grants, func(g grant) bool {
		d := a.is.decide(g.Subject, op, g.resource)
		return g.op == op && g.resource.Resource == kmsg.ACLResourceTypeTopic && d.Allowed && d.Reason == acl.ByEntry
	})
}

// onlyCopies reports whether a principal may be another tool that copies topics. A consumer that
// assigns its own partitions has the same rights.
func (apps applications) onlyCopies(p acl.Principal) bool {
	return !apps.writers[p] && !apps.members[p] && !apps.members[anyPrincipal]
}

func (a accessComparer) addMissingACLs(apps applications) {
	for _, g := range apps.grants {
		here := a.is.decide(g.Subject, g.op, g.resource)
		if here.Allowed || here.Reason == acl.Unlisted && a.is.AllowUnlisted == nil {
			continue // Compare reports the second case as unknown
		}
		d := Difference{Kind: ReadAccess, Topic: g.topic, Fix: g.fix(), MayBeIntended: true}
		if g.resource.Resource == kmsg.ACLResourceTypeGroup {
			d.Group = g.resource.Name
		}
		switch {
		case here.Reason == acl.ByEntry: // somebody has written this DENY, and no ALLOW would help
			d.Fix = nil
			a.add(d, Closes, "%s, since an ACL denies it", g)
		case a.allowedElsewhere(g): // each site's clients have their own addresses
			a.add(d, Closes, "%s, but has it from other hosts", g)
		case g.op == kmsg.ACLOperationWrite && apps.readOnly: // some standbys get Write only at a failover
			a.add(d, Closes, "%s; no application may write here", g)
		case apps.onlyCopies(g.Principal):
			a.add(d, Closes, "%s; it has no group, so it may be a backup or a mirror", g)
		default:
			d.MayBeIntended = false
			a.add(d, Closes, "%s", g)
		}
	}
}

func (a accessComparer) allowedElsewhere(g grant) bool {
	return slices.ContainsFunc(a.is.entries(g.resource.Resource, probeName(g.resource)), func(e acl.Entry) bool {
		return a.is.decide(acl.Subject{Principal: g.Principal, Host: e.Host}, g.op, g.resource).Allowed
	})
}

var (
	resourceWords = map[kmsg.ACLResourceType]string{
		kmsg.ACLResourceTypeTopic: "topic", kmsg.ACLResourceTypeGroup: "group", kmsg.ACLResourceTypeTransactionalId: "transactional-id",
	}
	operationWords = map[kmsg.ACLOperation]string{kmsg.ACLOperationRead: "read", kmsg.ACLOperationWrite: "write"}
)

// String says that the copy lacks the grant.
func (g grant) String() string {
	text := fmt.Sprintf("%s lacks %s on %s %s", g.Principal, acl.Word(g.op.String()), resourceWords[g.resource.Resource], g.resource.Name)
	if g.resource.Type == kmsg.ACLResourcePatternTypePrefixed {
		text += "*"
	}
	if g.Host != acl.Wildcard {
		text += " from " + g.Host
	}
	return text
}

// fix names the topic or group itself. The original's wildcard or prefix would also open the other
// topics of the copy's cluster.
func (g grant) fix() *Fix {
	f := &Fix{Name: "acl add", Flags: []string{"--op=" + operationWords[g.op]},
		Operands: []string{g.Principal.String(), resourceWords[g.resource.Resource] + ":" + g.resource.Name}}
	if g.resource.Type == kmsg.ACLResourcePatternTypePrefixed {
		f.Flags = append(f.Flags, "--prefixed")
	}
	if g.Host != acl.Wildcard {
		f.Flags = append(f.Flags, "--host="+g.Host)
	}
	return f
}
