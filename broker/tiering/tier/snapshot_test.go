package tier

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The comparison includes unexported fields, so new state that the snapshot omits fails it.
func TestASnapshotHasAllStateThatRecordsGive(t *testing.T) {
	random, s, p := rand.New(rand.NewPCG(1, 2)), &Segments{}, Partition{"orders", ID{7}, 3}
	for range 20 * recentDeletions {
		n := random.IntN(4 * recentDeletions)
		seg := segment(n, int64(n/2*10), int64(n/2*10+10), Epochs{{0, 0}, {3, 995}})
		seg.Custom, seg.Time, seg.Broker = []byte{1}, random.Int64(), 4
		s.record(seg, []State{CopyStarted, CopyFinished, DeleteStarted, DeleteFinished}[:[]int{1, 2, 2, 2, 2, 2, 3, 4}[random.IntN(8)]]...)
	}
	s.Apply(Record{Kind: DeletePartition, Segment: Segment{Time: 9}})
	want := Snapshot{ID{1}, 2, 3, 4, map[Partition]*Segments{p: s}}
	b := want.Encode()
	got, err := DecodeSnapshot(b)
	require.NoError(t, err)
	require.Equal(t, want, got)

	for _, at := range []int{0, 1, len(b) / 2, len(b) - 1} {
		damaged := slices.Clone(b)
		damaged[at] ^= 1
		_, err = DecodeSnapshot(damaged)
		require.Error(t, err, at)
		_, err = DecodeSnapshot(b[:at])
		require.Error(t, err, at)
	}
}
