package comparison

// This file infers from the original's ACLs which applications use its topics, and what they need.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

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

// mayBeCopier reports whether a principal may be another tool that copies topics: it writes none of
// them, and may join no group. That is not certain, since a consumer that assigns its own partitions
// has the same rights.
func (apps applications) mayBeCopier(p acl.Principal) bool {
	mayJoinGroup := apps.members[p] || apps.members[anyPrincipal]
	return !apps.writers[p] && !mayJoinGroup
}

// includesWriter reports whether an ACL for principal p applies to some writer of the topics. Either
// p or the writer may be User:*, which matches all principals.
func (apps applications) includesWriter(p acl.Principal) bool {
	if p == anyPrincipal {
		return len(apps.writers) > 0
	}
	return apps.writers[p] || apps.writers[anyPrincipal]
}

// copiersOf returns the principals of mirrors and backups, which the copy's cluster does not need.
// One is account, by which the source was read. The others are recognized by their ACLs: they may
// read topic configs and describe groups, but neither write nor join a group.
func copiersOf(acls []acl.Binding, account string) map[string]bool {
	readsConfigs := map[string]bool{}
	describesGroups := map[string]bool{}
	writesOrJoins := map[string]bool{}
	for _, b := range acls {
		if b.Permission != kmsg.ACLPermissionTypeAllow {
			continue
		}
		onTopic := b.Resource == kmsg.ACLResourceTypeTopic
		onGroup := b.Resource == kmsg.ACLResourceTypeGroup
		switch {
		case b.Operation == kmsg.ACLOperationAll, b.Operation == write, onGroup && b.Operation == read:
			writesOrJoins[b.Principal] = true
		case onTopic && b.Operation == kmsg.ACLOperationDescribeConfigs:
			readsConfigs[b.Principal] = true
		case onGroup && b.Operation == kmsg.ACLOperationDescribe:
			describesGroups[b.Principal] = true
		}
	}
	copiers := map[string]bool{account: true}
	if writesOrJoins[anyPrincipal.String()] {
		return copiers // then any principal may be an application
	}
	for _, principal := range slices.Sorted(maps.Keys(readsConfigs)) {
		if describesGroups[principal] && !writesOrJoins[principal] {
			copiers[principal] = true
		}
	}
	return copiers
}

// findApplications infers from the original's ACLs which principals read and write its topics, and
// which grants on topics, groups and transactional ids they need in the copy's cluster.
func (c *comparer) findApplications() applications {
	if c.originalACLs.NoAuthorizer || c.originalACLs.Err != nil {
		// No ACL tells who the clients are.
		return applications{unnamed: len(c.original.Topics) > 0}
	}
	apps := applications{
		readers: map[acl.Principal]bool{},
		writers: map[acl.Principal]bool{},
		members: c.groupMembers(),
	}
	for _, originalName := range slices.Sorted(maps.Keys(c.original.Topics)) {
		grants := c.topicGrants(originalName)
		for _, g := range grants {
			if g.op == read {
				apps.readers[g.Principal] = true
			} else {
				apps.writers[g.Principal] = true
			}
		}
		// Without any ACL, the clients are super users, or allow.everyone.if.no.acl.found lets them in.
		// A dead-letter topic needs no client, since brokers write it.
		if len(grants) == 0 && !c.isDeadLetterTopic(c.nameOfCopy(originalName)) {
			apps.unnamed = true
		}
		apps.grants = append(apps.grants, grants...)
		apps.grants = append(apps.grants, c.groupGrants(originalName)...)
	}
	if apps.readers[anyPrincipal] || apps.writers[anyPrincipal] {
		apps.unnamed = true
	}
	apps.grants = append(apps.grants, c.transactionalIDGrants(apps)...)

	someMayRead := c.copiedACLs.allowsSomeTopicGrant(apps.grants, read)
	someMayWrite := c.copiedACLs.allowsSomeTopicGrant(apps.grants, write)
	apps.readOnly = someMayRead && !someMayWrite
	return apps
}

// isDeadLetterTopic reports whether a topic of the copy is the dead-letter topic of a share group.
func (c *comparer) isDeadLetterTopic(name string) bool {
	return slices.ContainsFunc(c.copied.Queues, func(q Queue) bool { return q.DeadLetterTopic == name })
}

// allowedSubjects returns the subjects, each once, for which the original has an ALLOW of an operation
// on a resource that no DENY overrides. It omits mirrors and backups.
func (c *comparer) allowedSubjects(op kmsg.ACLOperation, resource acl.Pattern) []acl.Subject {
	var subjects []acl.Subject
	for _, e := range c.originalACLs.entries(resource) {
		coversOperation := e.Operation == op || e.Operation == kmsg.ACLOperationAll
		if e.Permission != kmsg.ACLPermissionTypeAllow || !coversOperation || c.copiers[e.Principal] {
			continue
		}
		principal, _ := acl.ParsePrincipal(e.Principal) // the table has parsed it
		s := acl.Subject{Principal: principal, Host: e.Host}
		if c.originalACLs.decide(s, op, resource).Allowed && !slices.Contains(subjects, s) {
			subjects = append(subjects, s)
		}
	}
	return subjects
}

// topicGrants returns the grants of Read, and then of Write, that applications have on a topic of
// the original. The grants name the topic's copy.
func (c *comparer) topicGrants(originalName string) []grant {
	name := c.nameOfCopy(originalName)
	original := literal(kmsg.ACLResourceTypeTopic, originalName)
	copied := literal(kmsg.ACLResourceTypeTopic, name)
	var grants []grant
	for _, op := range []kmsg.ACLOperation{read, write} {
		for _, s := range c.allowedSubjects(op, original) {
			grants = append(grants, grant{Subject: s, op: op, resource: copied, topic: name})
		}
	}
	return grants
}

// groupGrants returns the grants of Read that the readers of a topic of the original have on the
// groups with offsets in that topic.
func (c *comparer) groupGrants(originalName string) []grant {
	topic := literal(kmsg.ACLResourceTypeTopic, originalName)
	var grants []grant
	for _, name := range c.originalGroups[originalName] {
		group := literal(kmsg.ACLResourceTypeGroup, name)
		for _, s := range c.allowedSubjects(read, group) {
			// An ACL on all groups also names the consumers of other topics, which do not need this group.
			if c.originalACLs.decide(s, read, topic).Allowed {
				grants = append(grants, grant{Subject: s, op: read, resource: group, topic: c.nameOfCopy(originalName)})
			}
		}
	}
	return grants
}

// transactionalIDGrants returns the grants of Write that the writers in apps have on transactional
// ids in the original. No record names its transactional id, so all ids of a writer count.
func (c *comparer) transactionalIDGrants(apps applications) []grant {
	var grants []grant
	for _, b := range slices.SortedFunc(slices.Values(c.originalACLs.ACLs), acl.Binding.Compare) {
		s := subjectOf(b)
		if b.Resource != kmsg.ACLResourceTypeTransactionalId || !apps.includesWriter(s.Principal) {
			continue
		}
		if slices.Contains(c.allowedSubjects(write, b.Pattern), s) {
			grants = append(grants, grant{Subject: s, op: write, resource: b.Pattern})
		}
	}
	return grants
}

// groupMembers returns the principals that the original's ACLs on groups name, and that may read,
// and so join, the groups of such an ACL.
func (c *comparer) groupMembers() map[acl.Principal]bool {
	members := map[acl.Principal]bool{}
	for _, b := range c.originalACLs.ACLs {
		s := subjectOf(b)
		if b.Resource == kmsg.ACLResourceTypeGroup && c.originalACLs.decide(s, read, b.Pattern).Allowed {
			members[s.Principal] = true
		}
	}
	return members
}

// subjectOf returns the principal and the host that an ACL names.
func subjectOf(b acl.Binding) acl.Subject {
	principal, _ := acl.ParsePrincipal(b.Principal) // newAuthorizer has checked it
	return acl.Subject{Principal: principal, Host: b.Host}
}
