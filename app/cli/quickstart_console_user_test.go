package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/console"
)

func TestAQuickstartWithSASLGivesItsConsoleAUser(t *testing.T) {
	data := t.TempDir()
	start := func(overrides map[string]string) quickstart {
		q := quickstartOfTwo(9092, 2181)
		q.data, q.layout.ConsolePort, q.layout.Overrides, q.secured = data, 8092, overrides, overrides != nil
		require.NoError(t, q.addConsoleUser())
		return q
	}
	assert.Zero(t, start(nil).consoleLogin)

	sasl := map[string]string{"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT", "inter.broker.listener.name": "PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN"}
	q := start(sasl)
	require.NotEmpty(t, q.consoleLogin.password)
	assert.Contains(t, q.banner(""), "user admin, password "+q.consoleLogin.password)
	users, err := console.ReadUsers(q.brokerConfig(1)[consoleUsers])
	require.NoError(t, err)
	assert.NotNil(t, users)
	assert.Equal(t, q.consoleLogin, start(sasl).consoleLogin, "in the next run")

	require.NoError(t, console.SetPassword(q.consoleLogin.file, "admin", "", func() (string, error) { return "mine", nil }))
	assert.Empty(t, start(sasl).consoleLogin.password, "a hash is not the password")
	assert.Contains(t, start(sasl).banner(""), "the users in "+q.consoleLogin.file)

	sasl[consoleUsers] = "own"
	assert.Zero(t, start(sasl).consoleLogin)
}

func TestTheHintsOfAQuickstartWithSASLPassAClientConfig(t *testing.T) {
	q := quickstartOfTwo(9092, 2181)
	assert.NotContains(t, q.banner(""), "client.properties")
	q.secured = true
	for _, option := range []string{"--command-config ", "--producer.config ", "--consumer.config ", `BARNABAS_COMMAND_CONFIG="$PWD/`} {
		assert.Contains(t, q.banner(""), option+"client.properties")
	}
}
