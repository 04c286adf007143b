package wire

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

func requireEncoding(t *testing.T, req kmsg.Request, version int16, want string) {
	t.Helper()
	req.SetVersion(version)
	require.Equal(t, strings.Join(strings.Fields(want), ""), fmt.Sprintf("%x", req.AppendTo(nil)))
}

func TestListOffsetsPutsNeighboursOfOneTopicInOneEntry(t *testing.T) {
	req := NewListOffsets(DebuggingReplicaID, EarliestTimestamp, NewTarget("a", 1, 7), NewTarget("a", 0, AnyLeaderEpoch), NewTarget("b", 2, 3))
	requireEncoding(t, req, 5, `
		fffffffe 00 00000002
		0001 61 00000002
			00000001 00000007 fffffffffffffffe
			00000000 ffffffff fffffffffffffffe
		0001 62 00000001
			00000002 00000003 fffffffffffffffe`)
}

func TestFetchOpensNoSessionAndDoesNotWait(t *testing.T) {
	req := NewFetch(ConsumerReplicaID, NewTarget("a", 1, 7), topicref.TopicID{1}, 9, 1024)
	requireEncoding(t, req, 10, `
		ffffffff 00000000 00000000 7fffffff 00 00000000 ffffffff 00000001
		0001 61 00000001
			00000001 00000007 0000000000000009 ffffffffffffffff 00000400
		00000000`)
	require.Equal(t, [16]byte{1}, req.Topics[0].TopicID)
}

func TestOnlyAResponseWithExactlyOnePartitionIsAccepted(t *testing.T) {
	require.Nil(t, OnlyOffset(&kmsg.FetchResponse{}))
	require.Nil(t, OnlyFetched(&kmsg.FetchResponse{}))
	for n := range 3 {
		offsets := &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, n)}}}
		fetched := &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: make([]kmsg.FetchResponseTopicPartition, n)}}}
		require.Equal(t, n == 1, OnlyOffset(offsets) != nil, "%d partitions", n)
		require.Equal(t, n == 1, OnlyFetched(fetched) != nil, "%d partitions", n)
	}
}
