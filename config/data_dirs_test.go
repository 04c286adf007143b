package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func putData(t *testing.T, dir string) {
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600))
}

func TestALogDirIsFoundUnderTheNameThatKafkaRead(t *testing.T) {
	root := t.TempDir()
	written, misread, other := filepath.Join(root, "voilà"), filepath.Join(root, "voil\u00c3\u00a0"), filepath.Join(root, "b")
	load := func() (*Values, error) { return Load("", []string{"log.dirs=" + written + "," + other}) }
	v, err := load()
	require.NoError(t, err)
	assert.Equal(t, []string{written, other}, v.LogDirs())

	putData(t, misread)
	require.NoError(t, os.Mkdir(written, 0o700))
	v, err = load()
	require.NoError(t, err)
	assert.Equal(t, []string{misread, other}, v.LogDirs())

	putData(t, written)
	_, err = load()
	assert.ErrorContains(t, err, "which is how Kafka reads that name, have data")
}

func TestTheTarballsDataIsInTheHomeDirectory(t *testing.T) {
	home, before := t.TempDir(), temporaryDataDir
	t.Setenv("HOME", home)
	temporaryDataDir = t.TempDir()
	t.Cleanup(func() { temporaryDataDir = before })
	old, dir := filepath.Join(temporaryDataDir, "kafka-logs"), filepath.Join(home, ".local/share/barnabas/kafka-logs")
	load := func() (*Values, error) { return Load("", []string{"log.dirs=" + TarballDataDir + "/kafka-logs"}) }
	v, err := load()
	require.NoError(t, err)
	assert.Equal(t, []string{dir}, v.LogDirs())

	putData(t, old)
	_, err = load()
	assert.ErrorContains(t, err, `mv "`+old+`" "`+dir+`"`)
	putData(t, dir)
	_, err = load()
	assert.NoError(t, err)
}
