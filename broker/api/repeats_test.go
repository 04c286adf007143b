package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTooManyDuplicateEntriesCloseTheConnection(t *testing.T) {
	requests := func(n int) []kmsg.Request {
		configs := kmsg.NewPtrDescribeConfigsRequest()
		for i := range n {
			configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strings.Repeat("0", i) + "1"})
		}
		return []kmsg.Request{
			configs,
			&kmsg.OffsetFetchRequest{Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: "g"}}, n)},
			&kmsg.DescribeGroupsRequest{Groups: slices.Repeat([]string{"g", "h"}, n)},
			&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: slices.Repeat([]string{"g"}, n)},
			&kmsg.DescribeShareGroupOffsetsRequest{Groups: slices.Repeat([]kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}, n)},
			&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
				Topics: slices.Repeat([]kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}, n),
			}}},
			&kmsg.DescribeTransactionsRequest{TransactionalIDs: slices.Repeat([]string{"x"}, n)},
			&kmsg.DescribeProducersRequest{Topics: slices.Repeat([]kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}}, n)},
		}
	}
	for _, req := range requests(maxRepeats) {
		assert.False(t, repeatsTooOften(req), "%T", req)
	}
	w := newFullWorld(t)
	w.t = t
	for _, req := range requests(maxRepeats + 1) {
		assert.ErrorIs(t, w.handle("PLAINTEXT", frame(req)).closed, errRepeats, "%T", req)
	}
}

func TestAnInvalidTopicNameIsNotRepeatedInEveryPartitionError(t *testing.T) {
	topic := kmsg.DescribeProducersRequestTopic{Topic: strings.Repeat("x", 32_000)}
	for id := range int32(100) {
		topic.Partitions = append(topic.Partitions, id)
	}
	resp := newWorld(t, 1, readCluster(t)).request(&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{topic}})
	rows := resp.(*kmsg.DescribeProducersResponse).Topics[0].Partitions
	require.Len(t, rows, 100)
	for i, p := range rows {
		assert.Equal(t, kerr.InvalidTopicException.Code, p.ErrorCode)
		assert.Equal(t, i < maxRepeats, p.ErrorMessage != nil, "row %d", i)
	}
}
