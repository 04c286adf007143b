package manual

import (
	"strings"
	"testing"

	"barnabas/integration/lane"
)

func TestTheWayBackWithACLsKeepsEveryRevocation(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := startSecureSites(t, "east", "west")
	s.startApplication()
	const (
		early = " User:early topic:orders transactional-id:early --op write --yes"
		late  = " User:late topic:orders group:late transactional-id:late --op all --yes"
	)
	awaitNo := func(site, user string) {
		s.await(site+" acl list >acls; grep billing acls; ! grep User:"+user+" acls", 0, "")
	}
	s.expect("east acl add"+early+"; east acl add"+late+"; east acl add User:audit 'topic:*' --op read --yes", 0, "")
	account := s.commands("mirroring.md", "The source's account")[0]
	s.expect(account, 0, "")
	s.await("east acl list", 0, "cluster.*User:mirror")
	s.awaitLogin("east", "mirror")
	s.expect(s.commands("mirroring.md", "Users and ACLs")[0], 0, "Mirror east was created")
	s.await("west mirror status east", 0, `(?s)and 3 groups.*dlq.jobs +following +1 +0 .*jobs +following +1 +0 .*orders +following +1 +0 `)
	s.await("west acl list", 0, "topic:orders.*User:early")
	s.await("west group describe billing -o json", 0, `"current_offset": 1`)
	s.await("west group dead-letters workers", 0, "sent or skipped")
	s.await("west group describe workers -o json", 0, `"lag": 0`)

	east := s.clusters["east"].Brokers[0]
	east.Kill(t)
	s.expect("west mirror failover east --yes; west acl remove"+early, 0, "Writable: 3 topics")
	s.runApplication("west", "in-west")

	east.Start(t)
	east.WaitReady(t)
	s.expect("west user add mirror <mirror.password\n"+strings.ReplaceAll(account, "east1", "west1"), 0, "")
	s.await("west acl list", 0, "cluster.*User:mirror")
	s.awaitLogin("west", "mirror")
	blocks := s.commands("failover.md", "The way back")
	failBack := func(topics string) string {
		return strings.Replace(blocks[0], "topics: ['orders.*']", "  command-config: mirror.properties\nacls: true\ntopics: "+topics, 1)
	}
	s.expect(failBack("['orders.*', jobs, dlq.jobs]"), 0, "Mirror west was created")
	s.expect(blocks[len(blocks)-1], 0, `(?s)Writable: 3 topics.*take over.*Mirror east was created`)
	s.runApplication("east", "back-in-east")
	awaitNo("east", "early")
	awaitNo("west", "early")

	// The copy of a new ACL shows that a sync has seen the others since the failback.
	s.expect("east acl add User:first topic:orders --op describe --yes", 0, "")
	s.await("west acl list", 0, "User:first")
	s.expect("east acl remove"+late, 0, "")
	awaitNo("west", "late")

	// After the failback of one topic, each cluster mirrors the other. The pause lets east's mirror sync first.
	s.expect("west mirror failover east --topic orders --yes; west mirror pause east", 0, "")
	s.expect(failBack("[orders]"), 0, "Mirror west was created")
	s.expect("east acl remove User:audit 'topic:*' --op read --yes; west acl add User:second topic:orders --op describe --yes", 0, "")
	s.await("east acl list", 0, "User:second")
	s.expect("! east acl list | grep User:audit", 0, "")
	s.expect("west mirror resume east", 0, "")
	awaitNo("west", "audit")
	awaitNo("east", "audit")
}
