package cli

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

func TestTheErrorThatEndsAServerIsAnErrorInTheJournal(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for _, args := range [][]string{
		{"broker", "--override", "num.partitions=many"},
		{"zookeeper", "--config", missing},
		{"kafka-server-start", "-deamon", missing},
		{"backup", "run", missing, "--bootstrap-server", cluster.FreeAddr(t)},
		{"backup", "run", "--no-such-flag"},
	} {
		assert.Regexp(t, `^(<3>.+\n)+$`, errorOutput(t, true, args), args)
		assert.NotContains(t, errorOutput(t, false, args), "<3>", args)
	}
}

// errorOutput returns the standard error of a command that fails. JOURNAL_STREAM names that stream
// if toJournal is set, and otherwise another one, as it does after a script has redirected the output.
func errorOutput(t *testing.T, toJournal bool, args []string) string {
	reader, stderr, err := os.Pipe()
	require.NoError(t, err)
	defer reader.Close()
	var stat syscall.Stat_t
	require.NoError(t, syscall.Fstat(int(stderr.Fd()), &stat))
	if !toJournal {
		stat.Ino++
	}
	cmd := exec.Command(cluster.Binary(t), args...)
	cmd.Env = append(os.Environ(), fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino))
	cmd.Stderr = stderr
	require.Error(t, cmd.Run(), args)
	require.NoError(t, stderr.Close())
	written, err := io.ReadAll(reader)
	require.NoError(t, err)
	return string(written)
}
