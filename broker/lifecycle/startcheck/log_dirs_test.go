package startcheck

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/preflight"
)

func TestTheCheckLooksAtEachReplicaOfALogDirectory(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	problems := func() (texts []string) {
		r := &preflight.Report{}
		checkLogDirs([]string{a, b}, r)
		for _, p := range r.Problems {
			assert.Equal(t, preflight.Warning, p.Level, p.Text)
			texts = append(texts, p.Text)
		}
		return texts
	}
	for _, dir := range []string{a + "/orders-0", a + "/backup", b + "/orders-1", b + "/backup"} {
		require.NoError(t, os.Mkdir(dir, 0o700))
	}
	assert.Empty(t, problems())

	require.NoError(t, os.Mkdir(b+"/orders-0", 0o700))
	assert.Equal(t, []string{"orders-0 is in both " + a + " and " + b + "; move away the copy that the broker does not use"}, problems())

	require.NoError(t, os.Symlink(filepath.Join(t.TempDir(), "unmounted"), b+"/orders-2"))
	assert.Equal(t, []string{"log directory " + b + " would be offline: open " + b + "/orders-2: no such file or directory"}, problems())
}
