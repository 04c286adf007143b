package core

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheUsersFollowTheirFile(t *testing.T) {
	users, err := readUsersText(t, "olga:operator:a\nvera:viewer:b\n")
	require.NoError(t, err)
	log := guardWith(t, ProxyConfig{}, users).log
	admits := func(name, password string) bool {
		_, ok := users.current(log).check(name, password)
		return ok
	}
	write := func(text string) { require.NoError(t, os.WriteFile(users.path, []byte(text), 0o600)) }
	assert.True(t, admits("olga", "a"))
	write("vera:viewer:b\n")
	assert.False(t, admits("olga", "a"))
	assert.Empty(t, users.problem())

	write("olga:operator:a\nvera:viewer:old\n")
	assert.True(t, admits("olga", "a"))
	write("vera:viewer:old\nmax:hunter2\nvera:viewer:b\n")
	assert.False(t, admits("olga", "a"), "a removal applies beside a mistake and a repeated name")
	assert.False(t, admits("vera", "old"))
	assert.True(t, admits("vera", "b"), "the last line of a name counts")
	assert.Contains(t, users.problem(), "line 2: expected name:viewer:password")
	assert.NotContains(t, users.problem(), "hunter2")

	require.NoError(t, os.Remove(users.path))
	assert.True(t, admits("vera", "b"), "a file that cannot be read keeps the previous users")
	assert.Contains(t, users.problem(), "keeps its previous users")
	write("")
	assert.False(t, admits("vera", "b"))
}

func TestAStreamEndsWhenItsUserIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		users, err := readUsersText(t, "olga:operator:a\n")
		require.NoError(t, err)
		g := guardWith(t, ProxyConfig{}, users)
		r := httptest.NewRequest(http.MethodGet, "http://localhost/events", nil)
		r.SetBasicAuth("olga", "a")
		served := false
		g.Streaming(func(_ http.ResponseWriter, r *http.Request, _ User) {
			served = true
			time.Sleep(time.Minute)
			assert.NoError(t, r.Context().Err())
			assert.NoError(t, os.WriteFile(users.path, nil, 0o600))
			time.Sleep(2 * accessCheckInterval)
			assert.Error(t, r.Context().Err())
		}).ServeHTTP(httptest.NewRecorder(), r)
		assert.True(t, served)
	})
}

func TestAConsoleDoesNotLendItsLogin(t *testing.T) {
	g := guardWith(t, ProxyConfig{}, nil)
	r := httptest.NewRequest(http.MethodGet, "http://localhost/", nil)
	user, _ := g.Authenticate(httptest.NewRecorder(), r)
	assert.Equal(t, User{Acts: true, Records: true}, user)
	g.logsIn = true
	user, admitted := g.Authenticate(httptest.NewRecorder(), r)
	assert.True(t, admitted)
	assert.Zero(t, user)
	assert.Contains(t, g.String(), "set-password")
}
