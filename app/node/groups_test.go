package node_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/lane"
	"barnabas/internal/protocol/mirrorstate"
)

// consumeAndStop leaves a group of consumers that has an offset in partition 0 of a topic with records.
func (s *site) consumeAndStop(group, topic string) {
	consumer := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic))
	fetches := consumer.PollFetches(lane.Patience(s.t))
	require.NoError(s.t, fetches.Err())
	require.NoError(s.t, consumer.CommitRecords(lane.Patience(s.t), fetches.Records()...))
	consumer.LeaveGroup()
}

func TestAGroupGetsTheStartOfAnAddedPartitionUnlessTheTopicIsMirrored(t *testing.T) {
	t.Parallel()
	ctx := lane.Patience(t)
	const noDelay = "group.initial.rebalance.delay.ms=0"
	source, standby := newSite(t, 1, "", noDelay), newSite(t, 1, "", noDelay)
	_, err := source.admin.CreateTopic(ctx, 1, 1, nil, "orders")
	require.NoError(t, err)
	source.mustWrite("orders", 0, "a")
	standby.repeat(mirrorstate.Command{Verb: mirrorstate.Create, Name: "dr", Definition: &mirrorstate.Definition{
		Name: "dr", Topics: mirrorstate.Selection{Include: []string{".*"}}, Source: mirrorstate.Source{BootstrapServers: []string{source.addr}},
	}}, succeeded)
	standby.awaitCopies(1)
	source.consumeAndStop("billing", "orders")
	standby.consumeAndStop("local", "orders")

	grown, err := source.admin.UpdatePartitions(ctx, 2, "orders")
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	standby.awaitCopies(1, 0)
	offsets, err := source.admin.FetchOffsets(ctx, "billing")
	require.NoError(t, err)
	added, found := offsets.Lookup("orders", 1)
	require.True(t, found)
	assert.Zero(t, added.At)
	offsets, err = standby.admin.FetchOffsets(ctx, "local")
	require.NoError(t, err)
	assert.Len(t, offsets["orders"], 1)
}

func TestOffsetsOutlastAWeekOnlyIfTheirTopicDoes(t *testing.T) {
	t.Parallel()
	ctx, day := lane.Patience(t), 24*time.Hour
	s := newSite(t, 1, "", "offsets.retention.check.interval.ms=50", "log.retention.hours=168")
	month := new(strconv.FormatInt((30 * day).Milliseconds(), 10))
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Generation = "stopped", -1
	for topic, configs := range map[string]map[string]*string{
		"week": nil, "month": {"retention.ms": month}, "compacted": {"retention.ms": month, "cleanup.policy": new("compact")},
	} {
		_, err := s.admin.CreateTopic(ctx, 1, 1, configs, topic)
		require.NoError(t, err)
		s.commit("stopped", topic, 0)
		commit.Topics = append(commit.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5, Timestamp: time.Now().Add(-8 * day).UnixMilli()}}})
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 1) // the only version with a commit time
	_, err := commit.RequestWith(ctx, s.client(kgo.MaxVersions(versions)))
	require.NoError(t, err)

	var offsets kadm.OffsetResponses
	s.eventually(func() bool {
		offsets, err = s.admin.FetchOffsets(ctx, "stopped")
		return err == nil && len(offsets) < 3
	})
	require.Len(t, offsets, 1)
	assert.EqualValues(t, 5, offsets["month"][0].At)
}

func TestTheCoordinatorsTopicsShowTheirOwnDefaultForTombstones(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "")
	_, err := s.admin.CreateTopic(lane.Patience(t), 1, 1, nil, "orders")
	require.NoError(t, err)
	s.commit("billing", "orders", 0)
	described, err := s.admin.DescribeTopicConfigs(lane.Patience(t), "orders", "__consumer_offsets")
	require.NoError(t, err)
	got := map[string][]string{}
	for _, topic := range described {
		for _, c := range topic.Configs {
			if c.Key == "delete.retention.ms" {
				got[topic.Name] = []string{c.MaybeValue(), *c.Synonyms[0].Value}
			}
		}
	}
	assert.Equal(t, map[string][]string{"orders": {"604800000", "604800000"}, "__consumer_offsets": {"86400000", "86400000"}}, got)
}
