package pagecache

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type quietObserver struct{ opened bool }

func (o *quietObserver) Watch() bool          { o.opened = false; return true }
func (o *quietObserver) Opened() bool         { return o.opened }
func (*quietObserver) Truncated() bool        { return false }
func (*quietObserver) Modified() bool         { return false }
func (*quietObserver) Cached(_, _ int64) bool { return true }

func TestNoByteCountsAsCheckedThatMayHaveChanged(t *testing.T) {
	const units = 64
	unit := pageSize / 4
	for seed := range uint64(50) {
		rng, observer := rand.New(rand.NewPCG(seed, 1)), &quietObserver{}
		c, good := &Checked{Observer: observer}, make([]bool, units)
		for range 200 {
			from := rng.Int64N(units)
			to := min(units, from+1+rng.Int64N(4))
			switch rng.IntN(20) {
			case 0:
				c.Loaded(from * unit)
				clear(good[from/4*4:])
			case 1:
				check := c.BeginCheck(from * unit)
				c.Reset()
				check.Passed(to * unit)
				clear(good)
			case 2:
				observer.opened = true
				c.Length(0, 0, 0)
				clear(good)
			default:
				c.BeginCheck(from * unit).Passed(to * unit)
				copy(good[from:to], slices.Repeat([]bool{true}, 4))
				require.Equal(t, (to-from)*unit, c.Length(from*unit, 1, (to-from)*unit), "seed %d", seed)
			}
			for at := range int64(units) {
				require.False(t, slices.Contains(good[at:at+c.Length(at*unit, 1, units*unit)/unit], false), "seed %d", seed)
			}
			require.LessOrEqual(t, len(c.ranges), maxRanges)
		}
	}
}

func TestAReaderFromTheDiskLeavesOneRange(t *testing.T) {
	c := &Checked{Observer: &quietObserver{}}
	const step = 100_000
	for off := int64(0); off < 20*step; off += step {
		check := c.BeginCheck(off)
		c.Loaded(off)
		check.Passed(off + step)
	}
	require.EqualValues(t, 20*step, c.Length(0, 1, 30*step))
	require.Zero(t, c.Length(0, 21*step, 30*step))
}

func TestNothingAfterAReadThatMayBeLoadingCountsAsChecked(t *testing.T) {
	c := &Checked{Observer: &quietObserver{}}
	c.BeginCheck(4 * pageSize).Passed(8 * pageSize)
	for off, want := range map[int64]int64{0: 0, 5 * pageSize: 4 * pageSize, 8 * pageSize: 4 * pageSize} {
		c.Read(off, 100, func() { require.Equal(t, want, c.Length(4*pageSize, 1, 4*pageSize), "at %d", off) })
		require.Empty(t, c.loading)
		c.BeginCheck(4 * pageSize).Passed(8 * pageSize)
	}
}
