package core

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSetPasswordChangesOnlyItsUser(t *testing.T) {
	dir := t.TempDir()
	path, link := filepath.Join(dir, "users"), filepath.Join(dir, "link")
	require.NoError(t, os.WriteFile(path, []byte("\ufeff# staff\r\nolga:viewer:a\r\nolga2:viewer:b\r\nolga:operator:$2a$10$damaged\r\nmistake\r\nvera:viewer:d"), 0o600))
	require.NoError(t, os.Chmod(path, 0o640))
	require.NoError(t, os.Symlink(path, link))
	owner := os.Getuid()
	if owner == 0 {
		owner = 1234
		require.NoError(t, os.Chown(path, owner, owner))
	}

	require.NoError(t, SetPassword(link, "olga", "", always("new")))
	require.NoError(t, SetPassword(link, "max", "", always("his")))
	assert.ErrorContains(t, SetPassword(link, "max", "admin", always("x")), "not a role")
	assert.ErrorContains(t, SetPassword(dir, "max", "", always("x")), "not a regular file")

	text, err := os.ReadFile(path)
	require.NoError(t, err)
	assert.Regexp(t, `^# staff\nolga:operator:\$2\S+\nolga2:viewer:b\nmistake\nvera:viewer:d\nmax:viewer:\$2\S+\n$`, string(text))
	users, _ := parseAccounts(text)
	_, admitted := users.check("olga", "new")
	assert.True(t, admitted)
	info, err := os.Stat(path)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o640), info.Mode())
	assert.EqualValues(t, owner, info.Sys().(*syscall.Stat_t).Uid)
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Len(t, entries, 2, "no temporary file is left")
}

func TestSimultaneousPasswordsAreAllSet(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users")
	var setting sync.WaitGroup
	for n := range 4 {
		setting.Go(func() { assert.NoError(t, SetPassword(path, fmt.Sprint("user", n), "", always("p"))) })
	}
	setting.Wait()
	users, err := ReadUsers(path)
	require.NoError(t, err)
	assert.Len(t, users.accounts, 4)
	info, err := os.Stat(path)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o600), info.Mode())
}
