package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWhichRequestsWaitForTheMemoryOfResponses(t *testing.T) {
	var sizes responseSizes
	waits := func(key kmsg.Key, frameBytes int) bool {
		return sizes.expectedMemory(key.Int16(), frameBytes) >= leastReserved
	}
	require.True(t, waits(kmsg.OffsetCommit, 1<<20))
	require.False(t, waits(kmsg.OffsetCommit, 10<<10))
	require.False(t, waits(-1, 1<<20))
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.UpdateMetadata} {
		sizes.record(key.Int16(), 10<<20)
		require.False(t, waits(key, 10<<20), key.Name())
	}

	require.False(t, waits(kmsg.ListGroups, 20))
	sizes.record(kmsg.ListGroups.Int16(), 1<<20)
	require.True(t, waits(kmsg.ListGroups, 20))
	sizes.record(kmsg.ListGroups.Int16(), 1000)
	require.False(t, waits(kmsg.ListGroups, 20))
}
