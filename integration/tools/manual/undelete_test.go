package manual

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// undeleteSite is a cluster that keeps deleted topics however full this machine's disk is.
type undeleteSite struct{ *site }

func startUndeleteSite(t *testing.T, brokers int, more map[string]string) undeleteSite {
	t.Parallel()
	return undeleteSiteOf(t, brokers, more)
}

func undeleteSiteOf(t *testing.T, brokers int, more map[string]string) undeleteSite {
	c := cluster.StartEach(t, zktest.Embedded(t).Addr(), brokers, map[string]string{
		"barnabas.deleted.topic.min.free.percent": "0", "auto.create.topics.enable": "false", "zookeeper.session.timeout.ms": "30000",
		"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1",
		"transaction.state.log.replication.factor": "1", "group.initial.rebalance.delay.ms": "0", "replica.fetch.backoff.ms": "50",
		"controlled.shutdown.retry.backoff.ms": "50", "controlled.shutdown.max.retries": "1", "log.cleaner.dedupe.buffer.size": "4000000",
	}, func(int) map[string]string { return more })
	s := undeleteSite{siteOf(t, c, c.Seeds(), "")}
	s.admin = kadm.NewClient(s.plainClient())
	return s
}

func (s undeleteSite) plainClient(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(more, kgo.SeedBrokers(s.seeds...), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// fill writes one batch for each value to partition 0.
func (s undeleteSite) fill(client *kgo.Client, topic string, values ...string) {
	for _, v := range values {
		require.NoError(s.t, client.ProduceSync(lane.Patience(s.t), &kgo.Record{Topic: topic, Key: []byte(v[:1]), Value: []byte(v)}).FirstErr())
	}
}

// records returns the committed records of partition 0 as OFFSET:VALUE, up to the one with a value.
func (s undeleteSite) records(topic, last string) (all []string) {
	s.t.Helper()
	client := s.plainClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	for ctx := lane.Patience(s.t); ; {
		fetches := client.PollFetches(ctx)
		require.NoError(s.t, ctx.Err(), "read %q", all)
		for r := range fetches.RecordsAll() {
			if all = append(all, fmt.Sprintf("%d:%.2s", r.Offset, r.Value)); string(r.Value) == last {
				return all
			}
		}
	}
}

func (s undeleteSite) committed(group, topic string) (at int64) {
	cluster.Eventually(s.t, patience, func() error {
		offsets, err := s.admin.FetchOffsets(lane.Patience(s.t), group)
		o, found := offsets.Lookup(topic, 0)
		if at = -1; found {
			at = o.At
		}
		return err
	})
	return at
}

func (s undeleteSite) commit(group, topic string, at int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, at, -1)
	cluster.Eventually(s.t, patience, func() error { return s.admin.CommitAllOffsets(lane.Patience(s.t), group, offsets) })
}

// fails runs a command that must exit with a code, and returns its output.
func (s undeleteSite) fails(code int, command string) string {
	s.t.Helper()
	return s.shell(fmt.Sprintf("code=0; %s || code=$?; test $code = %d", command, code))
}

func (s undeleteSite) awaitGone(topic string) {
	s.shell("while barnabas zk ls /brokers/topics | grep -qw " + topic + "; do sleep 0.05; done")
}

// awaitSaved waits until a deleted topic's notes have a text.
func (s undeleteSite) awaitSaved(text string) {
	zk, ctx := cluster.ConnectZooKeeper(s.t, s.ZooKeeper), context.Background()
	cluster.Eventually(s.t, patience, func(try *assert.CollectT) {
		var all string
		ids, _ := zk.One(ctx, zkstate.Children("/cluster/barnabas_deleted"))
		for _, id := range ids.Children {
			notes, _ := zk.One(ctx, zkstate.Children("/cluster/barnabas_deleted/"+id))
			for _, name := range notes.Children {
				note, _ := zk.One(ctx, zkstate.Get("/cluster/barnabas_deleted/"+id+"/"+name))
				all += string(note.Data)
			}
		}
		assert.Contains(try, all, text)
	})
}

func (s undeleteSite) keptDirs(b *cluster.Broker, topic string) []string {
	files, err := filepath.Glob(filepath.Join(b.Dir, topic+"-*-delete"))
	require.NoError(s.t, err)
	return files
}

func TestATopicIsUndeletedAfterEachKindOfDeletion(t *testing.T) {
	s := startUndeleteSite(t, 1, nil)
	s.shell("barnabas topic create orders --partitions 2 --config retention.ms=-1; barnabas topic create other")
	producer := s.plainClient()
	s.fill(producer, "orders", "a", "b", "c")
	s.shell("barnabas topic delete-records orders:0 --before-offset 1 --yes")
	s.commit("billing", "orders", 2)
	s.commit("busy", "orders", 1)
	s.plainClient(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("other"), kgo.DisableAutoCommit())
	s.shell("until barnabas group list | grep -q 'busy *Stable'; do sleep 0.05; done")

	for _, deletion := range []string{
		"barnabas topic delete orders --yes | grep 'can be undeleted until'",
		"barnabas kafka-topics --bootstrap-server $BARNABAS_BOOTSTRAP --delete --topic orders",
		"barnabas kafka-topics --zookeeper $BARNABAS_ZOOKEEPER --delete --topic orders",
		"barnabas zookeeper-shell $BARNABAS_ZOOKEEPER create /admin/delete_topics/orders",
	} {
		s.shell(deletion)
		s.awaitGone("orders")
		s.awaitSaved(`"offset":2`)
		assert.EqualValues(t, -1, s.committed("billing", "orders"))
		assert.Regexp(t, `(?s)Deleted topics.*orders`, s.shell("barnabas disk"))
		s.follow("A topic was deleted", func() { assert.Contains(t, s.next(1), "Groups with restored offsets: 2") })
		assert.Equal(t, []string{"1:b", "2:c"}, s.records("orders", "c"))
		assert.Equal(t, []int64{2, 1}, []int64{s.committed("billing", "orders"), s.committed("busy", "orders")})
	}
	assert.Contains(t, s.shell("barnabas topic describe orders"), "retention.ms=-1")

	// The name is used again, and that topic is deleted too.
	s.shell("barnabas topic delete orders --yes")
	s.awaitGone("orders")
	s.shell("barnabas topic deleted 2>&1 | awk '$1 == \"orders\" {print \"OLD=\" $2}' >old")
	s.shell("barnabas topic create orders")
	assert.Contains(t, s.fails(1, "barnabas topic undelete orders"), "--as")
	s.shell("barnabas topic delete orders --yes")
	s.awaitGone("orders")
	assert.Contains(t, s.fails(2, "barnabas topic undelete orders"), "choose one with --id")
	s.shell(". ./old; barnabas topic undelete orders --id=$OLD --as earlier; barnabas topic purge orders --yes")
	s.fill(producer, "earlier", "d") // with the sequence number of "a"
	assert.Equal(t, []string{"1:b", "2:c", "4:d"}, s.records("earlier", "d"))
	assert.EqualValues(t, 2, s.committed("billing", "earlier"))

	s.shell("barnabas topic delete earlier --purge --yes")
	assert.Empty(t, s.keptDirs(s.Brokers[0], "*"))
	s.fails(3, "barnabas topic undelete earlier")
}

func TestAnUndeleteEndsOpenTransactionsAsTheirCoordinatorDid(t *testing.T) {
	s := startUndeleteSite(t, 1, nil)
	s.shell("barnabas topic create orders")
	var producers []*kgo.Client
	for _, value := range []string{"c", "a", "o"} { // committed, aborted, left open
		p := s.plainClient(kgo.TransactionalID(value), kgo.TransactionTimeout(5*patience))
		require.NoError(t, p.BeginTransaction())
		s.fill(p, "orders", value)
		producers = append(producers, p)
	}
	s.shell("barnabas topic delete orders --yes")
	require.NoError(t, producers[0].EndTransaction(lane.Patience(t), kgo.TryCommit))
	require.NoError(t, producers[1].EndTransaction(lane.Patience(t), kgo.TryAbort))
	s.awaitSaved(`"commit":true`)
	s.awaitSaved(`"commit":false`)
	assert.Contains(t, s.fails(1, "barnabas topic undelete orders"), "--open-transactions")
	assert.Regexp(t, `0 +1 +6 +1 +2`, s.shell("barnabas topic undelete orders --open-transactions abort"))
	s.fill(s.plainClient(), "orders", "z")
	assert.Regexp(t, `^\[0:c \d+:z\]$`, fmt.Sprint(s.records("orders", "z"))) // the coordinator may repeat its markers
}

func TestATransactionsOutcomeIsSavedThoughItsMarkerGoesToANewTopic(t *testing.T) {
	s := startUndeleteSite(t, 1, nil)
	s.shell("barnabas topic create orders")
	p := s.plainClient(kgo.TransactionalID("till"), kgo.TransactionTimeout(5*patience))
	require.NoError(t, p.BeginTransaction())
	s.fill(p, "orders", "c")
	s.shell("barnabas topic delete orders --yes")
	s.awaitGone("orders")
	s.shell("barnabas topic create orders")
	s.WaitWhole(t, "orders", 1, 1)
	require.NoError(t, p.EndTransaction(lane.Patience(t), kgo.TryCommit))
	s.awaitSaved(`"commit":true`)
	s.shell("barnabas topic undelete orders --as earlier")
	assert.Equal(t, []string{"0:c"}, s.records("earlier", "c"))
}

func TestACopyThatNoMirrorWouldFollowIsUndeletedAsAnOrdinaryTopic(t *testing.T) {
	s := startUndeleteSite(t, 1, nil)
	east := undeleteSiteOf(t, 1, nil)
	east.shell("barnabas topic create orders payments users")
	open := east.plainClient(kgo.TransactionalID("till"), kgo.TransactionTimeout(5*patience))
	require.NoError(t, open.BeginTransaction())
	east.fill(open, "orders", "o")
	for _, topic := range []string{"orders", "payments", "users"} {
		east.fill(east.plainClient(), topic, "a")
	}
	s.shell(`echo "{name: east, source: {bootstrap-server: '$EAST'}, topics: ['.*']}" >east.yaml; barnabas mirror create east.yaml`, "EAST="+east.Bootstrap())
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		ends, _ := s.admin.ListEndOffsets(lane.Patience(t), "orders", "payments", "users")
		assert.Equal(try, []int64{2, 1, 1}, []int64{ends["orders"][0].Offset, ends["payments"][0].Offset, ends["users"][0].Offset})
	})
	s.shell("barnabas mirror pause east; barnabas topic delete orders payments users --yes")
	s.awaitGone("payments")
	assert.Contains(t, s.shell("barnabas topic undelete payments --as old"), "ordinary topic")
	assert.Regexp(t, "Mirror: east, read-only", s.shell("barnabas topic undelete users; until barnabas topic describe users; do sleep 0.05; done"))
	s.shell("barnabas topic delete users --yes")
	s.awaitGone("users")
	s.awaitGone("orders")
	assert.Contains(t, s.shell("barnabas mirror delete east --yes; barnabas topic undelete orders"), "ordinary topic")
	for topic, want := range map[string][]string{"orders": {"1:a", "4:z"}, "old": {"0:a", "2:z"}} {
		s.fill(s.plainClient(), topic, "z") // with a producer id that the source has used too
		assert.Equal(t, want, s.records(topic, "z"))
	}
}

func TestAnUndeleteCancelsADeletionThatWaitsForABroker(t *testing.T) {
	s := startUndeleteSite(t, 2, nil)
	registry, away := cluster.OpenRegistry(t, s.ZooKeeper), s.Brokers[1]
	cluster.CreateTopicOn(t, s.Cluster, "orders", [][]int32{{2, 1}})
	cluster.CreateTopicOn(t, s.Cluster, "lonely", [][]int32{{2}})
	producer := s.plainClient()
	s.fill(producer, "orders", "a")
	s.fill(producer, "lonely", "l")
	away.Stop(t)
	registry.AwaitGone(t, away)
	s.fill(producer, "orders", "b")
	s.shell(`for topic in orders lonely; do barnabas zookeeper-shell $BARNABAS_ZOOKEEPER create /admin/delete_topics/$topic; done
	until test $(barnabas topic deleted | grep -c 'orders\|lonely') = 2; do sleep 0.05; done
	barnabas topic undelete orders`)
	assert.Contains(t, s.fails(1, "barnabas topic undelete lonely"), "brokers that are down: 2")
	assert.Regexp(t, `(?m)^lonely .* 1 +0 +0 B +2$`, s.shell("barnabas topic deleted"))

	away.Start(t)
	s.WaitWhole(t, "orders", 1, 2)
	assert.Equal(t, []string{"0:a", "1:b"}, s.records("orders", "b"))
	s.awaitGone("lonely")
	s.shell("barnabas topic undelete lonely; barnabas topic delete orders --yes")
	assert.Equal(t, []string{"0:l"}, s.records("lonely", "l"))

	// A replica whose kept log is gone does not lead, and a partition without any needs consent.
	s.awaitGone("orders")
	require.NoError(t, os.RemoveAll(s.keptDirs(away, "orders")[0]))
	s.shell("barnabas topic undelete orders; barnabas topic delete lonely --yes")
	s.WaitWhole(t, "orders", 1, 2)
	assert.Equal(t, []string{"0:a", "1:b"}, s.records("orders", "b"))
	s.awaitGone("lonely")
	require.NoError(t, os.RemoveAll(s.keptDirs(away, "lonely")[0]))
	assert.Contains(t, s.fails(1, "barnabas topic undelete lonely"), "--accept-loss")
	assert.Contains(t, s.fails(6, "barnabas topic undelete lonely --accept-loss"), "partition 0 has no log")
}

func TestTieredAndCompactedTopicsAreUndeletedAfterRestarts(t *testing.T) {
	store := t.TempDir()
	s := startUndeleteSite(t, 1, map[string]string{
		"remote.log.storage.system.enable": "true", "rsm.config.storage.root": store, "remote.log.manager.task.interval.ms": "50",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "log.retention.check.interval.ms": "50", "log.cleaner.backoff.ms": "50",
	})
	b, big := s.Brokers[0], func(v string) string { return fmt.Sprintf("%-700s", v) } // each fills a segment
	s.shell(`barnabas topic create orders --config segment.bytes=1000 --config remote.storage.enable=true --config local.retention.bytes=1
	barnabas topic create prices --config segment.bytes=1000 --config cleanup.policy=compact --config min.cleanable.dirty.ratio=0.01`)
	producer := s.plainClient()
	s.fill(producer, "orders", big("a1"), big("b1"), big("c1"))
	s.fill(producer, "prices", big("a1"), big("a2"), big("b1"), big("c1"))
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.NoFileExists(try, filepath.Join(b.Dir, "orders-0", "00000000000000000001.log"))
		assert.Equal(try, []string{"1:a2", "2:b1", "3:c1"}, s.records("prices", big("c1")))
	})
	s.shell("barnabas topic delete orders prices --yes")
	s.awaitGone("orders")
	s.awaitGone("prices")
	for _, stop := range []func(testing.TB){b.Kill, b.Stop} {
		stop(t)
		b.Start(t)
		b.WaitReady(t)
	}
	s.shell("until barnabas unreferenced list >list; do sleep 0.05; done; if grep orders list; then false; fi")
	s.shell("barnabas topic undelete orders; barnabas topic undelete prices")
	assert.Equal(t, []string{"0:a1", "1:b1", "2:c1"}, s.records("orders", big("c1")))
	assert.Equal(t, []string{"1:a2", "2:b1", "3:c1"}, s.records("prices", big("c1")))

	s.shell("barnabas topic delete orders --purge --yes")
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		objects, _ := filepath.Glob(filepath.Join(store, "orders-*", "0", "*"))
		assert.Empty(try, objects)
	})
}

func TestATieredTopicIsUndeletedAfterItsNameWasTaken(t *testing.T) {
	s := startUndeleteSite(t, 1, map[string]string{
		"remote.log.storage.system.enable": "true", "rsm.config.storage.root": t.TempDir(), "remote.log.manager.task.interval.ms": "50",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "log.retention.check.interval.ms": "50",
	})
	big := func(v string) string { return fmt.Sprintf("%-700s", v) } // each fills a segment
	create := func(committed int64, values ...string) {
		s.shell("barnabas topic create orders --config segment.bytes=1000 --config remote.storage.enable=true --config local.retention.bytes=1")
		s.fill(s.plainClient(), "orders", values...)
		s.commit("billing", "orders", committed)
		cluster.Eventually(t, patience, func(try *assert.CollectT) {
			assert.NoFileExists(try, filepath.Join(s.Brokers[0].Dir, "orders-0", "00000000000000000000.log"))
		})
	}
	create(2, big("a1"), big("b1"), big("c1"))
	s.shell("barnabas topic delete orders --yes")
	s.awaitGone("orders")
	s.shell(`barnabas topic deleted | awk '$1 == "orders" {printf "%s", $2}' >id`)
	create(1, big("a2"), big("b2"))
	for _, as := range []string{"", " --as other"} {
		assert.Regexp(t, "has remote segments.*delete it.*docs/undelete.md", s.fails(1, "barnabas topic undelete orders"+as))
	}

	_, section, _ := strings.Cut(read(t, filepath.Join(root, "docs/undelete.md")), "\n## A tiered topic whose name is taken\n")
	s.shell(shellBlock.FindStringSubmatch(section)[1], "ID="+read(t, filepath.Join(s.dir, "id")), "BACKUP="+t.TempDir())
	assert.Equal(t, []string{"0:a1", "1:b1", "2:c1"}, s.records("orders", big("c1")))
	assert.Equal(t, []string{"0:a2", "1:b2"}, s.records("orders-new", big("b2")))
	assert.Equal(t, []int64{2, 1}, []int64{s.committed("billing", "orders"), s.committed("billing", "orders-new")})
}

func TestADeletedTopicIsNotKeptBeyondItsTimeOrOnAFullDisk(t *testing.T) {
	for name, config := range map[string]map[string]string{
		"time": {"barnabas.deleted.topic.retention.ms": "200"}, "space": {"barnabas.deleted.topic.min.free.percent": "100"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startUndeleteSite(t, 1, config)
			s.shell("barnabas topic create orders")
			s.fill(s.plainClient(), "orders", "a")
			preview := s.shell("barnabas topic delete orders --dry-run")
			assert.Equal(t, name == "space", strings.Contains(preview, "An undelete may not be possible: broker 1 keeps nothing in"), preview)
			assert.Equal(t, name == "time", strings.Contains(preview, "The topic would be kept"), preview)
			assert.Contains(t, s.shell("barnabas topic delete orders --dry-run --purge"), "The topic would be erased at once.")
			if out := s.shell("barnabas topic delete orders --yes"); name == "space" {
				assert.Contains(t, out, "no live broker keeps its logs")
			}
			s.awaitGone("orders")
			cluster.Eventually(t, patience, func() bool { return len(s.keptDirs(s.Brokers[0], "orders")) == 0 })
			if name == "time" {
				s.shell(`while barnabas zk ls /cluster/barnabas_deleted -o json | grep -q '[A-Za-z0-9_-]\{22\}'; do sleep 0.05; done`)
				s.fails(3, "barnabas topic undelete orders")
			}
		})
	}
}

func TestAnUndeleteNeedsItsACLs(t *testing.T) {
	secured := cluster.FreeAddr(t)
	s := startUndeleteSite(t, 1, map[string]string{
		"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + secured, "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_ops="secret";`,
		"authorizer.class.name":                               "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	})
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "ops.properties"), []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ops" password="secret";`), 0o600))
	ops := "env BARNABAS_BOOTSTRAP=" + secured + " BARNABAS_COMMAND_CONFIG=ops.properties barnabas topic "
	grant := func(operation, topic, until string) {
		s.shell(fmt.Sprintf(`barnabas kafka-acls --bootstrap-server $BARNABAS_BOOTSTRAP --add --allow-principal User:ops --operation %s --topic %s
		until %sundelete orders --as mine 2>&1 | grep -q '%s'; do sleep 0.05; done`, operation, topic, ops, until))
	}
	s.shell("barnabas topic create orders; barnabas topic delete orders --yes")
	s.awaitGone("orders")
	grant("Describe", "other", "lists those that are kept")
	grant("Describe", "orders", "Delete on topic orders")
	assert.Contains(t, s.fails(1, ops+"purge orders --yes"), "Delete on topic orders")
	grant("Delete", "orders", "Create on topic mine")
	grant("Create", "mine", "Read on topic orders")
	grant("Read", "mine", "Read on topic orders")
	grant("Read", "orders", "could not read orders at its deletion")
	assert.Contains(t, s.fails(1, ops+"undelete orders --as mine --allow-wider-access"), "needs Alter on the cluster")
	s.shell(`barnabas acl remove User:ops topic:mine --op read --yes
until ` + ops + `undelete orders --as mine 2>&1 | grep -q 'Undeleted topic mine'; do sleep 0.05; done`)
}
