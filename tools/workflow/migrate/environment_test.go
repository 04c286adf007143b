package migrate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func withFile(t *testing.T, text string, f func()) error {
	path := filepath.Join(t.TempDir(), "kafka.env")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return WithEnvironment(path, func() error { f(); return nil })
}

func TestTheFormsOfAnEnvironmentFile(t *testing.T) {
	t.Setenv("JMX_PORT", "9999")
	for _, text := range []string{
		"KAFKA_OPTS=-Da=1 -Db=2",
		"# comment\n; another\n\nexport KAFKA_OPTS=\"-Da=1 -Db=2\" # why\nEMPTY=\n",
		"\ufeffKAFKA_OPTS = '-Da=1 -Db=2' \r\nPASSWORD=pa$word\r\n",
		"KAFKA_OPTS=old\nKAFKA_OPTS=\"-Da=1 \\\n-Db=2\"\n",
		"KAFKA_OPTS=-Da=1 \\\n-Db=2  \n",
		"HOME=/\x00KAFKA_OPTS=-Da=1 -Db=2\x00",
		"\xff\xfeK\x00A\x00F\x00K\x00A\x00_\x00O\x00P\x00T\x00S\x00=\x00-\x00D\x00a\x00=\x001\x00 \x00-\x00D\x00b\x00=\x002\x00\n\x00",
	} {
		var got []string
		require.NoError(t, withFile(t, text, func() { got = []string{os.Getenv("KAFKA_OPTS"), os.Getenv("JMX_PORT")} }), "%q", text)
		assert.Equal(t, []string{"-Da=1 -Db=2", ""}, got, "%q", text)
		assert.Equal(t, "9999", os.Getenv("JMX_PORT"))
	}
}

func TestLogDirStaysUnlessTheFileHasIt(t *testing.T) {
	t.Setenv("LOG_DIR", "/shell")
	for text, want := range map[string]string{"HOME=/\x00": "/shell", "LOG_DIR=/file\n": "/file"} {
		require.NoError(t, withFile(t, text, func() { assert.Equal(t, want, os.Getenv("LOG_DIR")) }))
	}
}

func TestAnEnvironmentFileThatWouldBeMisreadIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"A=1\nif true; then\n":                 "line 2: expected NAME=VALUE",
		"A=\"secret\n":                         "line 1: expected NAME=VALUE",
		"\n\nKAFKA_OPTS=\"$KAFKA_OPTS -Da=1\"": "line 3: variables in KAFKA_OPTS are not expanded",
	} {
		err := withFile(t, text, func() { t.Error("the check has run") })
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "secret")
	}
}
