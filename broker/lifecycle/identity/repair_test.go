package identity

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs"
)

func TestDamagedMetaPropertiesAreWrittenAgainOnce(t *testing.T) {
	dir, id := t.TempDir(), Identity{BrokerID: 1, ClusterID: "c"}
	for _, next := range []string{"version=0\nbroker.id=5\ncluster.id=c\n", "version=0\nbroker.id=x\n", "\x00\x00\x00", ""} {
		fault, err := RepairMeta(vfs.OS, dir, id) // the first time, the file is missing
		require.NoError(t, err)
		require.ErrorContains(t, fault, "meta.properties")
		fault, err = RepairMeta(vfs.OS, dir, id)
		require.NoError(t, err)
		require.NoError(t, fault)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(next), 0o600))
	}
}
