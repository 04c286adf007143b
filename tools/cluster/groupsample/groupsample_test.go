package groupsample

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
)

func TestLeakedGroupsDisplaceNeitherRunningNorStoppedApplications(t *testing.T) {
	type group struct{ name, state string }
	describe := func(g group) (string, string) { return g.name, g.state }
	var groups []group
	for i := range Many {
		groups = append(groups, group{fmt.Sprint("job-", i), "Empty"})
	}
	running, stopped := group{"job-999999", "Stable"}, group{"warehouse", "Empty"}
	groups = append(groups, running)
	read, omitted := Of(groups, Many, describe)
	require.NoError(t, omitted)
	require.Len(t, read, len(groups))

	read, omitted = Of(append(groups, stopped), Many, describe)
	require.ErrorContains(t, omitted, `15001 of the 20001 groups without members, such as "job-19999"`)
	require.Len(t, read, sampleSize+1)
	require.Equal(t, []group{running, stopped}, read[sampleSize-1:])
}

func TestOnlyAMemoryLimitLeavesGroupsOut(t *testing.T) {
	const noLimit, container = math.MaxInt64, 460 << 20
	limited := func(bytes int64) *extension.Liveness {
		return &extension.Liveness{ClientState: &extension.ClientState{Memory: extension.MemoryUse{Limit: bytes}}}
	}
	olderRelease, unknownLimit := &extension.Liveness{}, limited(0)
	require.Greater(t, capacity(noLimit, nil), int64(math.MaxInt32))
	require.Greater(t, capacity(noLimit, map[int32]*extension.Liveness{1: olderRelease, 2: unknownLimit}), int64(math.MaxInt32))
	require.EqualValues(t, 117_760, capacity(noLimit, map[int32]*extension.Liveness{1: limited(8 << 30), 2: limited(container)}))
	require.EqualValues(t, 174_762, capacity(4<<30, nil))
	require.EqualValues(t, Many, capacity(container, nil))
	require.EqualValues(t, Many, capacity(noLimit, map[int32]*extension.Liveness{1: limited(64 << 20)}))
}
