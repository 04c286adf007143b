package migrate

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAFileIsKafkasOnlyIfItsNameLeadsToTheSameUnchangedFile(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"kafka", "other"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name, "jaas.conf"), nil, 0o600))
	}
	require.NoError(t, os.Symlink("/", filepath.Join(dir, "root")))
	require.NoError(t, os.Symlink("kafka", filepath.Join(dir, "cwd")))
	p := &Process{dir: dir, started: time.Now().Add(time.Hour)}
	t.Chdir(filepath.Join(dir, "kafka"))
	assert.True(t, p.hasRead("jaas.conf"))
	t.Chdir(filepath.Join(dir, "other"))
	assert.False(t, p.hasRead("jaas.conf"), "another working directory")

	// File times are coarse, so the link is made until it is newer than the start.
	p.started = time.Now()
	link := filepath.Join(dir, "current")
	require.Eventually(t, func() bool {
		_ = os.Remove(link)           // missing at first
		_ = os.Symlink("other", link) // Lstat fails too
		info, err := os.Lstat(link)
		return err == nil && info.ModTime().After(p.started)
	}, time.Minute, time.Millisecond)
	assert.False(t, p.hasRead(filepath.Join(link, "jaas.conf")), "a new link to an old file")
}

func TestAccessFilesAreThoseInEffectThatExist(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"jaas", "old", "new", "zk"} {
		require.NoError(t, os.WriteFile(name, nil, 0o600))
	}
	const store = "listener.name.a.ssl.keystore.location"
	assert.Equal(t, []string{"jaas", "new"}, accessFiles(
		map[string]string{"java.security.auth.login.config": "=file:jaas"},
		map[string]string{store: "old", "ssl.truststore.location": "missing", "zookeeper.ssl.keystore.location": "zk"},
		map[string]string{store: "new"}))
}
