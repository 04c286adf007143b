package connect

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAClientsFileMayHaveSpacesAndProviders(t *testing.T) {
	t.Setenv("KEPT_NAME", "billing")
	file := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(file, []byte("bootstrap.servers=127.0.0.1:1 , 127.0.0.1:2\nsecurity.protocol=PLAINTEXT \nclient.id=${env:KEPT_NAME}\n"+
		"config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"), 0o600))
	client, err := FromFile("", file, "tool")
	require.NoError(t, err)
	defer client.Close()
	assert.Equal(t, []string{"127.0.0.1:1", "127.0.0.1:2"}, client.OptValue(kgo.SeedBrokers))
	assert.Equal(t, "billing", client.OptValue(kgo.ClientID))
}
