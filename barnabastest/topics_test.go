package barnabastest_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	bt "barnabas/barnabastest"
	"barnabas/integration/lane"
)

func TestADeletedTopicCanBeCreatedAgainAtOnce(t *testing.T) {
	t.Parallel()
	c := bt.Start(t, bt.WithBrokers(3))
	for range 5 {
		c.CreateTopic("orders", 1)
		client := connect(t, c)
		admin := kadm.NewClient(client)
		committed, err := admin.FetchOffsets(lane.Patience(t), "billing")
		require.NoError(t, err)
		assert.Empty(t, committed)

		require.NoError(t, produce(t, client, "orders"))
		assert.EqualValues(t, 1, endOffset(t, c, "orders"))
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		require.NoError(t, admin.CommitAllOffsets(lane.Patience(t), "billing", offsets))
		client.Close()
		c.DeleteTopic("orders")
	}
	topics, err := kadm.NewClient(connect(t, c)).ListTopics(lane.Patience(t))
	require.NoError(t, err)
	assert.Empty(t, topics.Names())
}

func TestADeletionThatCannotFinishNamesItsCause(t *testing.T) {
	t.Parallel()
	missing := record(func(t bt.TB) { bt.Start(t).DeleteTopic("orders") })
	assert.Equal(t, `barnabastest: cannot delete topic "orders": it does not exist`, missing.failure)

	disabled := record(func(t bt.TB) {
		bt.Start(t, bt.WithTopic("orders", 1), bt.WithConfig("delete.topic.enable=false")).DeleteTopic("orders")
	})
	assert.Contains(t, disabled.failure, "TOPIC_DELETION_DISABLED")

	down := record(func(t bt.TB) {
		c := bt.Start(t, bt.WithBrokers(2), bt.WithTopic("orders", 1))
		c.CrashBroker(2)
		c.DeleteTopic("orders")
	})
	assert.Equal(t, `barnabastest: cannot delete topic "orders": broker 2 is not running, and has a replica of partition 0`, down.failure)
}

// brokerConfig returns a config of broker 1. A test of how soon something happens reads the interval,
// since a deadline would depend on the machine.
func brokerConfig(t *testing.T, admin *kadm.Client, key string) string {
	described, err := admin.DescribeBrokerConfigs(lane.Patience(t), 1)
	require.NoError(t, err)
	for _, config := range described[0].Configs {
		if config.Key == key {
			return config.MaybeValue()
		}
	}
	return ""
}

func TestRetentionIsPromptAndCountsFromTheArrival(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		broker  []string
		expires bool
	}{
		"by default":   {},
		"Kafka's rule": {broker: []string{"barnabas.retention.from.arrival.enable=false"}, expires: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := bt.Start(t, bt.WithBrokers(3), bt.WithConfig(c.broker...), bt.WithTopic("fixtures", 1), bt.WithTopic("orders", 1, "retention.ms=1000"))
			client := connect(t, cluster)
			admin := kadm.NewClient(client)
			require.Equal(t, "100", brokerConfig(t, admin, "log.retention.check.interval.ms"))
			for _, topic := range []string{"fixtures", "orders"} {
				old := &kgo.Record{Topic: topic, Timestamp: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}
				require.NoError(t, client.ProduceSync(lane.Patience(t), old).FirstErr())
			}
			awaitReplicas := func(topic string, emptied bool) {
				require.EventuallyWithT(t, func(try *assert.CollectT) {
					all, err := admin.DescribeAllLogDirs(lane.Patience(t), kadm.TopicsSet{topic: {0: {}}})
					require.NoError(try, err)
					require.Len(try, all, 3)
					for _, dirs := range all {
						assert.Equal(try, emptied, dirs.Size() == 0)
					}
				}, time.Minute, 10*time.Millisecond)
			}
			awaitReplicas("orders", true)
			awaitReplicas("fixtures", c.expires)
		})
	}
}

// This is the recipe of docs/testing.md.
func TestCompactionIsPrompt(t *testing.T) {
	t.Parallel()
	c := bt.Start(t, bt.WithTopic("prices", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1"))
	client := connect(t, c)
	require.Equal(t, "100", brokerConfig(t, kadm.NewClient(client), "log.cleaner.backoff.ms"))
	produce := func(key, value string) {
		record := &kgo.Record{Topic: "prices", Key: []byte(key), Value: []byte(value)}
		require.NoError(t, client.ProduceSync(lane.Patience(t), record).FirstErr())
	}
	produce("tea", "old")
	produce("tea", "new")
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		consumer := connect(t, c, kgo.ConsumeTopics("prices"))
		defer consumer.Close()
		records := consumer.PollRecords(lane.Patience(t), 1).Records()
		require.Len(collect, records, 1)
		assert.Equal(collect, "new", string(records[0].Value))
	}, time.Minute, 20*time.Millisecond)
}

func TestADeletedOffsetStaysDeletedOnACoordinatorThatMissedItsTombstone(t *testing.T) {
	t.Parallel()
	const offsetsTopic, away = "__consumer_offsets", 3
	c := bt.Start(t, bt.WithBrokers(3), bt.WithTopic("kept", 1), bt.WithTopic("deleted", 1), bt.WithConfig(
		"offsets.topic.num.partitions=1", "offsets.topic.segment.bytes=500", "log.cleaner.min.cleanable.ratio=0.01",
		"log.cleaner.delete.retention.ms=1", "barnabas.tombstone.hold.ms=0"))
	commit := func(try require.TestingT, admin *kadm.Client, group, topic string) {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, 7, -1)
		require.NoError(try, admin.CommitAllOffsets(lane.Patience(t), group, offsets))
	}
	c.MoveCoordinator("billing", away)
	admin := kadm.NewClient(connect(t, c))
	commit(t, admin, "billing", "kept")
	commit(t, admin, "billing", "deleted")

	c.StopBroker(away)
	// A leader that has seen a follower's log grow keeps tombstones for replica.lag.time.max.ms.
	c.MoveCoordinator("billing", c.Coordinator("billing")%2+1)
	admin = kadm.NewClient(connect(t, c))
	deleted, err := admin.DeleteOffsets(lane.Patience(t), "billing", kadm.TopicsSet{"deleted": {0: {}}})
	require.NoError(t, err)
	require.NoError(t, deleted["deleted"][0])
	require.EventuallyWithT(t, func(try *assert.CollectT) {
		commit(try, admin, "filler", "kept")
		ends, err := admin.ListEndOffsets(lane.Patience(t), offsetsTopic)
		require.NoError(try, err)
		require.NoError(try, ends.Error())
		consumer := connect(t, c, kgo.ConsumeTopics(offsetsTopic))
		defer consumer.Close()
		for next := int64(0); next < ends[offsetsTopic][0].Offset; {
			fetches := consumer.PollFetches(lane.Patience(t))
			require.NoError(try, fetches.Err())
			for _, r := range fetches.Records() {
				require.False(try, bytes.Contains(r.Key, []byte("deleted")), "offset %d is not yet removed", r.Offset)
				next = r.Offset + 1
			}
		}
	}, time.Minute, 10*time.Millisecond)

	c.RestartBroker(away)
	c.MoveCoordinator("billing", away)
	committed, err := kadm.NewClient(connect(t, c)).FetchOffsets(lane.Patience(t), "billing")
	require.NoError(t, err)
	assert.EqualValues(t, 7, committed["kept"][0].At)
	assert.NotContains(t, committed, "deleted")
}
