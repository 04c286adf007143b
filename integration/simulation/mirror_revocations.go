package simulation

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// With scenario.revokes, operators give both sites the same ACLs before a failback, and later revoke some
// at site B. Site A's mirror has created none of them, and must delete only the revokedClients (I39).

// syncsBeforeRevocation is how many syncs without an error see a topic's ACLs before they are revoked. The
// first may have read ZooKeeper before it had the failback.
const syncsBeforeRevocation = 2

type revocations struct {
	enabled bool
	syncs   map[string]int // without an error, since the topic was taken over
	revoked []acl.Binding  // those that site A must delete
}

func allowRead(user, topic string) acl.Binding {
	return topicACL(kmsg.ACLPermissionTypeAllow, user, topic)
}

// revokedClients returns ACLs that apply to one topic only.
func revokedClients(topic string) []acl.Binding {
	prefixed := allowRead("team", topic)
	prefixed.Type = kmsg.ACLResourcePatternTypePrefixed
	write := allowRead("writer", topic)
	write.Operation = kmsg.ACLOperationWrite
	return []acl.Binding{allowRead("revoked", topic), prefixed, write}
}

// revokedOthers returns ACLs that site B revokes too, and that are not the mirror's to delete because site A
// has a topic of its own: a wildcard, and one on a group.
func (p *pair) revokedOthers() []acl.Binding {
	if len(p.a.groups) == 0 { // the groups have topics
		return nil
	}
	onGroup := allowRead("member", localGroup)
	onGroup.Resource = kmsg.ACLResourceTypeGroup
	return []acl.Binding{allowRead("everywhere", acl.Wildcard), onGroup}
}

func (p *pair) grantAtBothSites() {
	if !p.revocations.enabled {
		return
	}
	for _, topic := range p.topics {
		shared := slices.Concat(revokedClients(topic), p.revokedOthers(), []acl.Binding{allowRead("kept", topic)})
		p.b.addACLs(shared...)
		p.a.addACLs(shared...)
		p.a.addACLs(allowRead("local", topic))
	}
}

// takenOver returns the topics that follow the other site's after a failback.
func (s *site) takenOver() []string {
	return slices.DeleteFunc(sortedKeys(s.copies), func(topic string) bool { return !s.isCopy(topic) || s.copies[topic].FailbackEpoch == 0 })
}

// revokeAfterSync is called after a sync without an error, with the topics that were taken over before it.
func (p *pair) revokeAfterSync(takenOver []string) {
	r := &p.revocations
	for _, topic := range takenOver {
		r.syncs[topic]++
		if r.enabled && r.syncs[topic] == syncsBeforeRevocation {
			p.w.tracef("site B revokes ACLs of %s", topic)
			gone := slices.Concat(revokedClients(topic), p.revokedOthers())
			p.b.acls = slices.DeleteFunc(p.b.acls, func(b acl.Binding) bool { return slices.Contains(gone, b) })
			r.revoked = append(r.revoked, revokedClients(topic)...)
		}
	}
}

// checkDeletedACLs is called for each deletion by a mirror (I39).
func (s *site) checkDeletedACLs(bindings []acl.Binding) {
	for _, b := range bindings {
		s.check(slices.Contains(s.pair.revocations.revoked, b), "I39: the mirror deletes the ACL of %s on %s", b.Principal, b.Name)
		s.pair.done[followedRevocation] = true
	}
}

// revocationsConverged fails while a revoked client has access to a copy (I39).
func (p *pair) revocationsConverged() error {
	for _, b := range p.revocations.revoked {
		if slices.Contains(p.a.takenOver(), b.Name) && slices.Contains(p.a.acls, b) {
			return fmt.Errorf("I39: the source has revoked %s, who still has access to the copy of %s", b.Principal, b.Name)
		}
	}
	return nil
}
