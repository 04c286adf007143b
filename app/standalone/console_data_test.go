package standalone

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheConsoleStoresNothingInALogDirectory(t *testing.T) {
	root := t.TempDir()
	logs, link := filepath.Join(root, "logs"), filepath.Join(root, "link")
	require.NoError(t, os.Mkdir(logs, 0o700))
	require.NoError(t, os.Symlink(logs, link))
	dir, isDefault, err := consoleDataDir("", []string{logs + "/"})
	require.NoError(t, err)
	assert.Equal(t, logs+"-console", dir)
	assert.True(t, isDefault)
	for _, inside := range []string{logs, filepath.Join(logs, "a", "b"), filepath.Join(link, "console")} {
		_, _, err := consoleDataDir(inside, []string{filepath.Join(root, "other"), logs})
		assert.ErrorContains(t, err, "is inside the log directory")
	}
	_, isDefault, err = consoleDataDir(logs+"2", []string{logs})
	assert.NoError(t, err)
	assert.False(t, isDefault)
}
