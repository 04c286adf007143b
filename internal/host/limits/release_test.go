package limits

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryIsReleasedOnceAfterABurst(t *testing.T) {
	var r releaser
	var allocated uint64
	releases := func(periods int, each uint64) (n int) {
		for range periods {
			if allocated += each; r.due(allocated, 0) {
				n++
			}
		}
		return n
	}
	require.Zero(t, releases(100, 1<<10), "there is no garbage")
	require.Zero(t, releases(100, 50<<20), "busy")
	require.Equal(t, 1, releases(1, 1<<10))
	require.Zero(t, releases(100, 1<<10))
	require.True(t, r.due(allocated, 50<<20), "a cache has expired")
	require.Zero(t, releases(100, 1<<10))

	n := 0
	for range releasePause {
		n += releases(1, 50<<20) + releases(1, 0)
	}
	require.Equal(t, 2, n, "frequent bursts, such as scrapes of metrics")
}
