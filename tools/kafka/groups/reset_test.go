package groups

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/plan"
)

func TestLinesWithoutAGroupAreForExactlyOne(t *testing.T) {
	read := func(groups, text string) (map[plan.Partition]int64, error) {
		g := groupTool{set: tooltest.Parsed(t, consumerGroupsOptions, append(strings.Fields(groups), "--from-file", tooltest.TempFile(t, text))...)}
		given, err := resetFile(g.set, g.onlyGroup())
		return given["a"].Offsets, err
	}
	for _, groups := range []string{"--all-groups", "--group a --group b"} {
		_, err := read(groups, "t,0,7")
		assert.ErrorContains(t, err, "names no group", groups)
	}
	for groups, text := range map[string]string{"--group a": "t,0,7", "--all-groups": "a,t,0,7"} {
		got, err := read(groups, text)
		require.NoError(t, err, groups)
		assert.Equal(t, map[plan.Partition]int64{{Topic: "t"}: 7}, got, groups)
	}
}

func TestAFailedLookupByTimeIsNotTheEnd(t *testing.T) {
	const failing, tooLate = 1000, 2000
	responses := map[int64]kmsg.ListOffsetsResponseTopicPartition{failing: {ErrorCode: kerr.UnknownServerError.Code}, tooLate: {Offset: -1}, cluster.Latest: {Offset: 9}}
	client, err := connect.NewClient(map[string]string{"bootstrap.servers": tooltest.FakeBroker(t, func(req kmsg.Request) kmsg.Response {
		at := req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{responses[at]}}}}
	})})
	require.NoError(t, err)
	defer client.Close()
	c, partitions := cluster.New(client), []plan.Partition{{Topic: "t"}}
	_, _, err = c.NewOffsets(t.Context(), cluster.Reset{Mode: cluster.ToTime, Number: failing}, partitions, nil)
	assert.ErrorIs(t, err, kerr.UnknownServerError)
	to, _, err := c.NewOffsets(t.Context(), cluster.Reset{Mode: cluster.ToTime, Number: tooLate}, partitions, nil)
	require.NoError(t, err)
	assert.Equal(t, map[plan.Partition]int64{{Topic: "t"}: 9}, to)
}

func TestAPartitionWithoutALeaderGetsKafkasMessage(t *testing.T) {
	offline := func() []kmsg.MetadataResponseTopic {
		return []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{
			{ErrorCode: kerr.LeaderNotAvailable.Code, Leader: -1, Replicas: []int32{4}}}}}
	}
	client, err := connect.NewClient(map[string]string{"bootstrap.servers": tooltest.ScriptedBroker(t, offline, func(kmsg.Request) kmsg.Response { return nil })})
	require.NoError(t, err)
	defer client.Close()
	for mode, what := range map[cluster.ResetMode]string{cluster.ToEarliest: "starting offset", cluster.ToTime: "offset by timestamp"} {
		_, _, err = cluster.New(client).NewOffsets(t.Context(), cluster.Reset{Mode: mode}, []plan.Partition{{Topic: "t"}}, nil)
		assert.Equal(t, &cli.ArgumentError{Reason: "Error getting " + what + " of topic partition: t-0"}, badReset(err))
	}
}
