package barnabastest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/barnabastest"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/protocol/sharestate"
)

func TestAStockClientRetriesAndSendsPoisonToTheDeadLetterTopic(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("errors.deadletterqueue.auto.create.topics.enable=true"))
	j.configure(50_000, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
	j.produce(0, "good", "poison", "flaky", "invalid")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	member := j.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(50*time.Millisecond))
	deliveries := map[string]int{}
	for deliveries["poison"] < 5 {
		fetches := member.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			v := string(r.Value)
			if deliveries[v]++; v == "poison" || v == "flaky" && r.DeliveryCount() == 1 {
				r.Ack(kgo.AckRelease)
			} else if v == "invalid" {
				r.Ack(kgo.AckReject)
			}
		}
	}
	require.NoError(t, member.FlushAcks(ctx))
	assert.Equal(t, map[string]int{"good": 1, "poison": 5, "flaky": 2, "invalid": 1}, deliveries)
	j.await(func() bool { lag, status := j.describe(); return lag == 0 && status.Dead == 2 })
	assert.Equal(t, []string{"invalid jobs 0 3 workers 1 " + sharestate.CauseRejected, "poison jobs 0 1 workers 5 " + sharestate.CauseLimit}, j.deadLetters(2))
}

// deadLetters returns the value and header values of each, sorted.
func (j *jobs) deadLetters(n int) (letters []string) {
	ctx, cancel := context.WithTimeout(j.t.Context(), time.Minute)
	defer cancel()
	for reader := j.connect(kgo.ConsumeTopics("dlq.jobs")); len(letters) < n && ctx.Err() == nil; {
		for r := range reader.PollFetches(ctx).RecordsAll() {
			text := string(r.Value)
			for _, h := range r.Headers {
				text += " " + string(h.Value)
			}
			letters = append(letters, text)
		}
	}
	slices.Sort(letters)
	return letters
}

func TestADeadLetterTopicThatRefusesBlocksNothing(t *testing.T) {
	j := startJobs(t, 1)
	j.configure(50_000, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
	j.produce(0, "before the topic exists", strings.Repeat("x", 2000), "small")
	w := j.member("a", 1)
	require.Equal(t, "0-2×1", w.fetch())
	require.Empty(t, w.finish(acknowledge(0, 0, delivery.Reject)))
	j.await(func() bool { lag, status := j.describe(); return lag == 2 && status.Unsent == 1 })
	j.CreateTopic("dlq.jobs", 1, "errors.deadletterqueue.group.enable=true", "max.message.bytes=1000")
	require.Empty(t, w.finish(acknowledge(1, 2, delivery.Reject)))
	assert.Equal(t, []string{" jobs 0 1 workers 1 " + sharestate.CauseRejected, "small jobs 0 2 workers 1 " + sharestate.CauseRejected}, j.deadLetters(2))
}

// KAFKA-19485, KAFKA-20330 and KAFKA-20736.
func TestShareSessionsAfterALeaderChangeAndARestart(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithBrokers(3))
	j.MoveLeader("jobs", 0, 1)
	j.produce(0, "0", "1", "2", "3")
	old := j.member("a", 1)
	require.Equal(t, "0-3×1", old.fetch())
	j.StopBroker(3)
	require.Empty(t, old.finish(acknowledge(0, 2, delivery.Accept, delivery.Release, delivery.Accept)), "locks outlast a follower's stop")
	j.RestartBroker(3)

	j.MoveLeader("jobs", 0, 2)
	assert.Equal(t, "NOT_LEADER_FOR_PARTITION", old.fetch(acknowledge(3, 3, delivery.Accept)))
	next := j.member("a", 2)
	assert.Equal(t, "INVALID_REQUEST", next.fetch(acknowledge(3, 3, delivery.Accept)))
	assert.Equal(t, "SHARE_SESSION_NOT_FOUND", next.fetch())
	next.ShareSessionEpoch = 0
	require.Equal(t, "1-1×2 3-3×1", next.fetch())
	require.Empty(t, next.finish(acknowledge(1, 1, delivery.Accept)))

	for id := 1; id <= 3; id++ {
		j.CrashBroker(id)
		j.RestartBroker(id)
	}
	j.MoveLeader("jobs", 0, 2)
	assert.Equal(t, "SHARE_SESSION_NOT_FOUND", next.fetch(acknowledge(3, 3, delivery.Accept)))
	next.ShareSessionEpoch = 0
	assert.Equal(t, "3-3×1", next.fetch())
}

// KAFKA-19823, and a strict limit that must not wait for an empty partition.
func TestFewerBytesThanPartitionsStillDeliverFromEach(t *testing.T) {
	j := startJobs(t, 4)
	w := j.member("a", 1)
	w.MaxBytes, w.ShareAcquireMode, w.MaxWaitMillis = 1, 1, 1<<30
	for p := range int32(3) {
		j.produce(p, "v")
	}
	for range 3 {
		assert.Equal(t, "0-0×1", w.fetch())
	}
}

func TestAWaitingMemberGetsTheLocksThatAnotherFrees(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("group.share.partition.max.record.locks=100"))
	j.produce(0, make([]string, 300)...)
	a, b := j.member("a", 1), j.member("b", 1)
	require.Equal(t, "0-99×1", a.fetch())
	require.Empty(t, a.finish(acknowledge(50, 99, delivery.Accept)))
	a.MaxWaitMillis = 1 << 30
	require.Empty(t, a.fetch(), "a member does not wait for its own locks")
	got := make(chan string)
	go func() { got <- b.fetch() }()
	j.await(func() bool {
		_, status := j.describe()
		return status.WindowFull && status.Holder == "a" && status.Fetches == 1
	})
	a.MaxWaitMillis = 0
	assert.Empty(t, a.fetch(acknowledge(0, 49, delivery.Accept)))
	assert.Equal(t, "100-199×1", <-got)
}

func TestRecordsReturnAfterADisconnectAnExpiryAndAReset(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("group.share.min.record.lock.duration.ms=1000"))
	j.produce(0, "v")
	a, b := j.member("a", 1), j.member("b", 1)
	require.Equal(t, "0-0×1", a.fetch())
	j.configure(1000)
	a.client.Close()
	require.Equal(t, "0-0×2", b.fetch())
	require.Equal(t, "0-0×3", b.fetch())
	late := j.member("late", 1)
	require.Empty(t, late.finish())
	j.await(func() bool {
		require.Equal(t, "INVALID_RECORD_STATE", late.finish(acknowledge(0, 0, delivery.Accept)))
		_, status := j.describe()
		return status.LateMs > 0
	})
	j.reset() // while the session of b keeps the old state in the leader's memory
	c := j.member("c", 1)
	j.await(func() bool { return c.fetch() == "0-0×1" })
}

func TestShareFetchesHaveLimitsAndQuotas(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("group.share.max.share.sessions=1"))
	_, err := kadm.NewClient(j.client).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}},
	}})
	require.NoError(t, err)
	first := j.member("a", 1)
	j.await(func() bool {
		j.produce(0, strings.Repeat("x", 15_000))
		resp := first.send()
		require.Greater(t, len(resp.Topics[0].Partitions[0].Records), 15_000)
		return resp.ThrottleMillis > 0
	})
	second := j.member("b", 1)
	second.MaxWaitMillis = 1
	assert.Contains(t, *second.send().ErrorMessage, "group.share.max.share.sessions=1")
}

func TestAShareFetchWaitsForMinBytes(t *testing.T) {
	j := startJobs(t, 1)
	j.produce(0, "small")
	w, got := j.member("a", 1), make(chan string)
	w.MinBytes, w.MaxWaitMillis = 1000, 1<<30
	go func() { got <- w.fetch() }()
	j.await(func() bool { _, status := j.describe(); return status.Loaded && status.Fetches == 1 })
	j.produce(0, strings.Repeat("x", 100_000))
	assert.Equal(t, "0-1×1", <-got)
}
