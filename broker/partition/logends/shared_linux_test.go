package logends

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestASharedTableOutlastsItsProcessAndHasOneOwner(t *testing.T) {
	identity := t.TempDir()
	first, release, err := Open(identity)
	require.NoError(t, err)
	defer release(false)
	first.Reset()
	first.SetGeneration(3)
	for partition := range int32(10_000) { // several pages
		first.Track("a", partition, int64(partition))
	}
	_, _, err = Open(identity)
	require.ErrorIs(t, err, unix.EWOULDBLOCK)

	release(true)
	second, release, err := Open(identity)
	require.NoError(t, err)
	end, _ := second.Previous().End(3, "a", 9999)
	require.EqualValues(t, 9999, end)

	release(false)
	third, release, err := Open(identity)
	require.NoError(t, err)
	defer release(false)
	_, known := third.Previous().End(3, "a", 9999)
	require.False(t, known)
}
