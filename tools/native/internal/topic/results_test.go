package topic

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/protocol/undelete"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/disk"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

// shown returns a document's table with single spaces.
func shown(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

func encoded(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	require.NoError(t, err)
	return string(text)
}

func TestEachFigureOfATopicHasItsOwnColumnAndField(t *testing.T) {
	list := &topicsDocument{Topics: []documents.Topic{{Topic: "a", Partitions: 9, ReplicationFactor: 3, UnderReplicated: 2, Offline: 1}}}
	assert.Equal(t, "TOPIC PARTITIONS REPLICATION UNDER-REPLICATED OFFLINE INTERNAL a 9 3 2 1 -", shown(list))

	p := plan.Partition{Topic: "a", ID: 8}
	d := described(cluster.Topic{Name: "a", ID: "x", Internal: true, ReplicationFactor: 3, MinISR: 2,
		Overrides: []cluster.Setting{{Name: "flush.ms", Value: "6"}},
		Partitions: []cluster.Partition{{ID: 8, Leader: 2, LeaderAlive: true, LeaderEpoch: 7, Replicas: []int32{1, 2, 3, 4, 5},
			ISR: []int32{2, 1}, Offline: []int32{3}, Adding: []int32{4}, Removing: []int32{5}, Eligible: []int32{3, 5}}},
	}, map[plan.Partition]int64{p: 10}, map[plan.Partition]int64{p: 20}, cluster.Tiers{})
	assert.Equal(t, "Topic a id x replication factor 3 min.insync.replicas 2 Configs: flush.ms=6 "+
		"PARTITION LEADER EPOCH REPLICAS ISR ADDING REMOVING LOG-START LOG-END 8 2 7 1,2,3,4,5 2,1 4 5 10 20 "+
		"Eligible leader replicas of partition 8: 3,5", shown(&describedTopics{Topics: []describedTopic{d}}))
	assert.Contains(t, encoded(t, d), `{"topic":"a","topic_id":"x","internal":true,"replication_factor":3,"min_insync_replicas":2,`+
		`"configs":{"flush.ms":"6"},"partitions":[{"partition":8,"leader":2,"leader_epoch":7,"preferred_leader":1,`+
		`"replicas":[1,2,3,4,5],"isr":[2,1],"eligible_leader_replicas":[3,5],"offline_replicas":[3],"adding_replicas":[4],`+
		`"removing_replicas":[5],"log_start_offset":10,"log_end_offset":20,`)
}

func TestADeletedTopicShowsWhatIsKeptAndUntilWhen(t *testing.T) {
	deleted := undelete.Deleted{Topic: "a", TopicID: "x", DeletedMs: 60_000, UntilMs: 7_200_000, Partitions: 5, Down: []int32{3}}
	d := deletedTopicsOf([]cluster.KeptTopic{{Deleted: deleted, WithLog: 4, Bytes: 2000}, {Deleted: deleted, WithLog: 1, Unknown: true}})
	assert.JSONEq(t, `{"topic":"a","topic_id":"x","deleted_at":"1970-01-01T00:01:00Z","kept_until":"1970-01-01T02:00:00Z",
		"partitions":5,"kept_partitions":4,"size_bytes":2000,"brokers_down":[3]}`, encoded(t, d.Topics[0]))
	row := fmt.Sprint("a x ", time.Unix(60, 0).Format(command.ClockFormat), " ", time.Unix(7200, 0).Format(command.ClockFormat), " 5")
	assert.Equal(t, "TOPIC ID DELETED KEPT-UNTIL PARTITIONS KEPT SIZE BROKERS-DOWN "+row+" 4 2.0 kB 3 "+row+" - - 3", shown(d))

	back := shown(&undeletedTopic{Topic: "a", ID: "x", Groups: 6, Detached: true, Incomplete: []string{"no offsets"},
		Partitions: []undelete.Restored{{Partition: 1, ISR: []int32{2}, End: 30, Committed: 4, Aborted: 5}}})
	assert.Regexp(t, `^Undeleted topic a \(id x\). Groups with restored offsets: 6. .*-COMMITTED .*-ABORTED 1 2 30 4 5 `+
		`It was a mirror's copy.* Incomplete: no offsets.$`, back)
}

func TestAnUnusedTopicShowsItsLastWriteAndRead(t *testing.T) {
	use := clients.Use{Written: 7_200_000, Read: 10_800_000, Observed: 4 * time.Hour}
	view := &clients.View{Taken: time.UnixMilli(20_000_000)}
	line := unusedTopic{Topic: "a", lastUse: lastUseOf(view, use), use: use}
	assert.JSONEq(t, `{"topic":"a","last_write":12800000,"last_read":9200000,"observed_seconds":14400}`, encoded(t, line))
	assert.Equal(t, "TOPIC LAST-WRITE LAST-READ a "+clients.Ago(use.Written)+" "+clients.Ago(use.Read),
		shown(&unusedTopics{For: 3600, Unused: []unusedTopic{line}}))
	assert.Nil(t, lastUseOf(view, clients.Use{Unknown: "broker 2 is down"}).Observed)
}

func TestAPreviewNamesTheUsersOfEachTopic(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	a, idle := c.Name("a"), c.Name("idle")
	c.CreateTopic(a, 1)
	c.CreateTopic(idle, 3)
	c.Commit(c.Name("billing"), a, 0)
	writer := c.Connect(kgo.ClientID("till"), kgo.TransactionalID(c.Name("sale")), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(t, writer.BeginTransaction())
	require.NoError(t, writer.ProduceSync(c.Context(), &kgo.Record{Topic: a}).FirstErr())
	type user struct {
		ID string `json:"client_id"`
	}
	var d struct {
		Usage []struct {
			Topic            string
			Groups           []string
			Writers, Readers []user
			Transactions     []struct {
				ID         string `json:"transactional_id"`
				Partitions []int
			} `json:"open_transactions"`
			Kept bool
		}
	}
	preview := c.Must(0, "topic delete --dry-run -o json", idle, a)
	preview.Decode(&d)
	assert.Equal(t, fmt.Sprintf("[{%s [] [] [] [] true} {%s [%s] [{till}] [] [{%s [0]}] true}]", idle, a, c.Name("billing"), c.Name("sale")),
		fmt.Sprint(d.Usage))
	assert.Contains(t, preview.Changes()[0], "3 partitions, 0 B on all brokers, no consumer groups")
}

// awaitLogs returns when the broker reports the log of a deleted topic with one partition.
func awaitLogs(c *commandtest.Cluster, id string) {
	c.Await(`"topic_id": "`+id+`"[^}]*"kept_partitions": 1,`, "topic deleted -o json")
}

func TestAnUndeleteTakesTheChosenDeletion(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	a := c.Name("a")
	for records := range 2 {
		c.CreateTopic(a, 1)
		c.Produce(a, 0, records+1)
		c.Must(0, "topic delete --yes", a)
	}
	ids := awaitKept(c, "a", "a")
	awaitTopics(c)
	awaitLogs(c, ids[1])
	c.Must(command.NotFound, "topic undelete --id=other", a)
	c.Must(command.NotFound, "topic purge --yes --id=other", a)
	got := c.Must(0, "topic undelete -o json --id="+ids[1], a, "--as", c.Name("b"))
	assert.Contains(t, got.Text(), fmt.Sprintf(`"topic": %q, "topic_id": %q`, c.Name("b"), ids[1]))
	assert.Equal(t, []string{"v0", "v1"}, c.Values(c.Name("b"), 0))
	assert.Equal(t, ids[:1], awaitKept(c, "a"))
}

func TestAnOpenTransactionEndsAsTheUndeleteSays(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	for outcome, counts := range map[string]string{"commit": "1 0", "abort": "0 1"} {
		name := c.Name(outcome)
		c.CreateTopic(name, 1)
		writer := c.Connect(kgo.TransactionalID(name), kgo.TransactionTimeout(10*time.Minute))
		require.NoError(t, writer.BeginTransaction())
		require.NoError(t, writer.ProduceSync(c.Context(), &kgo.Record{Topic: name}).FirstErr())
		c.Must(0, "topic delete --yes", name)
		awaitLogs(c, awaitKept(c, outcome)[0])
		assert.Contains(t, c.Must(0, "topic undelete --open-transactions", outcome, name).Text(), "ABORTED 0 1 2 "+counts)
	}
}

func TestANewFactorIsThrottledAtTheGivenRate(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 2})
	c.CreateAssigned("orders", "1")
	held := c.Hold(commandtest.Requests{API: "AlterPartitionReassignments", After: 1})
	change := c.Begin("topic rf orders 2 --throttle 3MB/s")
	c.AwaitBrokerOverrides(2, "leader.replication.throttled.rate=3000000", "follower.replication.throttled.rate=3000000")
	held.Remove()
	change.Wait().Must(0)
	c.AwaitISRs("orders", "1,2")
	c.AwaitBrokerOverrides(2)
}

func TestATieredPartitionShowsItsRemotePart(t *testing.T) {
	remote := &disk.RemoteLine{LocalStart: new(int64(40)), LastTiered: new(int64(59)), Segments: new(int64(3)), Blocked: new("no access")}
	d := &describedTopics{Topics: []describedTopic{{Partitions: []partitionLine{{Partition: 1}, {Partition: 2, Remote: remote}}}}}
	assert.Regexp(t, "Tiered storage: .* UPLOAD-LAG 2 40 59 .* 3 .*: no access$", shown(d))
}
