package native

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// queue is a broker with the topic "jobs" and its share group "workers".
type queue struct {
	*fixture
	client *kgo.Client
}

func newQueue(t *testing.T, more ...string) queue {
	q := queue{fixture: newFixture(t, cluster.Barnabas, append(more, "group.coordinator.rebalance.protocols=classic,consumer,share",
		"share.coordinator.state.topic.num.partitions=1", "group.share.record.lock.duration.ms=600000", "group.share.max.record.lock.duration.ms=600000",
		"group.share.session.timeout.ms=600000", "group.share.max.session.timeout.ms=600000",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")...)}
	q.client = q.connect()
	q.must(0, "topic create jobs")
	q.must(0, "group reset workers --share --topic jobs --to-earliest")
	return q
}

func (q queue) connect(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(q.server), kgo.DefaultProduceTopic("jobs"))...)
	require.NoError(q.t, err)
	q.t.Cleanup(client.Close)
	return client
}

// must returns both outputs, with single spaces.
func (q queue) must(code int, call string) string {
	q.t.Helper()
	got := run(q.t, q.server, strings.Fields(call)...)
	require.Equal(q.t, code, got.code, "%s: %s%s", call, got.stdout, got.stderr)
	return strings.Join(strings.Fields(got.stdout+got.stderr), " ")
}

func (q queue) await(call, pattern string) {
	q.t.Helper()
	cluster.Eventually(q.t, settle, func(c *assert.CollectT) {
		got := run(q.t, q.server, strings.Fields(call)...)
		require.Regexp(c, pattern, strings.Join(strings.Fields(got.stdout+got.stderr), " "))
	})
}

// findings returns doctor's rules about groups and internal topics' configs, and the skipped checks.
func (q queue) findings(flags ...string) (rules []string) {
	var d struct{ Findings []struct{ Rule string } }
	require.NoError(q.t, json.Unmarshal([]byte(run(q.t, q.server, append([]string{"doctor", "-o", "json"}, flags...)...).stdout), &d))
	for _, f := range d.Findings {
		if first, _, _ := strings.Cut(f.Rule, "_"); strings.Contains("group queue dead lag offsets consumer internal retention check client", first) {
			rules = append(rules, f.Rule)
		}
	}
	return rules
}

func (q queue) produce(n int) {
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Key: fmt.Append(nil, "k", i), Value: fmt.Append(nil, "v", i), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("t")}}})
	}
	require.NoError(q.t, q.client.ProduceSync(lane.Patience(q.t), records...).FirstErr())
}

// finish waits until the dead letters are written, too.
func (q queue) finish(n int, status kgo.AckStatus) []*kgo.Record {
	records := q.c.FinishShared(q.t, "workers", "jobs", n, status)
	q.await("group describe workers", "Empty members 0 lag 0 ")
	return records
}

// join adds a member that fetches only when the test does, and returns the topic's id.
func (q queue) join() (id [16]byte) {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "m", SubscribedTopicNames: []string{"jobs"}}
	cluster.Eventually(q.t, settle, func(c *assert.CollectT) {
		resp, err := req.RequestWith(q.t.Context(), q.client)
		require.NoError(c, err)
		req.MemberEpoch = resp.MemberEpoch
		require.NotNil(c, resp.Assignment)
		require.Len(c, resp.Assignment.TopicPartitions, 1)
		id = resp.Assignment.TopicPartitions[0].TopicID
	})
	return id
}

func TestAShareGroupIsListedResetAndDeleted(t *testing.T) {
	q := newQueue(t)
	q.produce(5)
	assert.Contains(t, q.must(0, "group list"), "workers Empty share 0 1 5 5 0 0 0 0 0 no members")
	assert.Contains(t, q.must(0, "topic delete jobs --dry-run"), "workers")
	assert.Contains(t, q.must(0, "topic delete __share_group_state --dry-run"), "share groups lose")
	assert.Contains(t, q.must(0, "topic delete-records jobs --before-offset 2 --dry-run"), "Share group workers has not finished up to 2")
	assert.Empty(t, q.must(0, "kafka-consumer-groups --list --bootstrap-server "+q.server))
	q.finish(5, kgo.AckReject)
	assert.Contains(t, q.must(0, "group describe workers -o json"), `"waiting": 0, "in_flight": 0, "retried": 0, "dead": 5, "dead_without_letter": 5, "expired": 0`)
	assert.Equal(t, []string{"dead_without_letter"}, q.findings("--stall-time", "1s"))
	assert.Contains(t, q.must(1, "group dead-letters workers"), "no dead-letter topic")

	assert.Contains(t, q.must(0, "group reset workers --all-topics --shift-by -2"), "jobs 0 5 3 -2")
	assert.EqualValues(t, 3, q.finish(2, kgo.AckAccept)[0].Offset)
	q.must(1, "group delete-offsets workers --topic jobs:0 --yes")
	q.must(0, "group delete-offsets workers --topic jobs --yes")
	assert.NotContains(t, q.must(0, "group describe workers"), "jobs")
	q.must(0, "group delete workers --yes")
	q.must(3, "group describe workers")
	q.must(3, "group redrive workers --yes")
}

func TestDeadLettersAreShownAndSentBackOnce(t *testing.T) {
	q := newQueue(t)
	q.must(0, "topic create dlq.jobs --config errors.deadletterqueue.group.enable=true")
	q.must(0, "config set group workers errors.deadletterqueue.topic.name=dlq.jobs")
	q.must(0, "group reset audit --topic jobs --to-earliest")
	q.produce(1200)
	q.finish(1200, kgo.AckReject)
	assert.Regexp(t, "jobs-0 1199 1 Offset rejected by client. k1199 v1199 pending .* may have older", q.must(0, "group dead-letters workers"))
	q.must(2, "group redrive workers")
	assert.Regexp(t, "Would send 1200 records.*other groups: audit", q.must(0, "group redrive workers --dry-run"))
	assert.Contains(t, q.must(0, "group redrive workers --yes"), "Sent 1200 records")
	assert.Contains(t, q.must(0, "group redrive workers --yes"), "Sent no record")
	assert.NotContains(t, q.must(0, "group list"), "redrive")
	marked := kgo.RecordHeader{Key: "barnabas.redrive.group", Value: []byte("workers")}
	for _, r := range q.finish(1200, kgo.AckReject) {
		require.Equal(t, fmt.Sprintf("k%d v%[1]d", r.Offset-1200), string(r.Key)+" "+string(r.Value))
		require.Equal(t, []kgo.RecordHeader{{Key: "trace", Value: []byte("t")}, marked}, r.Headers)
	}
	assert.Contains(t, q.must(1, "group redrive workers --yes"), "died again after a redrive: 1200")
	assert.Contains(t, q.must(0, "group redrive workers --yes --doubtful skip"), "Skipped 1200 letters")
	q.must(0, "group reset workers.barnabas-redrive --all-topics --shift-by -1")
	assert.Contains(t, q.must(0, "group redrive workers --yes --doubtful send"), "Sent 1 record")
	q.finish(1, kgo.AckReject)

	// Of four more letters, one has no copy, one has, one is of another group, and one is forged.
	q.must(0, "config set group workers errors.deadletterqueue.copy.record.enable=true")
	q.produce(1)
	q.finish(1, kgo.AckReject)
	q.must(0, "topic delete-records jobs --before-offset 2402 --yes")
	for group, topic := range map[string]string{"others": "jobs", "workers": "dlq.jobs"} {
		require.NoError(t, q.client.ProduceSync(t.Context(), &kgo.Record{Topic: "dlq.jobs", Value: []byte("x"), Headers: []kgo.RecordHeader{
			{Key: "__dlq.errors.group", Value: []byte(group)}, {Key: "__dlq.errors.topic", Value: []byte(topic)}, {Key: "__dlq.errors.partition", Value: []byte("0")},
		}}).FirstErr())
	}
	q.must(0, "config set topic jobs max.message.bytes=10")
	require.Eventually(t, func() bool { return strings.Contains(q.c.Brokers[0].LogTail(1<<20), "set to max.message.bytes=10") }, settle, pace)
	assert.Regexp(t, "Sent no record.*has no copy: 1.*MESSAGE_TOO_LARGE", q.must(1, "group redrive workers --yes --doubtful send"))
	q.must(0, "config unset topic jobs max.message.bytes")
	q.await("group redrive workers --yes --doubtful send", "Sent 1 record.*original is deleted: 1. Skipped 1 letter.*does not consume")
	r := q.finish(1, kgo.AckAccept)[0]
	assert.Equal(t, []any{"v0", []kgo.RecordHeader{marked}}, []any{string(r.Value), r.Headers})
}

func TestDoctorChecksTheDeadLetterTopic(t *testing.T) {
	q := newQueue(t)
	q.must(1, "config set group workers share.delivery.count.limit=99")
	assert.Contains(t, q.must(0, "config set group workers errors.deadletterqueue.topic.name=dead -o json"), "no_dead_letters")
	assert.Equal(t, "CONFIG VALUE SOURCE DEFAULT errors.deadletterqueue.topic.name dead group", q.must(0, "config get group workers"))
	q.await("doctor", "topic dead does not begin with")
	q.must(0, "config set broker default errors.deadletterqueue.topic.name.prefix=de errors.deadletterqueue.auto.create.topics.enable=true")
	assert.Empty(t, q.findings())
	q.must(0, "config unset broker default errors.deadletterqueue.auto.create.topics.enable")
	q.await("doctor", "topic dead does not exist")
	q.must(0, "topic create dead")
	q.produce(2)
	q.finish(2, kgo.AckReject)
	q.await("group describe workers", "topic dead does not have.*refused 2 dead letters")
	q.must(0, "config set topic dead errors.deadletterqueue.group.enable=true")
	assert.Equal(t, []string{"dead_letters_refused"}, q.findings())

	q.must(0, "config set topic dead cleanup.policy=compact")
	q.await("doctor", "topic dead is compacted")
	q.must(0, "group reset other --share --topic jobs --to-latest")
	q.must(0, "topic delete __share_group_state --purge --yes")
	q.await("doctor", "state of share group workers cannot be read")
	q.must(0, "group delete other --yes") // creates the topic again
	q.await("doctor", "queue_stuck.*state is missing.*'barnabas group reset'; --to-earliest")
	q.must(0, "group reset workers --topic jobs --to-earliest")
	cluster.Eventually(t, settle, func(c *assert.CollectT) { require.NotContains(c, q.findings(), "queue_stuck") })
	q.produce(1)
	q.finish(3, kgo.AckAccept)
}

func TestDoctorNamesTheMemberThatFillsTheWindow(t *testing.T) {
	q := newQueue(t)
	q.must(0, "config set group workers share.partition.max.record.locks=100")
	q.produce(150)
	req := &kmsg.ShareFetchRequest{GroupID: new("workers"), MemberID: new("m"), MaxWaitMillis: 60000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		ShareAcquireMode: 1, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: q.join(), Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}}
	resp, err := req.RequestWith(lane.Patience(t), q.connect(kgo.ConnIdleTimeout(5*settle)).Broker(q.c.Brokers[0].ID))
	require.NoError(t, err)
	require.Zero(t, resp.ErrorCode)
	assert.Regexp(t, "delivering records.* jobs 0 0 150 150 50 100 0 0", q.must(0, "group describe workers"))
	assert.Empty(t, q.findings())
	q.await("doctor --stall-time 1s", `queue_stuck.*\(member m\) holds the oldest record`)
	assert.Equal(t, []string{"queue_stuck"}, q.findings("--stall-time", "1s"))
	assert.Contains(t, q.must(1, "group reset workers --all-topics --to-latest"), "stop its members first: m")
}

func TestDoctorNamesTheTransactionThatBlocksAQueue(t *testing.T) {
	q := newQueue(t)
	q.must(0, "config set group workers share.isolation.level=read_committed")
	q.join()
	producer := q.connect(kgo.TransactionalID("slow"), kgo.TransactionTimeout(5*settle))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(lane.Patience(t), kgo.StringRecord("v")).FirstErr())
	q.await("doctor --stall-time 1s", `group_blocked.*transactional id "slow"`)
	q.must(0, "config unset group workers share.isolation.level")
	q.await("doctor --stall-time 1s", `queue_stuck.*no member has fetched.*\(member m\)`)
	assert.Equal(t, []string{"queue_stuck"}, q.findings("--stall-time", "1s"))
	assert.Empty(t, q.findings(), "five minutes have not passed")
}
