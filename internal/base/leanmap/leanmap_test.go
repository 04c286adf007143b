package leanmap

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSmallBehavesLikeAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, keys := range []int{1, 3, maxListed, maxListed + 1, 4 * maxListed} {
		var small Small[int, int]
		want := map[int]int{}
		for step := range 2000 {
			key := rng.IntN(keys)
			// Phases of growth and of deletion alternate, so that the map is often full and empty.
			if growing := step/500%2 == 0; growing == (rng.IntN(50) > 0) {
				small.Set(key, step)
				want[key] = step
			} else {
				small.Delete(key)
				delete(want, key)
			}
			value, found := small.Get(key)
			wantValue, wantFound := want[key]
			require.Equal(t, wantFound, found)
			require.Equal(t, wantValue, value)
			require.Equal(t, len(want), small.Len())
			require.True(t, maps.Equal(want, maps.Collect(small.Unordered())))
		}
	}
}

func TestShrinkerCopiesAMapRarelyAndKeepsItsEntries(t *testing.T) {
	const size = 4096
	m := map[int]int{}
	for i := range size {
		m[i] = i
	}
	var s Shrinker[int, int]
	var copiedAt []int
	for i := range size {
		next := s.Delete(m, i)
		if reflect.ValueOf(next).UnsafePointer() != reflect.ValueOf(m).UnsafePointer() {
			require.Equal(t, m, next)
			copiedAt = append(copiedAt, len(next))
		}
		m = next
	}
	require.Empty(t, m)
	require.Equal(t, []int{1024, 256, 64, 16}, copiedAt)
}
