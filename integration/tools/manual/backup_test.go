package manual

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// backupSites has east, with an authorizer, records and a backup in the directory store. west is empty.
func backupSites(t *testing.T, ofWest map[string]string) (s twoSites, east *cluster.Cluster) {
	start := func(own map[string]string) *cluster.Cluster {
		return cluster.StartProgram(t, cluster.Barnabas, zktest.Embedded(t).Addr(), 1, map[string]string{
			"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1", "auto.create.topics.enable": "false", "group.initial.rebalance.delay.ms": "0",
			"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		}, func(int) map[string]string { return own })
	}
	east = start(map[string]string{"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"})
	s = twoSites{t: t, dir: t.TempDir(), addresses: strings.NewReplacer("east1:9092", east.Bootstrap(), "west1:9092", start(ofWest).Bootstrap())}
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(s.dir, "barnabas")))
	s.expect("mkdir store; east topic create orders --partitions 1; east topic create ledger --partitions 1 --config retention.ms=-1", 0, "done")
	east.WaitWhole(t, "orders", 1, 1)
	east.WaitWhole(t, "ledger", 1, 1)
	s.expect(`seq 5 | east produce orders; seq 3 | east produce ledger
		east acl add User:billing topic:orders group:billing --consumer; east acl add User:ops cluster --op alter
		east quota set --user billing producer_byte_rate=1000 consumer_byte_rate=2000`, 0, "")
	s.await("east group reset billing --topic orders --to-offset 2", 0, "")
	s.await("east acl list", 0, "User:ops")
	s.expect("barnabas backup list store", 3, "a backup in .*store does not exist")
	s.expect("east backup run store --once", 0, "Stored restore point .* with 2 topics and 1 group")
	return s, east
}

const authorizer = "kafka.security.authorizer.AclAuthorizer"

// disaster returns the commands of a section of the page, for one of the clusters.
func (s twoSites) disaster(title, site string) string {
	_, text, _ := strings.Cut(read(s.t, filepath.Join(root, "docs/disasters.md")), "\n## "+title+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	blocks := shellBlock.FindAllStringSubmatch(text, -1)
	require.Len(s.t, blocks, 1, title)
	return "export BARNABAS_BOOTSTRAP=" + site + "1:9092; BACKUP=store; TIME=$(ls store/points | head -1)\n" + blocks[0][1]
}

func TestALostClusterIsRestoredAsWritten(t *testing.T) {
	t.Parallel()
	s, east := backupSites(t, map[string]string{"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"})
	producer, err := kgo.NewClient(kgo.SeedBrokers(east.Bootstrap()), kgo.TransactionalID("till"), kgo.TransactionTimeout(5*patience))
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(lane.Patience(t), &kgo.Record{Topic: "orders", Value: []byte("open")}).FirstErr())
	s.expect("east topic alter ledger --config min.insync.replicas=2 --config unclean.leader.election.enable=true --yes", 0, "")
	s.expect("east topic alter orders --config unclean.leader.election.enable=true --yes", 0, "")
	s.await("east topic describe ledger || true; east topic describe orders || true", 0, `(?s)enable=true.*Topic orders.*enable=true`)
	s.expect("east backup run store --once; west quota set --user billing producer_byte_rate=7000", 0, "")
	s.await("west quota list -o json", 0, "7000")

	s.expect(s.disaster("The cluster is lost", "west"), 0, `(?s)orders +1 +6 +1 +orders.*lowered .* for ledger \(from 2 to 1\).*Nothing was changed.*`+
		`Restored 2 topics, 1 group, 4 ACLs and 1 quota.*Aborted the open transaction: orders-0, producer id \d+, from offset 5`)
	s.await("west quota list -o json", 0, `(?s)2000.*7000`)
	s.await("west acl list", 0, "User:ops")
	s.expect("west group describe billing -o json", 0, `"current_offset": 2`)
	s.expect("west mirror list -o json", 0, `"mirrors": \[\]`)
	s.expect("west doctor | grep -A1 retention_paused", 0, `\n +orders\n$`)
	s.expect("west doctor -o json || true", 0, "run the 'barnabas topic alter' commands")
	s.expect("west topic describe ledger | grep ^Configs", 0, "min.insync.replicas=1 .*unclean.leader.election.enable=true")

	s.expect("west acl remove User:billing group:billing --yes; east backup run store --once", 0, "")
	s.expect("west backup restore store --yes >out; cat out; grep 'barnabas topic alter' out | sh -e", 0, "already restored 2 topics from restore point 000000000001")
	s.await("west acl list | grep -ci group || true", 0, "^0\n$")
	s.await("west doctor | grep -c retention_paused || true", 0, "^0\n$")
	s.await("west topic describe orders | grep ^Configs", 0, "^Configs: +unclean.leader.election.enable=true\n")
	s.expect("seq 1 | west produce orders", 0, "")
	s.expect("west backup restore store --at now --yes", 1, "a topic of this name exists here; restore it under another name with --as or --suffix")
}

func TestARestoreEndsThoughItsACLsTakeItsRightsAway(t *testing.T) {
	t.Parallel()
	s, _ := backupSites(t, map[string]string{"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": "true"})
	s.expect("east acl add User:ANONYMOUS cluster --op cluster-action,describe", 0, "")
	s.await("east acl list", 0, "(?s)ANONYMOUS.*ANONYMOUS")
	s.expect("east backup run store --once; west backup restore store --yes", 1, "every user .* could read ledger")
	s.expect("west backup restore store --allow-wider-access --yes", 6, "(?s)Restored 2 topics, 1 group, 6 ACLs.*may not read its offsets: billing")
	s.await("west acl list", 0, "User:ops")
	s.expect("west mirror list -o json", 0, `"mirrors": \[\]`)
}

func TestDeletedAndBadRecordsAreRestoredAsWritten(t *testing.T) {
	t.Parallel()
	s, east := backupSites(t, nil)
	s.expect("west backup restore store --yes", 1, "no authorizer.*--no-acls")
	s.expect("west backup restore store --at 2001-01-01 --yes", 3, "the oldest is 000000000000")
	s.expect("west backup restore store --at 2200-01-01 --yes", 2, "is in the future")
	s.expect("east backup run store --once --topic 'ord*'", 1, "selects no topic")
	s.expect("west backup restore store --topic absent --yes", 3, "topic absent does not exist in restore point")
	s.expect("west backup restore store --topic orders --yes", 1, "every user .* could read orders.*--allow-wider-access")
	s.expect("west backup restore store --topic orders --allow-wider-access", 2, "(?s)ACLs and quotas are not restored.*use --yes")

	s.expect("seq 6 9 | east produce orders; east topic delete-records orders --all --yes; east backup run store --once || true", 0, "")
	s.expect("barnabas backup status store", 5, `(?s)backup_gap.*orders-0 \(offsets 5 to 8\)`)
	s.expect(s.disaster("Records were deleted by mistake", "east"), 0, "Restored 1 topic, 1 group, 2 ACLs")
	s.expect("east consume orders-restored", 0, `(?s)1\n.*5\n`)
	s.expect(s.disaster("Return a topic to an earlier time", "east"), 0, "Restored 1 topic, 1 group, 0 ACLs")
	s.expect("east consume orders", 0, `(?s)1\n.*5\n`)

	// A deleted topic is found, and a restore that a damaged object has ended goes on with its point.
	s.expect("east topic delete ledger --yes", 0, "")
	s.await("east backup run store --once; barnabas backup list store", 0, "Topic ledger .* is only in the restore points up to")
	s.expect("cp -r store/data intact; for f in store/data/*; do head -c 40 intact/${f##*/} >$f; done; barnabas backup verify store", 5, "(?s)Problem: data/0+-.*Broken: restore point")
	s.expect("west backup restore store --topic ledger --allow-wider-access --yes", 1, "(?s)partition ledger-0: .*damaged.*mirror pause .*restore-")
	s.expect("west mirror status || true", 0, "Source: the backup in .*/store ")
	s.expect("west backup restore store --topic ledger --no-groups --yes", 1, "is being restored with other options")
	s.expect("cp intact/* store/data; barnabas backup verify store", 0, "Nothing is missing or damaged")
	s.expect("west backup restore store --topic ledger --allow-wider-access --yes", 0, "(?s)goes on with mirror.*Restored 1 topic")

	s.expect("barnabas backup erase store --topic ledger --yes; barnabas backup verify store", 0, "(?s)erase.*done.*Nothing is missing")
	s.expect("barnabas backup erase store --topic ledger --yes", 3, "^[^\n]*does not exist in any restore point\n$")

	member, err := kgo.NewClient(kgo.SeedBrokers(east.Bootstrap()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, err)
	defer member.Close()
	require.NoError(t, member.PollFetches(lane.Patience(t)).Err())
	s.expect("east backup restore store --topic orders --suffix -live --yes", 0, "(?s)offsets are not restored: billing.*Restored 1 topic, 0 groups.*go on reading")

	// No writer runs, so the newest point gets too old. The exit code is 5 throughout, for the gap.
	const status = "barnabas backup status store --max-age 2s"
	s.await(status, 5, `(?s)backup_too_old.*start 'barnabas backup run'`)
	address := cluster.FreeAddr(t)
	writer := exec.Command(cluster.Binary(t), "backup", "run", filepath.Join(s.dir, "store"), "--metrics-address", address,
		"--interval", "200ms", "--bootstrap-server", east.Bootstrap())
	lane.Bind(writer)
	require.NoError(t, writer.Start())
	defer writer.Process.Kill()
	var series []byte
	cluster.Eventually(t, patience, func() bool {
		if resp, err := http.Get("http://" + address + "/metrics"); err == nil {
			series, _ = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		return strings.Contains(string(series), "barnabas_backup_topics 3\n")
	})
	for _, name := range regexp.MustCompile(`barnabas_backup_\w+`).FindAllString(read(t, filepath.Join(root, "packaging/monitoring/alerts.yml")), -1) {
		assert.Contains(t, string(series), "\n"+name+" ")
	}
	s.expect("barnabas backup status store -o json || true", 0, `"writer": "process \d+`)
	s.await(status+" | grep -o 'backup_[a-z_]*'", 0, "^backup_gap\n$")
	s.expect("seq 1 | east produce orders", 0, "")
	require.NoError(t, writer.Process.Signal(syscall.SIGTERM))
	assert.NoError(t, writer.Wait())
}
