package container

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheFormerHomeIsReadWhereTheHomeHasNothing(t *testing.T) {
	for name, c := range map[string]struct {
		folders                   []string
		given                     string // AWS_CONFIG_FILE
		config, credentials, home string
	}{
		"neither home has a folder": {},
		"mounts for an earlier image": {folders: []string{"old/.aws", "old/.config"},
			config: "old/.aws/config", credentials: "old/.aws/credentials", home: "old/.config"},
		"the home comes first":   {folders: []string{"old/.aws", "old/.config", "new/.aws"}, home: "old/.config"},
		"a variable comes first": {folders: []string{"old/.aws"}, given: "mine", config: "mine", credentials: "old/.aws/credentials"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for _, folder := range c.folders {
				require.NoError(t, os.MkdirAll(filepath.FromSlash(folder), 0o755))
			}
			t.Setenv("HOME", "new")
			t.Setenv(formerHomeVariable, "old")
			t.Setenv("AWS_CONFIG_FILE", c.given)
			t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "")
			t.Setenv("XDG_CONFIG_HOME", "")
			UseFormerHome()
			assert.Equal(t, c.config, os.Getenv("AWS_CONFIG_FILE"))
			assert.Equal(t, c.credentials, os.Getenv("AWS_SHARED_CREDENTIALS_FILE"))
			assert.Equal(t, c.home, os.Getenv("XDG_CONFIG_HOME"))
		})
	}
}

func TestTheMinimalImageNamesItsFormerHome(t *testing.T) {
	dockerfile, err := os.ReadFile("../../Dockerfile")
	require.NoError(t, err)
	assert.Contains(t, string(dockerfile), " "+formerHomeVariable+"=/ ")
}
