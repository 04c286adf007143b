package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAReplacedLeaderRefusesClientsWithoutItsLocks(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	p := w.m.Partition("a", 0)
	p.io.Lock() // simulates a role change that waits behind a hung write
	led := w.m.Leaderships()
	require.Len(t, led, 1)
	require.True(t, led[0].MarkReplaced())
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.NotLeaderForPartition)
	require.Empty(t, w.m.Leaderships())
	p.io.Unlock()

	led[0].Unmark()
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
}

func TestMarkReplacedAppliesToOneLeaderEpoch(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	old := w.m.Leaderships()[0]
	require.True(t, old.MarkReplaced())
	w.lead([]int32{1}, []int32{1})
	require.False(t, old.MarkReplaced())
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)

	w.follow([]int32{1, 2})
	require.Empty(t, w.m.Leaderships())
}
