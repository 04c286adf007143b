package backupstore

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
)

func TestTheAdditionsOfRelease120AreRead(t *testing.T) {
	const hold = "000000000007-1000086400000-" + fixtureWriter
	ctx := t.Context()
	state := State{Generation: 3, Writer: fixtureWriter, Consistency: Consistency{{5, 7, true}, {7, 8, false}}, Refusal: "locked",
		IntervalMs: 60000, RetentionMs: 2592000000, Scope: Scope{mirrorstate.Selection{Include: []string{"orders"}}, mirrorstate.Selection{Exclude: []string{"test"}}, true, true}}
	lease := Writer{ID: "zzzzzzzzyxabcdef", Renewals: 1, LeaseMs: 1, Acquired: true, Released: true}
	outcome := Erasure{Topic: "orders", Failure: "locked", Refused: true}
	if *create && os.Mkdir(fixtures+"additions", 0o755) == nil {
		for key, document := range map[string]any{
			state.Key(): state, lease.Lease().Key(): lease, HoldsFolder + hold: struct{}{},
			ErasuresFolder + fixtureWriter: Erasure{Topic: "orders"}, OutcomesFolder + fixtureWriter: outcome,
			LocatorKey(8):  Locator{8, map[LogID][]Block{1: {{2, 3, 1, 10}, {5, 6, 1, 20}}}},
			LocatorKey(16): Locator{16, map[LogID][]Block{1: {{0, 8, 2, 20}, {9, 10, 1, 30}}}},
		} {
			require.NoError(t, openFixture(t, "additions").Put(ctx, key, document))
		}
	}
	s := openFixture(t, "additions")
	assert.Equal(t, &state, must(s.State(ctx)))
	assert.Equal(t, []*bool{nil, new(true), new(false), nil},
		[]*bool{state.Consistency.Of(4), state.Consistency.Of(6), state.Consistency.Of(7), state.Consistency.Of(8)})
	assert.Equal(t, []Writer{lease}, must(s.Writers(ctx)))
	assert.Equal(t, lease.Lease(), NameLease(34, fixtureWriter))
	assert.EqualValues(t, 34, lease.Lease().Sequence())
	assert.Equal(t, outcome, must(s.Erasure(ctx, fixtureWriter)))
	point, until, _ := ParseHold(must(s.Names(ctx, HoldsFolder))[0])
	assert.Equal(t, []int64{7, 1000086400000}, []int64{point, until.UnixMilli()})
	q := search{store: s, objects: Objects{{"w", 0, 17}}, offsets: map[LogID][2]int64{1: {10, 31}}}
	assert.Equal(t, []Object{{5, "w"}, {9, "w"}, {16, "w"}}, slices.Collect(q.results(ctx)))
}
