package core

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func always(password string) func() (string, error) {
	return func() (string, error) { return password, nil }
}

func TestHashedPasswords(t *testing.T) {
	line, err := UserLine("olga", "operator", always("pä:ss"))
	require.NoError(t, err)
	assert.NotContains(t, line, "pä:ss")
	users, err := readUsersText(t, line+"\r\nvera:viewer:$2plain\r\n")
	require.NoError(t, err)
	hash := strings.TrimPrefix(line, "olga:operator:")
	for _, c := range []struct {
		name, password string
		acts, ok       bool
	}{
		{"olga", hash, false, false}, {"olga", "pä:ss", true, true}, {"olga", "pä:ss", true, true}, {"olga", "", false, false},
		{"vera", "$2plain", false, true}, {"vera", "pä:ss", false, false}, {"other", "pä:ss", false, false},
	} {
		acts, ok := users.accounts.check(c.name, c.password)
		assert.Equal(t, []bool{c.acts, c.ok}, []bool{acts, ok}, "%v", c)
	}
	_, err = readUsersText(t, line[:len(line)-1])
	assert.ErrorContains(t, err, "line 1: the bcrypt hash is damaged")
	_, err = readUsersText(t, "a:viewer:$apr1$12345678$0123456789012345678901")
	assert.ErrorContains(t, err, "line 1: only bcrypt hashes are supported")
}

func TestUserLineRefusesWhatCouldNotSignIn(t *testing.T) {
	for _, c := range [][4]string{
		{"a:b", "viewer", "p", "not a valid user name"}, {"#a", "viewer", "p", "not a valid user name"}, {"a\nb", "viewer", "p", "not a valid user name"},
		{"a", "admin", "p", "not a role"}, {"a", "viewer", "\xe4", "not UTF-8"}, {"a", "viewer", strings.Repeat("p", 73), "72 bytes"},
	} {
		_, err := UserLine(c[0], c[1], always(c[2]))
		assert.ErrorContains(t, err, c[3])
	}
}

func readUsersText(t *testing.T, text string) (*Users, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return ReadUsers(path)
}
