package group

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/native/internal/command"
)

func (q queue) keepDeadLetters() {
	q.CreateTopic("dlq.jobs", 1, acceptsLetters)
	configureWorkers(q.Cluster, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
}

// setOnJobs returns when the broker has applied a config of the topic.
func (q queue) setOnJobs(config string) {
	q.Must(0, "config set topic jobs --yes "+config)
	q.AwaitLog("set to " + config)
}

func TestDeadLettersAreShownAndSentBackOnce(t *testing.T) {
	q := newQueue(t)
	q.CreateTopic("dlq.jobs", 1, acceptsLetters)
	configureWorkers(q.Cluster, "errors.deadletterqueue.topic.name=dlq.jobs")
	q.Must(0, "group reset audit --topic jobs --to-earliest")
	q.produce(1200)
	q.finish(1200, kgo.AckReject)
	assert.Regexp(t, "jobs-0 1199 1 Offset rejected by client. k1199 v1199 pending .* may have older", q.Must(0, "group dead-letters workers").Text())
	q.Must(command.WrongUsage, "group redrive workers")
	assert.Regexp(t, "Would send 1200 records.*other groups: audit", q.Must(0, "group redrive workers --dry-run").Text())
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent 1200 records")
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent no record")
	assert.NotContains(t, q.Must(0, "group list").Text(), "redrive")
	marked := kgo.RecordHeader{Key: "barnabas.redrive.group", Value: []byte("workers")}
	for _, r := range q.finish(1200, kgo.AckReject) {
		require.Equal(t, fmt.Sprintf("k%d v%[1]d", r.Offset-1200), string(r.Key)+" "+string(r.Value))
		require.Equal(t, []kgo.RecordHeader{{Key: "trace", Value: []byte("t")}, marked}, r.Headers)
	}
	assert.Contains(t, q.Must(command.Failed, "group redrive workers --yes").Text(), "died again after a redrive: 1200")
	assert.Contains(t, q.Must(0, "group redrive workers --yes --doubtful skip").Text(), "Skipped 1200 letters")
	q.Must(0, "group reset workers.barnabas-redrive --all-topics --shift-by -1")
	assert.Contains(t, q.Must(0, "group redrive workers --yes --doubtful send").Text(), "Sent 1 record")
	q.finish(1, kgo.AckReject)

	// Of four more letters, one has no copy, one has, one is of another group, and one is forged.
	configureWorkers(q.Cluster, "errors.deadletterqueue.copy.record.enable=true")
	q.produce(1)
	q.finish(1, kgo.AckReject)
	q.Must(0, "topic delete-records jobs --before-offset 2402 --yes")
	for group, topic := range map[string]string{"others": "jobs", "workers": "dlq.jobs"} {
		require.NoError(t, q.client.ProduceSync(t.Context(), &kgo.Record{Topic: "dlq.jobs", Value: []byte("x"), Headers: []kgo.RecordHeader{
			{Key: "__dlq.errors.group", Value: []byte(group)}, {Key: "__dlq.errors.topic", Value: []byte(topic)}, {Key: "__dlq.errors.partition", Value: []byte("0")},
		}}).FirstErr())
	}
	q.setOnJobs("max.message.bytes=10")
	assert.Regexp(t, "Sent no record.*has no copy: 1.*MESSAGE_TOO_LARGE", q.Must(command.Failed, "group redrive workers --yes --doubtful send").Text())
	q.Must(0, "config unset topic jobs max.message.bytes")
	q.Await("Sent 1 record.*original is deleted: 1. Skipped 1 letter.*does not consume", "group redrive workers --yes --doubtful send")
	r := q.finish(1, kgo.AckAccept)[0]
	assert.Equal(t, []any{"v0", []kgo.RecordHeader{marked}}, []any{string(r.Value), r.Headers})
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
		require.NoError(t, q.client.ProduceSync(q.Context(), &kgo.Record{Value: value}).FirstErr())
	}
	q.finish(4, kgo.AckReject)
	q.setOnJobs("max.message.bytes=1700")

	assert.Regexp(t, "Would send 4 records.*may refuse 2 records", q.Must(0, "group redrive workers --dry-run").Text())
	assert.Regexp(t, "Sent 2 records.*offset 2 of dlq.jobs-0.*MESSAGE_TOO_LARGE.*--skip-refused", q.Must(command.Failed, "group redrive workers --yes").Text())
	assert.Contains(t, q.Must(command.Failed, "group redrive workers --yes --letter 0:2").Text(), "still pending")
	assert.Regexp(t, "Sent 1 record.*refused the letter 0:2.*--letter 0:2", q.Must(0, "group redrive workers --yes --skip-refused").Text())
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent no record")
	assert.Contains(t, q.Must(0, "group redrive workers --yes --letter 0:2 --doubtful skip -o json").Text(), `"refused": [ { "letter_partition": 0, "letter_offset": 2`)

	q.setOnJobs("max.message.bytes=100000")
	assert.Contains(t, q.Must(0, "group redrive workers --yes --letter 0:2 --letter 0:2").Text(), "Sent 1 record")
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent no record", "the position has stayed")
	assert.Contains(t, q.Must(command.Failed, "group redrive workers --yes --letter 0:9").Text(), "no letter of group workers at offset 9")
	assert.Contains(t, q.Must(command.WrongUsage, "group redrive workers --yes --letter 2").Text(), "PARTITION:OFFSET")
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
	assert.NotContains(t, q.Must(0, "group dead-letters workers").Text(), "deleted")

	q.Must(0, "topic delete-records dlq.jobs --before-offset 1 --yes")
	assert.Contains(t, q.Must(0, "group dead-letters workers").Text(), "dlq.jobs has deleted up to 1 letter that no redrive had reached")
	assert.Regexp(t, "Sent 3 records.*deleted up to 1 letter ", q.Must(0, "group redrive workers --yes").Text())
	q.finish(3, kgo.AckReject)
	assert.Regexp(t, `Skipped 3 letters.*--letter: 0:4-6\.`, q.Must(0, "group redrive workers --yes --doubtful skip").Text())
	assert.Equal(t, 6, strings.Count(q.Must(0, "group dead-letters workers").Text(), "sent or skipped"))
	assert.Regexp(t, `sent or skipped +0:6`, q.Must(0, "group dead-letters workers").Text())
	assert.Contains(t, q.Must(0, "group redrive workers --dry-run --doubtful send --letter 0:4-6 --letter 0:5").Text(), "Would send 3 records")
	assert.Contains(t, q.Must(command.Failed, "group redrive workers --dry-run --letter 0:0-2").Text(), "has deleted its letters below offset 1")

	// Of the nine deleted letters, a redrive had reached seven.
	q.produce(2)
	q.finish(2, kgo.AckReject)
	assert.Contains(t, q.Must(0, "group dead-letters workers -o json").Text(), `"expired_at_most": 0`)
	q.Must(0, "topic delete-records dlq.jobs --before-offset 9 --yes")
	assert.Contains(t, q.Must(0, "group redrive workers --yes -o json").Text(), `"expired_at_most": 2`)
	assert.Contains(t, q.Must(0, "group dead-letters workers -o json").Text(), `"expired_at_most": 2`)
}

func TestARedriveKeepsNewerValuesOfACompactedTopic(t *testing.T) {
	q := newQueue(t)
	q.keepDeadLetters()
	q.setOnJobs("cleanup.policy=compact")
	q.produce(3)
	q.finish(3, kgo.AckReject)
	require.NoError(t, q.client.ProduceSync(q.Context(), kgo.KeyStringRecord("k0", "new"), &kgo.Record{Key: []byte("k1")}).FirstErr())
	q.finish(2, kgo.AckAccept)

	assert.Regexp(t, "would undo a newer value or a tombstone of its key: 2.*nothing was sent", q.Must(command.Failed, "group redrive workers --yes").Text())
	assert.Regexp(t, "Sent 1 record.*Skipped 2 letters.*Topic jobs is compacted", q.Must(0, "group redrive workers --yes --doubtful skip").Text())
	assert.Equal(t, "k2", string(q.finish(1, kgo.AckAccept)[0].Key))
}

func TestLettersAreReadOnlyFromTheNamedTopicAndUpToTheMaximum(t *testing.T) {
	q := newQueue(t)
	q.keepDeadLetters()
	q.produce(3)
	q.finish(3, kgo.AckReject)
	q.Must(command.WrongUsage, "group dead-letters workers --max 0")
	assert.Equal(t, 2, strings.Count(q.Must(0, "group dead-letters workers --max 2").Stdout, "jobs-0"))

	q.CreateTopic("dlq.other", 1)
	assert.NotContains(t, q.Must(0, "group dead-letters workers --dead-letter-topic dlq.other").Stdout, "jobs-0")
	assert.Contains(t, q.Must(0, "group redrive workers --yes --dead-letter-topic dlq.other").Stdout, "Sent no record")
	assert.Len(t, q.Values("jobs", 0), 3)
}

func TestRecordsThatRanOutOfDeliveriesAreSentAgainWithoutADeadLetterTopic(t *testing.T) {
	q := newQueue(t)
	configureWorkers(q.Cluster, "share.delivery.count.limit=2")
	q.produce(2)
	q.finish(2, kgo.AckReject)
	q.produce(3)
	q.finish(6, kgo.AckRelease)
	q.Await("Would send 3 records without a dead letter to jobs", "group redrive workers --dry-run")
	q.Must(0, "group reset workers --topic jobs --to-latest --yes")
	q.Must(0, "topic delete-records jobs --before-offset 3 --yes")
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent 2 records")
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent no record")
	var values []string
	for _, r := range q.finish(2, kgo.AckAccept) {
		values = append(values, string(r.Value))
	}
	assert.Equal(t, []string{"v1", "v2"}, values)
}

func TestRecordsThatARedriveHasSentAgainAreNotLost(t *testing.T) {
	q := newQueue(t)
	configureWorkers(q.Cluster, "share.delivery.count.limit=2")
	q.produce(3)
	q.finish(6, kgo.AckRelease)
	q.Await("lost records: 3 died", "group describe workers")
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent 3 records")
	q.finish(3, kgo.AckAccept)
	assert.NotRegexp(t, "lost.records|redrive", q.Must(0, "group describe workers").Text())
	assert.Contains(t, q.Must(0, "group describe workers -o json").Text(), `"dead": 3, "dead_without_letter": 3`)
	assert.Empty(t, q.findings("--stall-time", "1s"))

	q.produce(2)
	q.finish(4, kgo.AckRelease)
	q.Await("lost records: 2 died", "group describe workers")
	q.Must(0, "topic delete-records jobs --before-offset 7 --yes")
	assert.Contains(t, q.Must(0, "group redrive workers --yes").Text(), "Sent 1 record")
	q.finish(1, kgo.AckAccept)
	assert.Contains(t, q.Must(0, "group describe workers").Text(), "lost records: 1 died")
	assert.Equal(t, []string{"dead_without_letter"}, q.findings("--stall-time", "1s"))
}
