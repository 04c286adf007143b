package clients

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// CI runs the long suites of both modules in this workspace. If a client raised the version of a
// library, they would test other code than the release has, and compile it a second time.
func TestTheWorkspaceBuildsTheReleasesLibraries(t *testing.T) {
	libraries := func(environment ...string) []string {
		cmd := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}@{{.Version}}{{end}}", ".")
		cmd.Dir = "../.."
		cmd.Env = append(os.Environ(), environment...)
		out, err := cmd.Output()
		require.NoError(t, err)
		return strings.Fields(string(out))
	}
	here, err := os.Getwd()
	require.NoError(t, err)
	released := libraries("GOWORK=off")
	require.NotEmpty(t, released)
	assert.Equal(t, released, libraries("GOWORK="+here+"/go.work"))
}
