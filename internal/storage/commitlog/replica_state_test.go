package commitlog

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
)

func TestNoFlippedBitChangesADoubtInTheReplicaState(t *testing.T) {
	want := ReplicaState{Generation: 12, Doubts: map[topicref.TopicPartition]int8{{Topic: "orders", Partition: 4}: 3}}
	data := want.encode()
	require.Equal(t, "0\n3\n12 0\norders 4 3\n# 2054171790 0\n", string(data))
	for _, file := range []string{string(data), "0\n2\n12 0\norders 4 3\n"} {
		got, err := parseReplicaState([]byte(file))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for bit := range 8 * len(data) {
		flipped := bytes.Clone(data)
		flipped[bit/8] ^= 1 << (bit % 8)
		if got, err := parseReplicaState(flipped); err == nil {
			got.Flushed = nil // the checksum's entry may now name a topic that does not exist
			require.Equal(t, want, got, "%q", flipped)
		}
	}
}
