package recover

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v2"

	"barnabas/app/remoterecovery"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/workflow/recovery"
)

var program = programWith(remoterecovery.Tiering{})

func programWith(tiering recovery.Tiering) commandtest.Program {
	return commandtest.Of(func() *cli.Command { return Command(tiering) })
}

func TestMain(m *testing.M) { commandtest.Main(m) }

// configFile writes the server.properties of broker 1.
func configFile(t *testing.T, shell *commandtest.Shell, dir string, more ...string) string {
	path := filepath.Join(t.TempDir(), "server.properties")
	text := fmt.Sprintf("broker.id=1\nlog.dirs=%s\nzookeeper.connect=%s\n%s", dir, shell.ZooKeeper, strings.Join(more, "\n"))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
