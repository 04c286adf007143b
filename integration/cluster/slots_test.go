package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATestAndItsSubtestsHoldOneSlotUntilItEnds(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("BARNABAS_CLUSTER_SLOTS", dir)
	for _, name := range []string{"1", "2"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
	}
	takeFree := func(t *testing.T) (n int) {
		for lockSlot(t, dir) {
			n++
		}
		return n
	}
	t.Run("test", func(t *testing.T) {
		awaitSlot(t)
		awaitSlot(t)
		t.Run("subtest", func(t *testing.T) {
			awaitSlot(t)
			require.Equal(t, 1, takeFree(t))
		})
	})
	require.Equal(t, 2, takeFree(t))
}
