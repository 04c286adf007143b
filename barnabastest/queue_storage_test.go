package barnabastest_test

import (
	"bytes"
	"cmp"
	"context"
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

	"barnabas/barnabastest"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/protocol/sharestate"
)

// drain accepts records with a stock client until it has n, and returns their values, sorted.
func (j *jobs) drain(n int) (values []string) {
	ctx, cancel := context.WithTimeout(j.t.Context(), time.Minute)
	defer cancel()
	member := j.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(50*time.Millisecond))
	for len(values) < n && ctx.Err() == nil {
		for r := range member.PollFetches(ctx).RecordsAll() {
			values = append(values, string(r.Value))
		}
		values = slices.Compact(slices.Sorted(slices.Values(values)))
	}
	return values
}

func TestAQueueReadsRemoteSegments(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.num.partitions=1",
		"remote.log.manager.task.interval.ms=50", "log.retention.check.interval.ms=50", "log.local.retention.ms=1", "log.segment.bytes=1000",
	), barnabastest.WithTopic("dlq.jobs", 1, "errors.deadletterqueue.group.enable=true"))
	j.configure(50_000, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
	values := strings.Split("0123456789abcdefghijklmnopqrstuvwxyz", "")
	j.produce(0, values...)
	// Tiering begins only now, or local retention could roll the first segment after one record.
	admin := kadm.NewClient(j.client)
	_, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}, "jobs")
	require.NoError(t, err)
	j.await(func() bool {
		starts, _ := admin.ListLocalLogStartOffsets(t.Context(), "jobs")
		return starts["jobs"][0].Offset > 20
	})
	w := j.member("a", 1)
	w.MaxRecords = 2
	require.Equal(t, "0-1×1", w.fetch())
	require.Empty(t, w.finish(acknowledge(0, 1, delivery.Accept, delivery.Reject)))
	assert.Equal(t, []string{"1 jobs 0 1 workers 1 " + sharestate.CauseRejected}, j.deadLetters(1))
	_, status := j.describe()
	assert.Zero(t, status.Losses.Expired, "remote records are not deleted")
	assert.Equal(t, values[2:], j.drain(len(values)-2))
}

func TestAQueueSkipsNothingOfADamagedLog(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithBrokers(3))
	values := []string{"a", "b-damaged", "c", "d" + strings.Repeat("x", 100_000)}
	j.produce(0, values...)
	dirs, err := kadm.NewClient(j.client).DescribeBrokerLogDirs(t.Context(), 1, nil)
	require.NoError(t, err)
	j.StopBroker(1)
	path := filepath.Join(dirs.Sorted()[0].Dir, "jobs-0", "00000000000000000000.log")
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, bytes.Replace(data, []byte("damaged"), []byte("flipped"), 1), 0o600))
	j.RestartBroker(1)
	j.MoveLeader("jobs", 0, 1)
	assert.Equal(t, values, j.drain(len(values)))
}

func TestAQueueSkipsWhatCompactionAndDeleteRecordsRemoved(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("log.cleanup.policy=compact,delete", "log.segment.bytes=100", "log.cleaner.backoff.ms=20",
		"log.cleaner.min.cleanable.ratio=0"))
	for _, key := range "abbbbbbbcd" {
		require.NoError(t, j.client.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Key: []byte{byte(key)}, Value: []byte("v")}).FirstErr())
	}
	deleted, err := kadm.NewClient(j.client).DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 1}}})
	require.NoError(t, cmp.Or(err, deleted.Error()))
	j.await(func() bool {
		reader := j.connect(kgo.ConsumeTopics("jobs"))
		defer reader.Close()
		return reader.PollFetches(t.Context()).Records()[0].Offset == 7
	})
	w := j.member("a", 1)
	w.MaxRecords = 1
	assert.Equal(t, "7-7×1", w.fetch())
	assert.Equal(t, "8-8×1", w.fetch(acknowledge(7, 7, delivery.Accept)))
	lag, status := j.describe()
	assert.EqualValues(t, 2, lag)
	assert.EqualValues(t, 1, status.Losses.Expired, "what compaction removes has a newer record")
}

func TestLossesSurviveALeaderChangeAndARestart(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithBrokers(3))
	j.MoveLeader("jobs", 0, 1)
	j.produce(0, "0", "1", "2", "3")
	deleted, err := kadm.NewClient(j.client).DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 3}}})
	require.NoError(t, cmp.Or(err, deleted.Error()))
	w := j.member("a", 1)
	require.Equal(t, "3-3×1", w.fetch())
	require.Empty(t, w.finish(acknowledge(3, 3, delivery.Reject)))
	for id := 1; id <= 3; id++ {
		j.CrashBroker(id)
		j.RestartBroker(id)
	}
	_, status := j.describe()
	assert.EqualValues(t, 3, status.Losses.Expired)
	assert.EqualValues(t, 1, status.Losses.Dropped)
	assert.Less(t, status.Losses.ExpiredAgoMs, time.Hour.Milliseconds())

	j.reset()
	_, status = j.describe()
	assert.Zero(t, status.Losses.Expired, "offsets 0 to 2 were deleted before this reset")
}

func TestAStateAboveMessageMaxBytesIsStored(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("message.max.bytes=8000"))
	records, types := make([]*kgo.Record, 500), make([]int8, 500)
	for i := range records {
		records[i] = &kgo.Record{Topic: "jobs"}
		types[i] = []int8{delivery.Release, delivery.Accept}[i%2]
	}
	require.NoError(t, j.client.ProduceSync(t.Context(), records...).FirstErr())
	w := j.member("a", 1)
	require.Equal(t, "0-499×1", w.fetch())
	require.Empty(t, w.finish(acknowledge(0, 499, types...)))
	j.CrashBroker(1)
	j.RestartBroker(1)
	assert.Contains(t, j.member("b", 1).fetch(), "0-0×2")
}

func TestTheStateTopicIsPruned(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithConfig("share.coordinator.state.topic.prune.interval.ms=50", "share.coordinator.state.topic.num.partitions=1"))
	j.produce(0, "0", "1")
	w, admin := j.member("a", 1), kadm.NewClient(j.client)
	require.Equal(t, "0-1×1", w.fetch())
	require.Empty(t, w.finish(acknowledge(1, 1, delivery.Accept)))
	j.await(func() bool {
		starts, _ := admin.ListStartOffsets(t.Context(), sharestate.Topic)
		ends, _ := admin.ListEndOffsets(t.Context(), sharestate.Topic)
		return ends[sharestate.Topic][0].Offset-starts[sharestate.Topic][0].Offset == 1
	})
	j.CrashBroker(1)
	j.RestartBroker(1)
	assert.Equal(t, "0-0×1", j.member("b", 1).fetch())
}
