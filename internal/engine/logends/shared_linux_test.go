package logends

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestASharedTableOutlastsItsProcessAndHasOneOwner(t *testing.T) {
	identity := t.TempDir()
	first, remove, err := Open(identity)
	require.NoError(t, err)
	defer remove()
	first.Reset()
	first.SetGeneration(3)
	for partition := range int32(10_000) { // several pages
		first.Track("a", partition, int64(partition))
	}
	_, _, err = Open(identity)
	require.ErrorIs(t, err, unix.EWOULDBLOCK)

	require.NoError(t, unix.Flock(int(first.memory.(*sharedFile).file.Fd()), unix.LOCK_UN)) // as at the process's death
	second, remove, err := Open(identity)
	require.NoError(t, err)
	end, _ := second.Previous().End(3, "a", 9999)
	require.EqualValues(t, 9999, end)

	remove()
	third, remove, err := Open(identity)
	require.NoError(t, err)
	defer remove()
	_, known := third.Previous().End(3, "a", 9999)
	require.False(t, known)
}
