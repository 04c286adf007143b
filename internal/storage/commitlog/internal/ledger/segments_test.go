package ledger

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
)

var example = Segments{{0, 8, 10, 500}, {10, 10, 20, 0}, {20, 30, 30, 700}, {30, 35, 40, 300}}

func TestADamagedFileGivesOnlyTrueEntries(t *testing.T) {
	state := &State{TopicID: [16]byte{0xff, 15: 1}, Start: 3, Cleaned: 20, History: leaderepoch.History{
		Epochs: leaderepoch.List{{Epoch: 0, Start: 3}, {Epoch: 4, Start: 17}}, Imported: 10, Restart: 5,
	}}
	data := append(example.Encode(), state.encode()...)
	require.Equal(t, Content{State: state, Segments: example, Bytes: len(data)}, Parse(data))
	for bit := range 8 * len(data) {
		data[bit/8] ^= 1 << (bit % 8)
		got := Parse(data)
		require.True(t, got.Damaged)
		require.Subset(t, example, got.Segments)
		require.GreaterOrEqual(t, len(got.Segments), len(example)-2)
		require.True(t, got.State == nil || got.State.equal(state))
		data[bit/8] ^= 1 << (bit % 8)
	}
	got := Parse(append(data, Segments{{5, 9, 20, 1}}.Encode()...))
	require.Empty(t, got.Segments, "entries that contradict each other")
	require.True(t, got.Damaged)
}

func TestMissingSegments(t *testing.T) {
	loss := func(from, to, bytes int64) []Loss { return []Loss{{damagelist.Span{From: from, To: to}, bytes}} }
	require.Empty(t, example.Missing([]int64{0, 10, 20, 30, 40}, 0))
	require.Empty(t, example.Missing([]int64{0, 20, 30, 40}, 0), "an empty segment")
	require.Empty(t, example.Missing([]int64{20, 30, 40}, 20), "deleted by retention")
	require.Empty(t, example.Missing([]int64{0, 10, 20}, 0), "the end of the log")
	require.Equal(t, loss(20, 40, 1000), example.Missing([]int64{0, 10, 40}, 0))
	require.Equal(t, loss(3, 30, 1200), example.Missing([]int64{30, 40}, 3))
	require.Equal(t, loss(40, 50, 0), example.Missing([]int64{0, 10, 20, 30, 50}, 0), "only its predecessor is listed")
}

func TestOnlyAnUnchangedSegmentShowsThatTheNextIsForeign(t *testing.T) {
	have := []int64{20, 25, 30, 40}
	require.Equal(t, []int64{25}, example.Foreign(have, func(int) int64 { return 700 }))
	require.Empty(t, example.Foreign(have, func(int) int64 { return 400 }))
}

func TestOneFileDoesNotRaiseTheStartOffset(t *testing.T) {
	afterOldMessages := leaderepoch.List{{Epoch: 0, Start: 50}}
	c := Content{State: &State{Start: 10, History: leaderepoch.History{Epochs: afterOldMessages}}}
	for _, wrong := range []int64{0, 30, 50, 90} {
		require.EqualValues(t, 10, c.StartOffset(wrong, afterOldMessages))
	}
	require.EqualValues(t, 55, c.StartOffset(55, leaderepoch.List{{Epoch: 0, Start: 55}}), "the ledger is stale")
}

func TestARestoredLedgerCountsOnlyWhereItFits(t *testing.T) {
	id := [16]byte([]byte("abcdefghijklmnop"))
	c := Content{State: &State{TopicID: id, Start: 3}, Segments: example}
	require.Equal(t, c, c.For(id, -1))
	require.Equal(t, c, c.For([16]byte([]byte("ABCdefghijklmnop")), -1))
	require.Equal(t, Content{Damaged: true}, c.For([16]byte([]byte("ABCDEFGHIJKLMNOP")), -1))
	require.Equal(t, example[2:], c.For(id, 20).Segments, "compacted since")
}

func TestExtendingTheListDoesNotCopyItForEachEntry(t *testing.T) {
	var list Segments
	allocations := testing.AllocsPerRun(1, func() {
		list = nil
		for base := int64(10); base < 1010; base++ {
			list = list.extended(Segments{{Base: base, End: base + 1, Next: base + 1}})
		}
	})
	require.Less(t, allocations, 50.0)

	before := list
	list = list.extended(Segments{{Base: 0, End: 5, Next: 5}, {Base: 2000, End: 2001, Next: 2001}})
	require.Equal(t, []int64{0, 10, 2000}, []int64{list[0].Base, list[1].Base, list[1001].Base})
	require.EqualValues(t, 10, before[0].Base)
	require.Equal(t, []bool{false, true, false, false}, []bool{list.Surrounds(0), list.Surrounds(4), list.Surrounds(5), list.Surrounds(3000)})
}
