package manual

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/tools/diagnose/finding"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const patience = 2 * time.Minute

// site is a secured cluster with a tiered topic, orders, and a compacted one, prices.
type site struct {
	*cluster.Cluster
	t          *testing.T
	dir, store string
	seeds      []string // the SASL listeners
	admin      *kadm.Client
	// The producers keep running through every disaster.
	idempotent, transactional *kgo.Client
	acknowledged              map[string][]string // values by topic
	skipped                   []string            // the first values of orders, once they are given up
	blocks                    []string            // of the current section, that have not run yet
	variables                 []string            // that the page asks the operator to set, as NAME=VALUE
	java                      *till
}

// siteOf prepares the folder in which the page's commands run.
func siteOf(t *testing.T, c *cluster.Cluster, seeds []string, clientConfigs string) *site {
	s := &site{Cluster: c, t: t, dir: t.TempDir(), seeds: seeds, acknowledged: map[string][]string{}}
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(s.dir, "barnabas")))
	for name, text := range map[string]string{"admin.properties": clientConfigs, "billing.password": "billing-secret\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
	}
	return s
}

func newSite(t *testing.T) *site {
	var seeds []string
	store := t.TempDir()
	const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin-secret";`
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 3, map[string]string{
		"security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": login, "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
		"super.users": "User:admin", "allow.everyone.if.no.acl.found": "true", "auto.create.topics.enable": "false",
		"remote.log.storage.system.enable": "true", "rsm.config.storage.root": store, "remote.log.manager.task.interval.ms": "100",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "2", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
		"log.retention.check.interval.ms": "100", "log.cleaner.backoff.ms": "100", "log.retention.ms": "1",
		"default.replication.factor": "2", "offsets.topic.replication.factor": "2", "transaction.state.log.replication.factor": "2",
		"transaction.state.log.min.isr": "1", "rlmm.config.remote.log.metadata.topic.replication.factor": "2", "zookeeper.session.timeout.ms": "18000",
		"controlled.shutdown.retry.backoff.ms": "50", "replica.fetch.backoff.ms": "50", "group.initial.rebalance.delay.ms": "0",
	}, func(int) map[string]string {
		seeds = append(seeds, cluster.FreeAddr(t))
		return map[string]string{"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + seeds[len(seeds)-1]}
	})
	s := siteOf(t, c, seeds, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config="+login)
	s.store = store
	s.shell(`barnabas kafka-configs --zookeeper $BARNABAS_ZOOKEEPER --alter --entity-type users --entity-name admin --add-config 'SCRAM-SHA-512=[password=admin-secret]'`)
	cluster.StartAll(t, s.Brokers...)
	s.WaitTogether(t)
	s.admin = kadm.NewClient(s.client("admin"))
	s.idempotent, s.transactional = s.client("admin"), s.client("admin", kgo.TransactionalID("till"), kgo.TransactionTimeout(5*patience))
	s.shell(`barnabas kafka-topics --bootstrap-server $BARNABAS_BOOTSTRAP --command-config admin.properties --create --topic orders --replica-assignment 1:2 \
		--config remote.storage.enable=true --config retention.ms=-1 --config local.retention.ms=1 --config segment.bytes=1024
	barnabas user add billing <billing.password
	barnabas acl add User:billing topic:orders group:billing --consumer`)
	return s
}

func (s *site) client(user string, more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(more, kgo.SeedBrokers(s.seeds...), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.SASL(scram.Auth{User: user, Pass: user + "-secret"}.AsSha512Mechanism()))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *site) shell(script string, env ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-exc", script)
	cmd.Dir, cmd.WaitDelay = s.dir, time.Second
	cmd.Env = append(slices.Concat(env, s.variables), "PATH="+s.dir+":"+os.Getenv("PATH"), "BARNABAS_BOOTSTRAP="+strings.Join(s.seeds, ","), "BARNABAS_ZOOKEEPER="+s.ZooKeeper,
		"BARNABAS_COMMAND_CONFIG=admin.properties", "ADMIN_PASSWORD=admin-secret",
		"EDITOR=sed -i s/--delete-config.retention.ms/--config=retention.ms=30d/") // the brokers' default would delete every record
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s", out[max(0, len(out)-4000):])
	return string(out)
}

// follow runs steps, which must run all commands of a section of the pages on disasters.
func (s *site) follow(section string, steps func()) {
	s.t.Helper()
	s.t.Log(section)
	pages := read(s.t, filepath.Join(root, "docs/disasters.md")) + read(s.t, filepath.Join(root, "docs/recovery.md"))
	_, text, _ := strings.Cut(pages, "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
		s.blocks = append(s.blocks, block[1])
	}
	steps()
	require.Empty(s.t, s.blocks, "commands that did not run")
}

// next runs the next block on the hosts of the given brokers, in that order. The test stands in for
// systemd.
func (s *site) next(hosts ...int) (output string) {
	s.t.Helper()
	block := s.blocks[0]
	s.blocks = s.blocks[1:]
	for _, id := range hosts {
		b := s.Brokers[id-1]
		script, stops := strings.CutPrefix(block, "systemctl stop barnabas\n")
		script, starts := strings.CutPrefix(script, "systemctl start barnabas\n")
		if stops && b.Running() {
			b.Stop(s.t)
		}
		if starts {
			b.Start(s.t)
			b.WaitReady(s.t)
		}
		output += s.shell(script, "ID="+strconv.Itoa(id), "CONFIG="+filepath.Join(filepath.Dir(b.Dir), "server.properties"))
	}
	return output
}

// advice returns what doctor advises for a rule, and "" if it has no such finding.
func (s *site) advice(rule string) (advice string) {
	s.shell("barnabas doctor -o json >doctor.json || test -s doctor.json")
	var report struct{ Findings []finding.Finding }
	require.NoError(s.t, json.Unmarshal([]byte(read(s.t, filepath.Join(s.dir, "doctor.json"))), &report))
	for _, f := range report.Findings {
		if f.Rule == rule {
			advice += f.Advice
		}
	}
	return advice
}

func (s *site) awaitAdvice(rule, command string) {
	s.t.Helper()
	cluster.Eventually(s.t, patience, func() bool { return strings.Contains(s.advice(rule), command) }, "%s advises %s", rule, command)
}

func (s *site) awaitEnd(rule string) {
	s.t.Helper()
	cluster.Eventually(s.t, patience, func() bool { return s.advice(rule) == "" }, "the end of %s", rule)
}

// newValue returns a value whose first 20 bytes are unique.
func newValue() string { return fmt.Sprintf("%d-%0400d", time.Now().UnixNano(), 0) }

func (s *site) produce(client *kgo.Client, topics ...string) (values []string) {
	s.t.Helper()
	for _, topic := range topics {
		for range 3 {
			value := newValue()
			require.NoError(s.t, client.ProduceSync(lane.Patience(s.t), &kgo.Record{Topic: topic, Key: []byte(value[:20]), Value: []byte(value)}).FirstErr())
			values = append(values, value)
		}
	}
	return values
}

// write uses both running producers and a new one, which must not be taken for an earlier producer.
func (s *site) write(topics ...string) {
	s.t.Helper()
	fresh := s.client("admin")
	defer fresh.Close()
	s.RefreshBrokers(s.t, s.transactional)
	for _, topic := range topics {
		require.NoError(s.t, s.transactional.BeginTransaction())
		s.acknowledged[topic] = append(s.acknowledged[topic], s.produce(s.transactional, topic)...)
		require.NoError(s.t, s.transactional.EndTransaction(lane.Patience(s.t), kgo.TryCommit))
		s.acknowledged[topic] = append(s.acknowledged[topic], s.produce(s.idempotent, topic)...)
		s.acknowledged[topic] = append(s.acknowledged[topic], s.produce(fresh, topic)...)
	}
	s.java.write()
}

// consume returns at least the first n committed values of a topic.
func (s *site) consume(user, topic string, n int) (values []string) {
	s.t.Helper()
	consumer := s.client(user, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for len(values) < n {
		fetches := consumer.PollFetches(ctx)
		require.NoError(s.t, ctx.Err(), "read %d of %d records of %s", len(values), n, topic)
		for r := range fetches.RecordsAll() {
			values = append(values, string(r.Value))
		}
	}
	return values
}

func (s *site) requireRecords(user, topic string) {
	s.t.Helper()
	want := s.acknowledged[topic]
	got := s.consume(user, topic, len(want))
	require.Equal(s.t, len(want), len(got), topic)
	for i := range want {
		require.Equal(s.t, want[i][:20], got[i][:20], "record %d of %s", i, topic)
	}
}

// check writes, and then reads every acknowledged record.
func (s *site) check() {
	s.t.Helper()
	s.write("orders", "prices")
	s.requireRecords("billing", "orders")
	s.requireRecords("admin", "prices")
	s.java.check()
}

// awaitUploads waits until broker 1 has no local record of orders. Local retention rolls the active segment.
func (s *site) awaitUploads() {
	cluster.Eventually(s.t, patience, func() bool {
		segments, _ := filepath.Glob(filepath.Join(s.Brokers[0].Dir, "orders-0", "*.log"))
		ends, _ := s.admin.ListEndOffsets(s.t.Context(), "orders")
		end := ends["orders"][0].Offset
		return len(segments) == 1 && end > 0 && filepath.Base(segments[0]) == fmt.Sprintf("%020d.log", end)
	})
}

func (s *site) objects() []string {
	manifests, err := fs.Glob(os.DirFS(s.store), "orders-*/0/*.rsm-manifest")
	require.NoError(s.t, err)
	require.NotEmpty(s.t, manifests)
	return manifests
}

func (s *site) createPrices() {
	s.shell(`barnabas topic create prices --config cleanup.policy=compact --config segment.bytes=1024 --config min.cleanable.dirty.ratio=0.01`)
}

// backUp returns a ZooKeeper with the present persistent znodes.
func (s *site) backUp() string {
	restored := zktest.Embedded(s.t).Addr()
	quiet, _ := test.NewNullLogger()
	connect := func(addr string) *zkstate.Client {
		zk, err := zkstate.Connect(zkstate.Config{Servers: addr, Log: logrus.NewEntry(quiet)})
		require.NoError(s.t, err)
		s.t.Cleanup(zk.Close)
		return zk
	}
	from := connect(s.ZooKeeper)
	var creates []zkstate.Op
	for paths := []string{"/"}; len(paths) > 0; paths = paths[1:] {
		results, err := from.Do(s.t.Context(), []zkstate.Op{zkstate.Get(paths[0]), zkstate.Children(paths[0])})
		require.NoError(s.t, err)
		if results[0].Err != nil || results[0].Stat.EphemeralOwner != 0 || paths[0] == "/zookeeper" {
			continue
		}
		creates = append(creates, zkstate.Create(paths[0], results[0].Data))
		for _, child := range results[1].Children {
			paths = append(paths, filepath.Join(paths[0], child))
		}
	}
	_, err := connect(restored).Multi(s.t.Context(), creates[1:])
	require.NoError(s.t, err)
	return restored
}

func (s *site) recoverZooKeeper(replacement string) {
	t, ctx := s.t, lane.Patience(s.t)
	var commits kadm.Offsets
	commits.AddOffset("orders", 0, int64(len(s.acknowledged["orders"])), -1)
	require.NoError(t, s.admin.CommitAllOffsets(ctx, "billing", commits))
	before, err := s.admin.Metadata(ctx, "orders", "prices")
	require.NoError(t, err)
	// Broker 2 falls behind and starts first. A transaction stays open.
	s.Brokers[1].Stop(t)
	s.write("orders")
	require.NoError(t, s.transactional.BeginTransaction())
	s.acknowledged["orders"] = append(s.acknowledged["orders"], s.produce(s.transactional, "orders")...)
	s.Brokers[0].Kill(t)

	s.shell("rm -f recovery.txt") // the page asks for a new folder
	s.follow("ZooKeeper is lost or restored", func() {
		s.next(1, 2, 3)
		s.ZooKeeper = replacement
		for _, b := range s.Brokers {
			b.Set("zookeeper.connect", replacement)
		}
		assert.Contains(t, s.next(1), "Nothing was changed")
		assert.Contains(t, s.shell("barnabas recover zookeeper --brokers 1,2,3 broker-*.json"), "ZooKeeper has all this already")
		s.next(1)
		s.next(2, 3, 1)
		s.next(1)
		anonymous, err := kgo.NewClient(kgo.SeedBrokers(s.Seeds()...))
		require.NoError(t, err)
		defer anonymous.Close()
		_, err = kadm.NewClient(anonymous).ListTopics(ctx, "prices")
		assert.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
		s.next(1)
		s.shell("while barnabas acl list | grep -q barnabas-recover; do sleep 0.1; done")
		s.next(1)
		// Broker 2 may have stopped as a leader, with records that were never committed.
		if strings.Contains(read(t, filepath.Join(s.dir, "recovery.txt")), "clear-loss") {
			s.shell(`until barnabas health -o json | grep -q possible_data_loss; do sleep 0.1; done
			if barnabas health -o json | grep '"data_loss"'; then exit 1; fi
			barnabas log clear-loss --all --yes`)
		}
		s.next(1)
	})
	require.NoError(t, s.transactional.EndTransaction(ctx, kgo.TryCommit))
	s.shell("barnabas topic alter orders --config local.retention.ms=1 --config segment.bytes=1024")
	s.check()
	// franz-go tries only four connections for metadata, and the restarts have closed up to six.
	s.admin = kadm.NewClient(s.client("admin"))
	after, err := s.admin.Metadata(ctx, "orders", "prices")
	require.NoError(t, err)
	assert.Equal(t, before.Cluster, after.Cluster)
	for name, topic := range before.Topics {
		assert.Equal(t, topic.ID, after.Topics[name].ID)
		assert.ElementsMatch(t, topic.Partitions[0].Replicas, after.Topics[name].Partitions[0].Replicas)
	}
	committed, err := s.admin.FetchOffsets(ctx, "billing")
	require.NoError(t, err)
	assert.Equal(t, commits["orders"][0].At, committed["orders"][0].At)
	assert.Regexp(t, `cleanup.policy\W+compact`, s.shell("barnabas topic describe prices"))
	if s.java != nil {
		assert.Regexp(t, `cleanup.policy\W+compact|retention.ms\W+(-1|unlimited)`, s.shell("barnabas topic describe till-numbers-changelog"))
	}
	s.java.checkAfterRestart()
}

func TestTheDisastersPageRecoversZooKeeper(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t)
	s.startJava(0)
	s.shell("barnabas topic create prices --partitions 2 --config retention.ms=1")
	s.write("orders")
	backup := s.backUp()
	// The backup lacks a topic's new id, a reassignment and later producer ids.
	s.shell(`barnabas topic delete prices --yes
	while barnabas zk ls /brokers/topics | grep -q prices; do sleep 0.1; done
	echo '{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3]}]}' >plan.json
	barnabas reassign run plan.json --wait`)
	s.createPrices()
	s.check()
	s.awaitUploads()
	cluster.Eventually(t, patience, func() bool {
		cleaned, _ := os.ReadFile(filepath.Join(s.Brokers[0].Dir, "cleaner-offset-checkpoint"))
		more, _ := os.ReadFile(filepath.Join(s.Brokers[1].Dir, "cleaner-offset-checkpoint"))
		return strings.Contains(string(cleaned)+string(more), "prices")
	})
	objects := s.objects()

	s.recoverZooKeeper(backup)
	s.recoverZooKeeper(zktest.Embedded(t).Addr())
	assert.Subset(t, s.objects(), objects)
}

func (s *site) wipe(id int, pattern string) {
	s.Brokers[id-1].ExpectDamage()
	paths, err := filepath.Glob(filepath.Join(s.Brokers[id-1].Dir, pattern))
	require.NoError(s.t, err)
	for _, path := range paths {
		require.NoError(s.t, os.RemoveAll(path))
	}
}

// recoverHiddenHistory lets orders restart at offset 0, and take both uploaded and local records.
func (s *site) recoverHiddenHistory() {
	t := s.t
	for _, b := range s.Brokers[:2] {
		b.Stop(t)
		s.wipe(b.ID, "orders-0")
	}
	cluster.StartAll(t, s.Brokers[:2]...)
	const awaitFinding = "until barnabas health | grep 'orders-0 (up to leader epoch'; do sleep 0.1; done"
	s.shell(awaitFinding)
	s.produce(s.client("admin"), "orders")
	s.awaitUploads()
	objects := s.objects()
	open := s.client("admin", kgo.TransactionalID("open"), kgo.TransactionTimeout(5*patience)) // its records cannot be uploaded
	require.NoError(t, open.BeginTransaction())
	local := s.produce(open, "orders")
	s.variables = []string{"EPOCH=" + regexp.MustCompile(`orders-0 \(up to leader epoch (\d+)`).FindStringSubmatch(s.shell(awaitFinding))[1]}
	s.awaitAdvice("remote_history_hidden", "barnabas recover attach --set-aside --leader-epoch")

	s.follow("A tiered partition has restarted at offset 0", func() {
		s.next(1, 2)
		assert.Contains(t, s.next(1, 2), "kept as a stray log")
		s.next(2, 1)
		s.next(1)
	})
	s.awaitEnd("remote_history_hidden")
	stray := s.shell("find " + s.Brokers[0].Dir + " " + s.Brokers[1].Dir + " -maxdepth 1 -name 'orders-0.*-stray' | xargs -n 1 barnabas log dump --records")
	assert.Contains(t, stray, local[0][:20])
	assert.Subset(t, s.objects(), objects)
	require.NoError(t, open.EndTransaction(lane.Patience(t), kgo.TryAbort))
}

func TestTheDisastersPageRecoversBrokersAndObjects(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t)
	s.createPrices()
	s.check()
	s.awaitUploads()
	objects := s.objects()
	s.recoverHiddenHistory()
	s.startJava(1)
	s.check()

	s.follow("A disk is lost", func() {
		s.next(2)
		s.wipe(2, "*")
		s.next(2)
	})
	s.follow("All brokers are down", func() {
		for _, b := range s.Brokers {
			b.Stop(t)
		}
		assert.Contains(t, s.next(1), "orders")
		s.next(3, 2, 1)
		s.next(1)
	})
	s.check()

	s.follow("The remote metadata is lost", func() {
		s.awaitUploads()
		for _, b := range s.Brokers {
			b.Stop(t)
			s.wipe(b.ID, "__remote_log_metadata-*")
		}
		cluster.StartAll(t, s.Brokers...)
		s.shell("until barnabas health | grep -q 'orders-0.*offsets'; do sleep 0.1; done")
		s.awaitAdvice("damaged_records_no_copy", "barnabas recover remote-metadata --config")
		s.shell(`until barnabas doctor | grep 'log skip.*orders' >skip.sh; do sleep 0.1; done
		until sh -c "$(sed 's/.*\(barnabas log skip\)/\1/;q' skip.sh) --yes" 2>&1 | grep 'recover remote-metadata'; do sleep 0.1; done`)
		assert.Regexp(t, `Recorded [1-9]`, s.next(1))
		s.awaitEnd("damaged_records_no_copy")
	})
	s.check()

	s.follow("All replicas of a tiered partition are lost", func() {
		s.awaitUploads()
		s.next(1, 2)
		s.wipe(1, "orders-0")
		s.wipe(2, "orders-0")
		assert.Contains(t, s.next(1, 2), "Attached")
		s.next(2, 1)
		s.next(1)
	})
	s.check()
	assert.Subset(t, s.objects(), objects)

	s.follow("Objects are lost", func() {
		// A new leader looks for a copy anew, and refuses the skip meanwhile. So the controller's own
		// election, 5 s after its start, must find nothing to do.
		s.shell(`until barnabas health -o json | grep -q '"leaders_not_preferred": *0'; do barnabas elect --all || sleep 0.1; done`)
		// The first segment has one or two records, depending on when local retention rolled it.
		records, err := strconv.Atoi(filepath.Base(objects[1])[:20])
		require.NoError(t, err)
		s.variables = []string{fmt.Sprint("OFFSETS=0-", records-1)}
		object := filepath.Join(s.store, strings.TrimSuffix(objects[0], "rsm-manifest")+"log")
		const awaitFinding = "until barnabas health -o json | grep -q remote_segments_no_copy; do barnabas log scrub --topic orders --repair-wait 1ms || true; done"
		require.NoError(t, os.Rename(object, object+".gone"))
		s.shell(awaitFinding)
		require.NoError(t, os.Rename(object+".gone", object))
		s.next(1)
		s.requireRecords("billing", "orders")

		require.NoError(t, os.Remove(object))
		s.shell(awaitFinding)
		s.next(1)
		cluster.Eventually(t, patience, func() bool { return !slices.Contains(s.objects(), objects[0]) })
		s.skipped, s.acknowledged["orders"] = s.acknowledged["orders"][:records], s.acknowledged["orders"][records:]
	})
	s.follow("A broker is lost", func() {
		s.Brokers[1].Kill(t)
		s.next(2)
	})
	s.check()
	s.java.checkAfterRestart()
}
