package recovery

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

func TestNamesOfFilesAreThoseOfKafka(t *testing.T) {
	require.Equal(t, "00000000000000000000.log", fileformat.FileName(0, fileformat.LogSuffix))
	require.Equal(t, "09223372036854775807.snapshot", fileformat.FileName(math.MaxInt64, fileformat.SnapshotSuffix))
	plan := PlanFiles([]string{"00000000000000000005.log", "00000000000000000000.log", "00000000000000000000.index", "00000000000000000007.index",
		"00000000000000000009.log.deleted", "00000000000000000003.log.swap", "00000000000000000008.log.swap", "00000000000000000006.log.cleaned",
		"00000000000000000005.snapshot", "leader-epoch-checkpoint", "x.tmp"})
	require.Equal(t, []int64{0, 5}, plan.Segments)
	require.Equal(t, []int64{5}, plan.Snapshots)
	require.Equal(t, []string{"00000000000000000003.log.swap"}, plan.Swaps)
	slices.Sort(plan.Remove)
	require.Equal(t, []string{"00000000000000000006.log.cleaned", "00000000000000000007.index", "00000000000000000008.log.swap",
		"00000000000000000009.log.deleted", "x.tmp"}, plan.Remove)
	require.Equal(t, []int64{3, 9}, StraySnapshots([]int64{3, 5, 9, 12}, []int64{0, 5, 10}))
}

func TestResumeOffset(t *testing.T) {
	segments := []int64{0, 100, 200}
	for name, c := range map[string]struct {
		snapshots           []int64
		recoveryPoint, want int64
	}{
		"no snapshot":                         {nil, 250, 0},
		"at the recovery point":               {[]int64{200, 250}, 250, 250},
		"below the recovery point":            {[]int64{200, 250}, 270, 250},
		"not reached by the recovery point":   {[]int64{200, 250}, 249, 0},
		"the old one while a new one is made": {[]int64{200, 220, 250}, 220, 220},
		"in a segment that was rolled since":  {[]int64{100, 150, 200}, 150, 150},
		"in a segment that needs no recovery": {[]int64{100, 150}, 200, 0},
	} {
		require.Equal(t, c.want, ResumeOffset(c.snapshots, segments, c.recoveryPoint), name)
	}
}
