package host

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

// here runs a program on this machine, in the repository's root, and returns its output.
func here(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = "../../.."
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s %v: %s", program, args, out)
	return string(out)
}

// buildBarnabas builds the binary as the Dockerfile does.
func buildBarnabas(t *testing.T, architecture string) string {
	binary := filepath.Join(t.TempDir(), "barnabas")
	here(t, "env", "GOARCH="+architecture, "scripts/build-static.sh", binary)
	return binary
}

// bootWithPrograms boots a new guest, with barnabas and the test's client on its path.
func (g *guest) bootWithPrograms(t *testing.T) {
	g.put(t, buildBarnabas(t, "amd64"))
	here(t, "env", "GOARCH=amd64", "go", "build", "-ldflags=-s -w", "-o", g.share("client"), "./integration/shipping/host/client")
	g.boot(t)
	g.run(t, "cp /share/barnabas /share/client /opt; sync")
}
