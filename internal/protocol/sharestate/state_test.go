package sharestate

import (
	"encoding/hex"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func randomUpdate(r *rand.Rand) *State {
	u := &State{Start: r.Int64N(5)}
	for at := u.Start + r.Int64N(4); at < 40; {
		last := at + r.Int64N(6)
		u.Ranges = append(u.Ranges, Range{at, last, []RecordState{Available, Available, Archiving, Acknowledged}[r.IntN(4)], int16(1 + r.IntN(4))})
		at = last + 1 + r.Int64N(4)
	}
	return u
}

func TestEachOffsetKeepsItsMostAdvancedState(t *testing.T) {
	for seed := range uint64(300) {
		r, s := rand.New(rand.NewPCG(seed, 0)), &State{}
		want, got := map[int64]int{}, map[int64]int{}
		note := func(into map[int64]int, ranges []Range) {
			for _, x := range ranges {
				for o := x.First; o <= x.Last; o++ {
					into[o] = max(into[o], x.progress())
				}
			}
		}
		for range 4 {
			u := randomUpdate(r)
			s.Apply(u)
			note(want, u.Ranges)
		}
		note(got, s.Ranges)
		maps.DeleteFunc(want, func(o int64, _ int) bool { return o < s.Start })
		require.Equal(t, want, got, "seed %d", seed)
		decoded, finished, err := DecodeValue(Snapshot, EncodeValue(Snapshot, s, s.Finished()))
		require.NoError(t, err)
		require.Equal(t, *s, decoded)
		require.Equal(t, s.Finished(), finished)
	}
}

func TestTheFormatOfVersion1IsRead(t *testing.T) {
	value, err := hex.DecodeString("0000" + "00000001" + "00000002" + "00000003" + "0000000000000004" + "0000000000000005" + "0000000000000006" +
		"02" + "0000000000000007" + "0000000000000008" + "02" + "0001" + "00" +
		"02" + "000400000002" + "d1840114" + "00000009" + "000000000000000a" + "000000000000000b")
	require.NoError(t, err)
	s, finished, err := DecodeValue(Snapshot, value)
	require.NoError(t, err)
	assert.Equal(t, State{SnapshotEpoch: 1, StateEpoch: 2, LeaderEpoch: 3, Start: 4, CreateMs: 5, WriteMs: 6,
		Ranges: []Range{{7, 8, Acknowledged, 1}}, LogEpoch: 9, Dead: 10, Unsent: 11}, s)
	assert.Equal(t, value, EncodeValue(Snapshot, &s, finished))
	for n := range value {
		_, _, err := DecodeValue(Snapshot, value[:n])
		assert.Error(t, err, "%d bytes", n)
	}
}

func TestMessagesBetweenBrokersAreReadAsWritten(t *testing.T) {
	var tags kmsg.Tags
	_, err := Operations(&tags)
	require.Error(t, err)
	state := randomUpdate(rand.New(rand.NewPCG(1, 0)))
	ops := []Operation{{Write, Key{"g", [16]byte{1}, 2}, *state}, {Action: Inspect}}
	PutOperations(&tags, ops)
	gotOps, err := Operations(&tags)
	require.NoError(t, err)
	assert.Equal(t, ops, gotOps)
	results := []Result{{Err: kerr.FencedStateEpoch}, {State: state}, {Status: &Status{End: 3}}, {}}
	PutResults(&tags, results)
	gotResults, err := Results(&tags)
	require.NoError(t, err)
	assert.Equal(t, results, gotResults)
}
