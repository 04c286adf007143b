package manual

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
)

func TestPartsOfABackupAreListedAndRestoredAsWritten(t *testing.T) {
	t.Parallel()
	s, _ := backupSites(t, nil)
	s.expect("barnabas backup list store --only configs,groups,acls,quotas", 0, `(?s)ledger +retention.ms +-1.*billing +orders +0 +2.*User:ops.*producer_byte_rate +1000`)
	s.expect("barnabas backup list store --match 'ord.*' --only acls | grep -c User:", 0, "^3\n$")
	s.expect("barnabas backup list store --only users", 2, "none of topics, configs")
	s.expect("west backup restore store --only configs --yes", 1, "do not exist here")
	s.expect("west backup restore store --only topics --allow-wider-access --yes", 0, "Restored 2 topics, 0 groups, 0 ACLs and 0 quotas")

	s.expect(`east topic alter orders --config retention.ms=-1; east topic alter ledger --delete-config retention.ms --yes
		east acl remove User:billing group:billing --yes; east quota set --user billing producer_byte_rate=7000
		east group reset billing --topic orders --to-offset 4 --yes`, 0, "")
	s.await("east quota list", 0, "7000")
	s.await("east acl list | grep -c group: || true", 0, "^0\n$")
	afterRecovery := regexp.MustCompile(`barnabas (backup restore .* --only configs.*)`).FindStringSubmatch(read(t, filepath.Join(root, "docs/recovery.md")))
	restore := "BACKUP=store TIME=now; east " + afterRecovery[1] + " --yes"
	s.expect(restore, 0, "(?s)Restored the configs of 2 topics, 0 groups, 1 ACL and 1 quota.*revoked or lost.*group:billing")
	s.await(restore, 0, "Restored the configs of 0 topics, 0 groups, 0 ACLs and 0 quotas")
	s.expect("east group describe billing -o json", 0, `"current_offset": 4`)
	s.expect("east backup restore store --only groups --group biling --yes", 1, "selects no group")
	s.expect("east backup restore store --only groups --group billing --yes; east group describe billing -o json", 0, `"current_offset": 2`)
	s.expect(`east group reset billing --topic orders --to-offset 4 --yes; east topic delete-records orders --all --yes
		east backup restore store --only groups --yes`, 1, "had offset 2 for orders-0, which now goes from 5 to 5")
}

func TestANewNameAllowsWhatTheOldOneDid(t *testing.T) {
	t.Parallel()
	s, _ := backupSites(t, nil)
	s.expect(`east acl add User:intern 'topic:*' --op read --yes; east acl add User:intern topic:ord --prefixed --op all --deny --yes
		east acl add User:guest topic:public- --prefixed --op read; east topic delete orders --yes`, 0, "")
	for name, command := range map[string]string{"restored": "east backup restore store --topic orders --keep-retention --yes", "undeleted": "east topic undelete orders"} {
		s.expect(command+" --as public-orders", 1, `User:guest could read.*--allow-wider-access`)
		s.expect(command+" --no-acls --as "+name, 1, `User:intern could read`)
		s.expect(command+" --as ledger", 1, "exists")
		s.expect(command+" --as "+name, 0, "configs and read access agree")
		s.expect("east acl list | grep topic:"+name, 0, `(?s)User:billing +\* +allow +read.*User:intern +\* +deny +all`)
		s.expect("east topic describe "+name+" | grep -c retention || true", 0, "^0\n$")
	}
	s.expect("east acl list | grep -c -e ledger -e public-orders || true", 0, "^0\n$")
	s.expect("east backup restore store --topic orders --as public-orders --allow-wider-access --yes", 0, "More access: User:guest may read")
}

func TestARestoreWaitsForAStoppedGroupAndARepeatFinishesIt(t *testing.T) {
	t.Parallel()
	s, east := backupSites(t, nil)
	// A static member does not leave its group.
	member, err := kgo.NewClient(kgo.SeedBrokers(east.Bootstrap()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("ledger"), kgo.DisableAutoCommit(),
		kgo.InstanceID("one"), kgo.SessionTimeout(5*patience))
	require.NoError(t, err)
	defer member.Close()
	require.NoError(t, member.PollFetches(lane.Patience(t)).Err())
	member.Close()
	const restore = "east backup restore store --topic orders --yes"
	s.expect("east topic delete orders --yes; "+restore+" --group-wait 0", 1, "group billing has no offset instead of 2")

	s.expect("("+restore+" && echo succeeded) >out 2>&1 &", 0, "")
	s.await("cat out", 0, "Waiting up to .* no members: billing")
	client, err := kgo.NewClient(kgo.SeedBrokers(east.Bootstrap()))
	require.NoError(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).LeaveGroup(lane.Patience(t), kadm.LeaveGroup("billing").InstanceIDs("one"))
	require.NoError(t, err)
	s.await("cat out", 0, "(?s)Restored the missing offsets of these groups: billing.*succeeded")
	s.expect("east group describe billing -o json", 0, `"current_offset": 2`)
	s.expect("east group reset billing --topic orders --to-offset 4 --yes; "+restore+"; east group describe billing -o json", 0, `"current_offset": 4`)
}
