package groupsample

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLeakedGroupsDisplaceNeitherRunningNorStoppedApplications(t *testing.T) {
	type group struct{ name, state string }
	describe := func(g group) (string, string) { return g.name, g.state }
	var groups []group
	for i := range maxEmpty {
		groups = append(groups, group{fmt.Sprint("job-", i), "Empty"})
	}
	running, stopped := group{"job-999999", "Stable"}, group{"warehouse", "Empty"}
	groups = append(groups, running)
	read, omitted := Of(groups, describe)
	require.NoError(t, omitted)
	require.Len(t, read, len(groups))

	read, omitted = Of(append(groups, stopped), describe)
	require.ErrorContains(t, omitted, `15001 of the 20001 groups without members, such as "job-19999"`)
	require.Len(t, read, sampleSize+1)
	require.Equal(t, []group{running, stopped}, read[sampleSize-1:])
}
