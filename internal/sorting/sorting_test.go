package sorting

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSameOrderAsPackageSlices(t *testing.T) {
	byTens := func(a, b int) int { return a/10 - b/10 }
	for n := range 100 {
		got := rand.New(rand.NewPCG(uint64(n), 0)).Perm(n)
		want := slices.Clone(got)
		assert.Equal(t, slices.SortedFunc(slices.Values(want), byTens), SortedFunc(slices.Values(got), byTens))
		slices.SortStableFunc(want, byTens)
		SortStableFunc(got, byTens)
		assert.Equal(t, want, got)
	}
}
