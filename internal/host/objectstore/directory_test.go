package objectstore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheFoldersOfObjectsAreClosedToOthers(t *testing.T) {
	root := t.TempDir()
	_, err := Directory(root).Put(t.Context(), "a/b/object", strings.NewReader("record"))
	require.NoError(t, err)
	for _, dir := range []string{"a", "a/b"} {
		info, err := os.Stat(filepath.Join(root, dir))
		require.NoError(t, err)
		assert.Zero(t, info.Mode()&0o007, dir)
	}
}
