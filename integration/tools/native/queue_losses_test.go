package native

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func (q queue) keepDeadLetters() {
	q.must(0, "topic create dlq.jobs --config errors.deadletterqueue.group.enable=true")
	q.must(0, "config set group workers errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true")
}

// setOnJobs returns when the broker has applied a config of the topic.
func (q queue) setOnJobs(config string) {
	q.must(0, "config set topic jobs --yes "+config)
	require.Eventually(q.t, func() bool { return strings.Contains(q.c.Brokers[0].LogTail(1<<20), "set to "+config) }, settle, pace)
}

func awaitMetrics(t *testing.T, addr string, lines ...string) {
	t.Helper()
	cluster.Eventually(t, settle, func(c *assert.CollectT) {
		resp, err := http.Get("http://" + addr + "/metrics")
		require.NoError(c, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(c, err)
		var shown []string
		for line := range strings.Lines(string(body)) {
			if strings.HasPrefix(line, "barnabas_share_") {
				shown = append(shown, strings.TrimSpace(strings.TrimPrefix(line, "barnabas_share_")))
			}
		}
		for _, line := range lines {
			require.Contains(c, shown, line)
		}
	})
}

func TestLostJobsAreReportedEverywhere(t *testing.T) {
	const labels = `{group="workers",partition="0",topic="jobs"`
	metrics := fmt.Sprint("127.0.0.1:", lane.Port(t))
	q := newQueue(t, "barnabas.metrics.listener="+metrics)
	awaitMetrics(t, metrics, "group_expired_records_total"+labels+"} 0", `group_members{group="workers"} 0`)
	q.produce(10)
	q.must(0, "topic delete-records jobs --before-offset 7 --yes")
	awaitMetrics(t, metrics, "group_expired_records_total"+labels+"} 7", "expired_records_total 0")
	assert.Contains(t, q.must(0, "group list"), "no members; lost records: 7 expired", "before any fetch")

	q.finish(3, kgo.AckReject)
	const reason = "no record waits; lost records: 7 expired, 3 died without a dead letter"
	assert.Regexp(t, reason+".* NO-LETTER EXPIRED jobs 0 10 10 0 0 0 0 3 3 7 .*has removed 7 records", q.must(0, "group describe workers"))
	assert.Regexp(t, "DEAD EXPIRED STATUS workers - - 0 - 0s 3 7 "+reason, q.must(0, "top --by group --over 10ms"))
	assert.Regexp(t, `"expired": 7,.*"status": "lost_records",.*"needs_attention": true`, q.must(0, "group list -o json"))
	assert.ElementsMatch(t, []string{"queue_records_expired", "dead_without_letter"}, q.findings())
	awaitMetrics(t, metrics, "group_expired_records_total"+labels+"} 7", "group_dead_without_letter_total"+labels+"} 3",
		"expired_records_total 7", "dropped_records_total 3")
	assert.Regexp(t, `(?s)removed 7 of the offsets 0-6 .*Archived \d of the offsets 7-\d without dead letters`, q.c.Brokers[0].LogTail(1<<20))

	q.must(0, "group reset workers --topic jobs --to-latest --yes")
	assert.Contains(t, q.must(0, "group list"), "caught up")
	assert.Empty(t, q.findings())

	q.must(0, "group reset other --share --topic jobs --to-latest")
	q.must(0, "topic delete __share_group_state --purge --yes")
	q.await("doctor", "state of share group workers cannot be read")
	q.must(0, "group delete other --yes") // creates the topic again
	awaitMetrics(t, metrics, `group_stalled{cause="state_missing",group="workers",partition="0",topic="jobs"} 1`)
}

func TestARefusedLetterBlocksNoOtherAndIsSentLater(t *testing.T) {
	q := newQueue(t)
	q.keepDeadLetters()
	random := rand.New(rand.NewPCG(1, 2))
	noise := func(n, kinds int) []byte {
		value := make([]byte, n)
		for i := range value {
			value[i] = byte(random.IntN(kinds))
		}
		return value
	}
	// Only gzip makes the second value fit, and nothing the third. All four share a batch.
	for _, value := range [][]byte{[]byte("first"), noise(4000, 4), noise(4000, 256), []byte("last")} {
		require.NoError(t, q.client.ProduceSync(lane.Patience(t), &kgo.Record{Value: value}).FirstErr())
	}
	q.finish(4, kgo.AckReject)
	q.setOnJobs("max.message.bytes=1700")

	assert.Regexp(t, "Would send 4 records.*may refuse 2 records", q.must(0, "group redrive workers --dry-run"))
	assert.Regexp(t, "Sent 2 records.*offset 2 of dlq.jobs-0.*MESSAGE_TOO_LARGE.*--skip-refused", q.must(1, "group redrive workers --yes"))
	assert.Contains(t, q.must(1, "group redrive workers --yes --letter 0:2"), "still pending")
	assert.Regexp(t, "Sent 1 record.*refused the letter 0:2.*--letter 0:2", q.must(0, "group redrive workers --yes --skip-refused"))
	assert.Contains(t, q.must(0, "group redrive workers --yes"), "Sent no record")
	assert.Contains(t, q.must(0, "group redrive workers --yes --letter 0:2 --doubtful skip -o json"), `"refused": [ { "letter_partition": 0, "letter_offset": 2`)

	q.setOnJobs("max.message.bytes=100000")
	assert.Contains(t, q.must(0, "group redrive workers --yes --letter 0:2 --letter 0:2"), "Sent 1 record")
	assert.Contains(t, q.must(0, "group redrive workers --yes"), "Sent no record", "the position has stayed")
	assert.Contains(t, q.must(1, "group redrive workers --yes --letter 0:9"), "no letter of group workers at offset 9")
	assert.Contains(t, q.must(2, "group redrive workers --yes --letter 2"), "PARTITION:OFFSET")
	var sizes []int
	for _, r := range q.finish(4, kgo.AckAccept) {
		sizes = append(sizes, len(r.Value))
	}
	assert.Equal(t, []int{5, 4000, 4, 4000}, sizes)
}

func TestSkippedAndExpiredLettersAreReported(t *testing.T) {
	q := newQueue(t)
	q.keepDeadLetters()
	q.produce(4)
	q.finish(4, kgo.AckReject)
	assert.NotContains(t, q.must(0, "group dead-letters workers"), "deleted")

	q.must(0, "topic delete-records dlq.jobs --before-offset 1 --yes")
	assert.Contains(t, q.must(0, "group dead-letters workers"), "dlq.jobs has deleted up to 1 letter that no redrive had reached")
	assert.Regexp(t, "Sent 3 records.*deleted up to 1 letter ", q.must(0, "group redrive workers --yes"))
	q.finish(3, kgo.AckReject)
	assert.Regexp(t, `Skipped 3 letters.*--letter: 0:4-6\.`, q.must(0, "group redrive workers --yes --doubtful skip"))
	assert.Equal(t, 6, strings.Count(q.must(0, "group dead-letters workers"), "sent or skipped"))
	assert.Regexp(t, `sent or skipped +0:6`, q.must(0, "group dead-letters workers"))
	assert.Contains(t, q.must(0, "group redrive workers --dry-run --doubtful send --letter 0:4-6 --letter 0:5"), "Would send 3 records")
	assert.Contains(t, q.must(1, "group redrive workers --dry-run --letter 0:0-2"), "has deleted its letters below offset 1")

	// Of the nine deleted letters, a redrive had reached seven.
	q.produce(2)
	q.finish(2, kgo.AckReject)
	assert.Contains(t, q.must(0, "group dead-letters workers -o json"), `"expired_at_most": 0`)
	q.must(0, "topic delete-records dlq.jobs --before-offset 9 --yes")
	assert.Contains(t, q.must(0, "group redrive workers --yes -o json"), `"expired_at_most": 2`)
	assert.Contains(t, q.must(0, "group dead-letters workers -o json"), `"expired_at_most": 2`)
}

func TestARedriveKeepsNewerValuesOfACompactedTopic(t *testing.T) {
	q := newQueue(t)
	q.keepDeadLetters()
	q.setOnJobs("cleanup.policy=compact")
	q.produce(3)
	q.finish(3, kgo.AckReject)
	require.NoError(t, q.client.ProduceSync(lane.Patience(t), kgo.KeyStringRecord("k0", "new"), &kgo.Record{Key: []byte("k1")}).FirstErr())
	q.finish(2, kgo.AckAccept)

	assert.Regexp(t, "would undo a newer value or a tombstone of its key: 2.*nothing was sent", q.must(1, "group redrive workers --yes"))
	assert.Regexp(t, "Sent 1 record.*Skipped 2 letters.*Topic jobs is compacted", q.must(0, "group redrive workers --yes --doubtful skip"))
	assert.Equal(t, "k2", string(q.finish(1, kgo.AckAccept)[0].Key))
}

func TestTheFirstDeadLetterNeedsNoZooKeeper(t *testing.T) {
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{"group.coordinator.rebalance.protocols": "classic,consumer,share",
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "num.partitions": "1"})
	q := queue{fixture: &fixture{t, c, c.Bootstrap()}}
	q.client = q.connect()
	q.must(0, "topic create jobs")
	q.keepDeadLetters()
	q.must(0, "group reset workers --share --topic jobs --to-earliest")
	q.produce(1)
	q.finish(1, kgo.AckAccept)
	q.produce(1)
	letters := q.connect(kgo.ConsumeTopics("dlq.jobs"))

	zk.Stop()
	defer zk.Start()
	c.FinishShared(t, "workers", "jobs", 1, kgo.AckReject)
	fetches := letters.PollFetches(lane.Patience(t))
	require.NoError(t, fetches.Err())
	assert.Equal(t, "v0", string(fetches.Records()[0].Value))
}
