package states

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	program "barnabas/app/cli"
	"barnabas/app/localcluster"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

const (
	topicConfig = "/config/topics/$N"
	topicACLs   = "/kafka-acl/Topic/$N"
	userConfig  = "/config/users/$N"
	mirrorZnode = "/cluster/barnabas_mirrors/$N"
	copyZnode   = "/cluster/barnabas_mirrored/$N-copy"
	promoted    = "/cluster/barnabas_promoted/$N-copy"

	// What a reassignment that waits cannot get past, and what stops one that only starts.
	stopsMoves  = brokerDown | moveRunning | noController
	stopsStarts = moveRunning | noController
)

// rolledBack ignores the order, which ZooKeeper does not keep during a reassignment.
var rolledBack = now(partition(0, without(4), keeps(1), factor(3)))

var rows = []row{
	{line: "topic create $N-new --partitions 4 --replication-factor 3", result: partitions("$N-new", 4), stoppedBy: rackMissing | noController | interrupted},
	{line: "topic alter $N --config retention.ms=7200000", result: znodeHas(topicConfig, "7200000")},
	{line: "topic alter $N --partitions 5 --yes", result: partitions("$N", 5), stoppedBy: moveRunning | rackMissing | noController | interrupted},
	{line: "topic alter $N --replication-factor 3 --throttle $RATE --yes", replicas: "1:2,2:3", alone: true,
		result: all(now(factor(3), ownRacks), unthrottled), stoppedBy: stopsMoves},
	{line: "topic rf $N 3 --throttle $RATE --yes", replicas: "1:2,2:3", alone: true, result: all(now(factor(3), ownRacks), unthrottled), stoppedBy: stopsMoves},
	{line: "topic rf $N 2 --wait --yes", alone: true, result: now(factor(2)), stoppedBy: stopsMoves},
	{line: "topic delete $N --yes", result: deleted, stoppedBy: moveRunning | noController | interrupted},
	{line: "topic undelete $N --yes", prepare: deleteTopic, alone: true, result: endOffset("$N", seededRecords), stoppedBy: brokerDown | noController | interrupted},
	{line: "topic purge $N --yes", prepare: deleteTopic, alone: true, result: prints("barnabas topic undelete $N --dry-run", "does not exist"),
		stoppedBy: brokerDown | noController | interrupted},
	{line: "topic delete-records $N:0 --before-offset 5 --yes", result: startOffset(5), stoppedBy: moveRunning},

	{line: "group reset $N --topic $N --to-offset 7 --yes", prepare: commit, result: committed(7)},
	{line: "group delete $N --yes", prepare: commit, result: committed(-1), stoppedBy: interrupted},
	{line: "group delete-offsets $N --topic $N --yes", prepare: commit, result: committed(-1), stoppedBy: interrupted},
	{line: "group redrive $N --yes", prepare: rejectRecord, alone: true, result: endOffset("$N", seededRecords+1)},
	{line: "group prepare-handback --yes", alone: true, configs: []string{"group.coordinator.rebalance.protocols=classic"},
		result: znodeLacks("/config/topics/__consumer_offsets", "segment.ms"), stoppedBy: brokerDown},

	{line: "plan drain 4 --topic $N -o json", result: planned(without(4), keeps(3), factor(3), ownRacks), stoppedBy: noController},
	{line: "plan replace 4 1 --topic $N -o json", result: planned(without(4), keeps(1), keeps(3), factor(3)), stoppedBy: noController},
	{line: "plan fill 4 --topic $N -o json", replicas: "1:2:3,1:2:3,1:2:3,1:2:3", result: planned(uses(4), keeps(3), ownRacks), stoppedBy: noController},
	{line: "plan rf 3 --topic $N -o json", replicas: "1:3,2:3", result: planned(factor(3), keeps(3), ownRacks), stoppedBy: moveRunning | noController,
		limitedBy: rackMissing},
	{line: "plan racks --topic $N -o json", replicas: "1:2:3,1:4:3", result: planned(ownRacks, keeps(3)), stoppedBy: noController, limitedBy: rackMissing},
	{line: "plan spread --topic $N -o json", replicas: "1:2:3,1:2:3,1:2:3,1:2:3", result: planned(uses(4), keeps(3), ownRacks), stoppedBy: noController},
	{line: "plan leaders --topic $N -o json", replicas: strings.Repeat("1:2:3,", 60) + "1:2:3", result: planned(severalLeaders, keeps(3)), stoppedBy: noController},
	{line: "plan bytes --topic $N -o json", result: planned(keeps(3), factor(3), ownRacks), stoppedBy: brokerDown | noController},
	{line: "plan show plan.json -o json", prepare: writePlan, result: planned(replicasOf(0, 4, 2, 3)), stoppedBy: noController},

	{line: "reassign run plan.json --throttle $RATE --yes", prepare: writePlan, alone: true, result: all(now(replicasOf(0, 4, 2, 3)), unthrottled), stoppedBy: stopsMoves},
	{line: "reassign watch", prepare: writePlan, alone: true, result: now(factor(3)), stoppedBy: moveRunning | noController},
	{line: "reassign verify plan.json", prepare: completePlan, result: now(replicasOf(0, 4, 2, 3)), stoppedBy: moveRunning | noController},
	{line: "reassign cancel --all --yes", prepare: holdPlan, alone: true, result: rolledBack, stoppedBy: noController},
	{line: "reassign throttle 5000 --yes", prepare: holdPlan, alone: true, result: znodeHas("/config/brokers/4", `rate":"5000"`), stoppedBy: noController},
	{line: "broker drain 4 --throttle $RATE --yes", replicas: "4:2:3,2:3:4,1:2:3", alone: true, stoppedBy: stopsMoves | topicsHidden,
		result: all(empty(4), now(factor(3), keeps(3)), unthrottled, znodeHas("/cluster/barnabas_drained/4", ""))},
	{line: "broker drain 3 --wait --yes", alone: true, stoppedBy: stopsStarts | topicsHidden, result: all(empty(3), now(factor(3)))},
	{line: "broker undrain 3", prepare: markDrained, alone: true, result: znodeLacks("/cluster/barnabas_drained/3", "")},
	{line: "elect $N:1", prepare: moveLeader, result: leader(1, 2), stoppedBy: noController},

	{line: "produce $N:0 < lines", prepare: writeLines, result: endOffset("$N", seededRecords+2)},
	{line: "consume $N --group $N --from oldest --max 30 --yes", alone: true, configs: []string{"group.max.session.timeout.ms=60000"}, result: committed(seededRecords)},
	{line: "config set topic $N retention.ms=7200000", result: znodeHas(topicConfig, "7200000")},
	{line: "config set broker 3 log.cleaner.backoff.ms=20000", result: znodeHas("/config/brokers/3", "20000"), stoppedBy: brokerDown},
	{line: "config unset topic $N retention.ms --yes", prepare: runs("config set topic $N retention.ms=7200000"), result: znodeLacks(topicConfig, "retention.ms")},
	{line: "acl add User:app topic:$N --op read", result: znodeHas(topicACLs, "User:app")},
	{line: "acl remove User:app topic:$N --op read --yes", prepare: runs("acl add User:app topic:$N --op read"), result: znodeLacks(topicACLs, "User:app"), stoppedBy: interrupted},
	{line: "quota set producer_byte_rate=5000000 --user $N", result: znodeHas(userConfig, "5000000")},
	{line: "quota unset --all --user $N --yes", prepare: runs("quota set producer_byte_rate=5000000 --user $N"), result: znodeLacks(userConfig, "5000000")},
	{line: "apply cluster.yaml", prepare: writeDefinitions, stoppedBy: rackMissing | noController,
		result: all(partitions("$N-new", 4), znodeHas(topicConfig, "604800001"), znodeHas(topicACLs, "User:app"), znodeHas(userConfig, "5000000"))},
	{line: "user add $N < lines", prepare: writePassword, result: znodeHas(userConfig, "SCRAM"), stoppedBy: noController},
	{line: "user remove $N --yes", prepare: steps(writePassword, runs("user add $N < lines")), result: znodeLacks(userConfig, "SCRAM"), stoppedBy: noController | interrupted},

	{line: "mirror create mirror.yaml", prepare: writeMirror, alone: true, result: soon(endOffset("$N-copy", 2)),
		stoppedBy: noController | interrupted, limitedBy: rackMissing},
	{line: "mirror update mirror.yaml", prepare: steps(createMirror, limitMirror), alone: true, result: znodeHas(mirrorZnode, "5000000"), stoppedBy: noController},
	{line: "mirror pause $N", prepare: createMirror, alone: true, result: znodeHas(mirrorZnode, `"paused":true`), stoppedBy: noController},
	{line: "mirror resume $N", prepare: steps(createMirror, runs("mirror pause $N")), alone: true, result: znodeLacks(mirrorZnode, "paused"), stoppedBy: noController},
	{line: "mirror promote $N --quiet-time 100ms --yes", prepare: createMirror, alone: true, result: znodeHas(promoted, ""), stoppedBy: noController},
	{line: "mirror failover $N --yes", prepare: createMirror, alone: true, result: znodeHas(promoted, ""), stoppedBy: noController},
	{line: "mirror failback mirror.yaml --yes", prepare: failOver, alone: true, result: znodeHas("/cluster/barnabas_mirrored/$N", "following"), stoppedBy: noController},
	{line: "mirror delete $N --yes", prepare: steps(createMirror, runs("mirror failover $N --yes")), alone: true, result: znodeLacks(mirrorZnode, ""),
		stoppedBy: noController | interrupted},
	{line: "mirror drill start $N --yes", prepare: createMirror, alone: true, result: znodeHas(copyZnode, `"promoting"`), stoppedBy: noController},
	{line: "mirror drill end $N --yes", prepare: steps(createMirror, runs("mirror drill start $N --yes")), alone: true, result: znodeHas(copyZnode, `"following"`),
		stoppedBy: noController},
	{line: "backup run $PWD --topic $N --once", alone: true, result: prints("barnabas backup verify $PWD", `(?s)20.1 kB of records.*Nothing is missing`)},
	{line: "backup restore $PWD --topic $N --as $N-copy --yes", prepare: runs("backup run $PWD --topic $N --once"), alone: true,
		result: all(endOffset("$N-copy", seededRecords), znodeLacks(copyZnode, "")), stoppedBy: rackMissing | noController},

	{line: "log scrub --topic $N", result: printed(`(?m)^3 +[34] +[\d.]+ kB +0 `), stoppedBy: brokerDown},
	{line: "log skip --topic $N:0 --offsets 4-4 --yes", prepare: damageAllReplicas, alone: true, result: soon(prints("barnabas consume $N:0 --from 4 --max 1 -f %o", "^5")),
		stoppedBy: brokerDown | moveRunning | interrupted},
	{line: "log clear-loss --topic $N --yes", prepare: recordLoss, result: znodeLacks("/cluster/barnabas_losses/$N", ""), stoppedBy: interrupted},
	{line: "unreferenced delete --topic $N-gone --force --yes", prepare: (*scene).leaveStrayLog, result: noLogDir(1, "$N-gone-0*"), stoppedBy: brokerDown | interrupted},

	{line: "kafka-topics $KAFKA --create --topic $N-new --partitions 4", result: partitions("$N-new", 4), stoppedBy: rackMissing | noController | interrupted},
	{line: "kafka-topics $KAFKA --alter --topic $N --partitions 5", alone: true, result: partitions("$N", 5), stoppedBy: moveRunning | rackMissing | noController | interrupted},
	{line: "kafka-topics $KAFKA --delete --topic $N", result: deleted, stoppedBy: moveRunning | noController | interrupted},
	{line: "kafka-topics --zookeeper $ZK --create --topic $N-new --partitions 4 --replication-factor 3", result: partitions("$N-new", 4), stoppedBy: rackMissing | interrupted},
	{line: "kafka-configs $KAFKA --alter --topic $N --add-config retention.ms=7200000", result: znodeHas(topicConfig, "7200000")},
	{line: "kafka-acls $KAFKA --add --allow-principal User:app --operation Read --topic $N", result: znodeHas(topicACLs, "User:app")},
	{line: "kafka-delegation-tokens $KAFKA --create --max-life-time-period -1 --renewer-principal User:$N",
		result: soon(prints("barnabas kafka-delegation-tokens $KAFKA --describe", "User:$N"))},
	{line: "kafka-reassign-partitions $KAFKA --generate --topics-to-move-json-file topics.json --broker-list 1,2,3", prepare: writePlan,
		result: planned(without(4), factor(3)), stoppedBy: brokerDown | rackMissing | noController},
	{line: "kafka-reassign-partitions --zookeeper $ZK --generate --topics-to-move-json-file topics.json --broker-list 1,2,3", prepare: writePlan,
		result: planned(without(4), factor(3)), stoppedBy: brokerDown | rackMissing},
	{line: "kafka-reassign-partitions $KAFKA --execute --reassignment-json-file plan.json", prepare: writePlan, alone: true,
		result: started(replicasOf(0, 4, 2, 3)), stoppedBy: stopsMoves | interrupted},
	{line: "kafka-reassign-partitions $KAFKA --cancel --reassignment-json-file plan.json", prepare: holdPlan, alone: true,
		result: rolledBack, stoppedBy: noController},
	{line: "kafka-leader-election --bootstrap-server $SERVER --admin.config $CONFIG --election-type preferred --topic $N --partition 1", prepare: moveLeader,
		result: leader(1, 2), stoppedBy: noController},
	{line: "kafka-preferred-replica-election --bootstrap-server $SERVER --admin.config $CONFIG --path-to-json-file partitions.json", prepare: moveLeader,
		result: leader(1, 2), stoppedBy: noController},
	{line: "kafka-delete-records $KAFKA --offset-json-file offsets.json", prepare: writeOffsets, result: startOffset(5), stoppedBy: moveRunning},
	{line: "kafka-consumer-groups $KAFKA --reset-offsets --group $N --topic $N --to-offset 7 --execute", prepare: commit, result: committed(7)},
	{line: "kafka-share-groups $KAFKA --reset-offsets --group $N --topic $N --to-latest --execute", prepare: rejectRecord, alone: true,
		result: prints("barnabas kafka-share-groups $KAFKA --describe --group $N", `$N +0 +30\b`)},
	{line: "kafka-streams-application-reset --bootstrap-server $SERVER --config-file $CONFIG --application-id $N --input-topics $N", prepare: commit, result: committed(0)},
	{line: "kafka-transactions $KAFKA abort --topic $N --partition 0 --start-offset 30", prepare: openTransaction, result: soon(endOffset("$N", seededRecords+2)),
		stoppedBy: interrupted},
}

// withoutRow has the other commands that a --dry-run flag does not show to be readers, by the reason.
var withoutRow = map[string]string{
	"it changes no cluster": `backup erase, backup undelete, zookeeper import, zookeeper export, kafka-log-dirs, kafka-cluster, kafka-replica-verification, kafka-get-offsets,
		kafka-broker-api-versions, kafka-storage, kafka-dump-log`,
	"it is refused in ZooKeeper mode": `kafka-features, kafka-client-metrics, kafka-metadata-quorum, kafka-jmx`,
	"it is an ordinary producer or consumer": `kafka-console-producer, kafka-console-consumer, kafka-console-share-consumer, kafka-producer-perf-test,
		kafka-consumer-perf-test, kafka-e2e-latency, kafka-verifiable-producer, kafka-verifiable-consumer, kafka-mirror-maker`,
	"it knows only znodes":                                     `zookeeper-shell, zookeeper-security-migration`,
	"it starts or stops a process":                             `kafka-server-start, kafka-server-stop, zookeeper-server-start, zookeeper-server-stop, kafka-run-class`,
	"it is for a state of its own, which TestDisasters stages": `recover zookeeper, recover remote-metadata, recover attach`,
}

// eachCommand visits the leaves of the program's table.
func eachCommand(parent string, commands []*cli.Command, visit func(name string, c *cli.Command)) {
	for _, c := range commands {
		eachCommand(parent+c.Name+" ", c.Subcommands, visit)
		if len(c.Subcommands) == 0 {
			visit(parent+c.Name, c)
		}
	}
}

// changes relies on TestEveryCommandThatChangesSomethingHasDryRun. Kafka's tools declare no flags.
func changes(c *cli.Command) bool {
	return c.SkipFlagParsing && c.Category != "" && strings.Contains(c.Name, "-") ||
		slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return f.Names()[0] == "dry-run" })
}

func TestEveryCommandThatPlansOrChangesHasARow(t *testing.T) {
	excused := map[string]bool{}
	for _, names := range withoutRow {
		for name := range strings.SplitSeq(names, ",") {
			excused[strings.TrimSpace(name)] = true
		}
	}
	eachCommand("", program.Table(), func(name string, c *cli.Command) {
		hasRow := slices.ContainsFunc(rows, func(r row) bool { return strings.HasPrefix(r.line+" ", name+" ") })
		needsRow := (changes(c) || strings.HasPrefix(name, "plan ")) && !excused[name]
		assert.Equal(t, needsRow, hasRow, "%s needs either a row or an entry in withoutRow", name)
		delete(excused, name)
	})
	assert.Empty(t, excused, "these commands do not exist")
}

// The preparations. They run while the cluster is whole.

func steps(all ...func(*scene)) func(*scene) {
	return func(s *scene) {
		for _, step := range all {
			step(s)
		}
	}
}

func runs(line string) func(*scene) { return func(s *scene) { s.must("barnabas " + line) } }

func writeDefinitions(s *scene) {
	s.write("cluster.yaml", `topics:
  $N: {partitions: 3, replication-factor: 3, configs: {retention.ms: 604800001}}
  $N-new: {partitions: 4, replication-factor: 3}
acls:
  User:app: [{resource: "topic:$N", allow: read}]
quotas: [{user: $N, producer_byte_rate: 5MB/s}]
`)
}

func writeLines(s *scene)    { s.write("lines", "one\ntwo\n") }
func writePassword(s *scene) { s.write("lines", "a-long-password\n") }

func writeOffsets(s *scene) {
	s.write("offsets.json", `{"version":1,"partitions":[{"topic":"$N","partition":0,"offset":5}]}`)
}

func writePlan(s *scene) {
	s.write("plan.json", `{"version":1,"partitions":[{"topic":"$N","partition":0,"replicas":[4,2,3]}]}`)
	s.write("topics.json", `{"version":1,"topics":[{"topic":"$N"}]}`)
}

func holdPlan(s *scene) {
	writePlan(s)
	s.holdCopying(s.name)
	s.move(s.name, []int32{4, 2, 3})
}

func completePlan(s *scene) {
	writePlan(s)
	s.move(s.name, []int32{4, 2, 3})
	s.eventually(func() error { return now(replicasOf(0, 4, 2, 3))(s, "") })
}

func markDrained(s *scene) {
	require.NoError(s, s.zk.CreateRecursive(s.Context(), "/cluster/barnabas_drained/3", nil))
}

// moveLeader makes broker 2 the preferred leader of partition 1, which broker 4 leads.
func moveLeader(s *scene) {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(s.name, 1, []int32{2, 4, 3})
	_, err := s.admin.AlterPartitionAssignments(s.Context(), req)
	require.NoError(s, err)
	s.eventually(func() error {
		return all(now(replicasOf(1, 2, 4, 3)), leader(1, 4), prints("barnabas kafka-topics $KAFKA --describe --topic $N", "Replicas: 2,4,3"))(s, "")
	})
	s.write("partitions.json", `{"partitions":[{"topic":"$N","partition":1}]}`)
}

func deleteTopic(s *scene) {
	s.must("barnabas topic delete $N --yes")
	s.eventually(func() error { return znodeLacks("/brokers/topics/$N", "")(s, "") })
	s.eventually(s.offsetsSaved)
}

// offsetsSaved checks that all coordinators have saved the groups' offsets of the deleted topics. They
// do that in the background, and an undelete is incomplete if a broker crashes first.
func (s *scene) offsetsSaved() error {
	children := func(path string) []string {
		listed, err := s.zk.One(s.Context(), zkstate.Children(path))
		require.NoError(s, err)
		return listed.Children
	}
	for _, id := range children(undelete.Root) {
		var record undelete.Record
		require.NoError(s, json.Unmarshal(s.znode(undelete.Path(id)), &record))
		saved := map[int32]bool{}
		for _, name := range children(undelete.Path(id)) {
			var note undelete.Note
			require.NoError(s, json.Unmarshal(s.znode(undelete.Path(id)+"/"+name), &note))
			for _, partition := range note.Complete {
				saved[partition] = true
			}
		}
		if len(saved) < record.OffsetsPartitions {
			return fmt.Errorf("the offsets in %d of %d partitions are saved", len(saved), record.OffsetsPartitions)
		}
	}
	return nil
}

func commit(s *scene) { s.commit(3) }

func (s *scene) commit(offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(s.name, 0, offset, -1)
	s.eventually(func() error { return s.admin.CommitAllOffsets(s.Context(), s.name, offsets) })
}

// rejectRecord leaves a share group without members, and with one dead letter.
func rejectRecord(s *scene) {
	s.must("barnabas topic create dlq.$N --partitions 1 --config errors.deadletterqueue.group.enable=true")
	s.must("barnabas config set group $N share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.$N")
	s.must("barnabas kafka-console-share-consumer $KAFKA --group $N --topic $N --max-messages 1 --reject")
	s.eventually(func() error { return endOffset("dlq.$N", 1)(s, "") })
}

func openTransaction(s *scene) {
	producer := s.newClient(s.T, "admin", kgo.TransactionalID(s.name), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(s, producer.BeginTransaction())
	require.NoError(s, producer.ProduceSync(s.Context(), &kgo.Record{Topic: s.name}).FirstErr())
}

func recordLoss(s *scene) { s.recordElection(25) }

// recordElection records that a log which ends at 20 was elected, while this offset was known as committed.
func (s *scene) recordElection(committed int) {
	const loss = `{"version":1,"elections":[{"partition":0,"time":1796000000000,"cause":"timed","leader":2,"leader_epoch":7,"end":20,"committed":%d}]}`
	require.NoError(s, s.zk.CreateRecursive(s.Context(), s.expand("/cluster/barnabas_losses/$N"), fmt.Appendf(nil, loss, committed)))
}

// damageAllReplicas changes a byte of offset 4, and lets a scrub find it.
func damageAllReplicas(s *scene) {
	for broker := 1; broker <= 3; broker++ {
		f, err := os.OpenFile(filepath.Join(s.logDir(broker, "$N-0"), "00000000000000000000.log"), os.O_WRONLY, 0)
		require.NoError(s, err)
		info, err := f.Stat()
		require.NoError(s, err)
		batchBytes := info.Size() / seededRecords
		_, err = f.WriteAt(bytes.Repeat([]byte{1}, 8), 4*batchBytes+batchBytes/2)
		require.NoError(s, err)
		require.NoError(s, f.Close())
	}
	s.eventually(func() error {
		return prints("barnabas log scrub --topic $N --repair-wait 1s; barnabas doctor", "no_copy")(s, "")
	})
}

// onOther runs a command on the second cluster.
func (s *scene) onOther(line string) {
	s.must("unset BARNABAS_COMMAND_CONFIG; export BARNABAS_BOOTSTRAP=" + s.other().Addrs()[0] + "; barnabas " + line)
}

func mirrorFile(source, topic string) string {
	return fmt.Sprintf("name: $N\nsource:\n  bootstrap-server: %s\ntopics: ['%s']\n", source, topic)
}

func writeMirror(s *scene) {
	require.NoError(s, s.other().CreateTopic(s.Context(), localcluster.Topic{Name: s.expand("$N-copy"), Partitions: 1}))
	writeLines(s)
	s.onOther("produce $N-copy < lines")
	s.write("mirror.yaml", mirrorFile(s.other().Addrs()[0], "$N-copy")+"replication-factor: 3\n")
}

func createMirror(s *scene) {
	writeMirror(s)
	s.must("barnabas mirror create mirror.yaml")
	s.eventually(func() error { return endOffset("$N-copy", 2)(s, "") })
}

func limitMirror(s *scene) { s.must("echo 'rate-limit: 5000000' >> mirror.yaml") }

// failOver lets the second cluster copy the topic through the brokers' own listener, and take over.
func failOver(s *scene) {
	registration, err := zkstate.DecodeBroker(1, s.znode(zkstate.BrokerIDPath(1)))
	require.NoError(s, err)
	internal := registration.Endpoints[slices.IndexFunc(registration.Endpoints, func(e zkstate.Endpoint) bool { return e.Protocol == "PLAINTEXT" })]
	// The second cluster has no authorizer.
	s.write("out.yaml", mirrorFile(fmt.Sprint(internal.Host, ":", internal.Port), "$N")+"allow-wider-access: true\n")
	s.onOther("mirror create out.yaml")
	s.onOther("mirror promote $N --quiet-time 100ms --yes")
	s.write("mirror.yaml", mirrorFile(s.other().Addrs()[0], "$N"))
}
