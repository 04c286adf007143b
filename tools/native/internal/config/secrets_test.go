package config

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestSetDoesNotRepeatASecret(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Configs: map[string]string{
		"password.encoder.secret": "encoder", "sasl.oauthbearer.token.endpoint.url": "https://app:hunter2@127.0.0.1/token",
	}})
	for _, options := range []string{"--yes", "--dry-run", "--yes -o json"} {
		text := c.Must(0, "config set broker 1 listener.name.plaintext.ssl.keystore.password=hunter2 log.cleaner.threads=2 "+options).Text()
		assert.NotContains(t, text, "hunter2")
		assert.Contains(t, text, "(hidden)")
	}
	assert.NotContains(t, c.Must(command.WrongUsage, "config set user a SCRAM-SHA-512=password=hunter2").Text(), "hunter2")
	text := c.Must(0, "config get broker 1 -o json").Text()
	assert.Contains(t, text, "sasl.oauthbearer.token.endpoint.url")
	assert.NotContains(t, text, "hunter2")
}
