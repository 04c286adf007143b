package native

import (
	"fmt"
	"io"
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
			if after, ok := strings.CutPrefix(line, "barnabas_share_"); ok {
				shown = append(shown, strings.TrimSpace(after))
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
