package sasl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var serverAccounts = map[string]string{"alice": "secret", `jö"rg`: "pässwörd", "empty": ""}

// loginThrough logs in, passing each of the client's tokens through change.
func loginThrough(a Account, change func(string) string) (user string, err error) {
	s := NewDigestServer(serverAccounts)
	err = a.Login("", func(token []byte) (reply []byte, err error) {
		reply, user, err = s.Step([]byte(change(string(token))))
		return reply, err
	})
	return user, err
}

func TestTheServerAcceptsOnlyTheRightPassword(t *testing.T) {
	same := func(token string) string { return token }
	for name, password := range serverAccounts {
		user, err := loginThrough(Account{name, password}, same)
		require.NoError(t, err)
		assert.Equal(t, name, user)
	}
	for _, a := range []Account{{"alice", "Secret"}, {"alice", ""}, {"nobody", ""}, {"", ""}} {
		user, err := loginThrough(a, same)
		assert.Error(t, err, a.User)
		assert.Empty(t, user)
	}
}

func TestTheServerRefusesAResponseToAnotherChallenge(t *testing.T) {
	alice, recorded := Account{"alice", "secret"}, ""
	_, err := loginThrough(alice, func(token string) string {
		recorded = token
		return token
	})
	require.NoError(t, err)
	_, err = loginThrough(alice, func(string) string { return recorded })
	assert.ErrorContains(t, err, "wrong nonce")
	_, err = loginThrough(alice, strings.NewReplacer("qop=auth", "qop=auth-conf").Replace)
	assert.ErrorContains(t, err, "wrong qop")
}
