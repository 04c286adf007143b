package connect

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
)

func readClientText(t *testing.T, text string) map[string]string {
	file := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	props, err := ReadClientConfig(file, nil)
	require.NoError(t, err)
	return props
}

func TestTheLoginOfAKcatFileIsUsed(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	const kcat = "security.protocol=sasl_plaintext\nsasl.username=alice\nsasl.password=a\"b\\\\c; d\n"
	for _, mechanism := range []string{"SCRAM-SHA-512", "PLAIN"} {
		props := readClientText(t, kcat+"sasl.mechanisms="+mechanism)
		module, err := config.ParseJAASConfig(props["sasl.jaas.config"])
		require.NoError(t, err)
		account, _ := config.Login([]config.LoginModule{module}, mechanism)
		assert.Equal(t, config.Account{User: "alice", Password: `a"b\c; d`}, account)
		security, err := readSecurity(props)
		require.NoError(t, err)
		assert.Equal(t, mechanism, security.SASL.Name())
	}

	const own = config.PlainLoginModule + ` required username="bob" password="p";`
	assert.Equal(t, own, readClientText(t, kcat+"sasl.mechanism=PLAIN\nsasl.jaas.config="+own)["sasl.jaas.config"])

	_, err := readSecurity(readClientText(t, kcat))
	assert.ErrorContains(t, err, "sasl.username and sasl.password are configs of kcat")
	_, err = readSecurity(readClientText(t, "security.protocol=SASL_PLAINTEXT\nsasl.jaas.config="+own))
	assert.ErrorContains(t, err, "sasl.mechanism is not set")
}

func TestNoBreakSpacesAroundAKeyAreIgnored(t *testing.T) {
	assert.Equal(t, map[string]string{"acks": "all", "client.id": "a\u00a0“b”"},
		readClientText(t, "\u00a0\u00a0acks\u00a0=\u00a0all\nclient.id=a\u00a0“b”\n"))
}
