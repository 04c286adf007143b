package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
)

func TestDamageThatIsRepairedBetweenTwoSnapshotsIsAnEvent(t *testing.T) {
	before := &cluster.Snapshot{Damage: map[int32]*extension.StorageStatus{1: {}, 2: {Counts: extension.Counts{Found: 4}}, 3: nil}}
	after := &cluster.Snapshot{Damage: map[int32]*extension.StorageStatus{1: {Counts: extension.Counts{Found: 2, Repaired: 1}}, 2: {}, 3: nil}}
	found := Changes(before, after)
	require.Len(t, found, 2, "broker 2 has restarted")
	assert.Equal(t, []string{"broker 1 found 2 damaged ranges", "broker 1 repaired 1 damaged range"}, []string{found[0].Text, found[1].Text})
}

func TestEventsAreBounded(t *testing.T) {
	var e events
	for i := range 5 * MaxEvents {
		e.add(Event{Text: fmt.Sprint(i)})
	}
	assert.LessOrEqual(t, len(e.list), 2*MaxEvents)
	assert.Equal(t, fmt.Sprint(5*MaxEvents-1), e.recent(1)[0].Text)
	assert.Len(t, e.recent(10*MaxEvents), MaxEvents)
}

func TestTheScaleEndsAtARoundNumber(t *testing.T) {
	for most, top := range map[int64]int64{0: 2, 1: 2, 3: 4, 9: 10, 11: 20, 79: 80, 81: 100, 999: 1000, 1_000_001: 2_000_000} {
		assert.Equal(t, top, niceTop(most), most)
	}
}

func texts(list []Event) []string {
	var out []string
	for _, e := range list {
		out = append(out, e.Kind+": "+e.Text)
	}
	return out
}
