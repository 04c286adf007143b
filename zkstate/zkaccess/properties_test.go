package zkaccess

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate/sasl"
)

func TestJuteMaxBufferIsReadAsJavaReadsIt(t *testing.T) {
	for text, want := range map[string]int{"8388608": 8 << 20, "0x800000": 8 << 20, "#800000": 8 << 20, "040000000": 8 << 20} {
		access, err := Read("", "", "-Xmx1g -Djute.maxbuffer="+text)
		require.NoError(t, err, text)
		assert.Equal(t, want, access.MaxPacketBytes, text)
	}
	for _, text := range []string{"8M", "0", "-1", "4294967296"} {
		_, err := Read("", "", "-Djute.maxbuffer="+text)
		assert.ErrorContains(t, err, "-Djute.maxbuffer="+text+": expected a number of bytes")
	}
}

func TestPropertiesNameTheServerPrincipal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	const section = `Client { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="/etc/k" principal="kafka/h@X"; };`
	require.NoError(t, os.WriteFile(file, []byte(section), 0o600))
	jaas := "-Djava.security.auth.login.config=" + file + " "
	for options, want := range map[string]sasl.Kerberos{
		"":                                    {Service: "zookeeper"},
		"-Dzookeeper.sasl.client.username=zk": {Service: "zk"},
		"-Dzookeeper.sasl.client.canonicalize.hostname=false":                       {Service: "zookeeper", KeepHostName: true},
		"-Dzookeeper.sasl.client.canonicalize.hostname=TRUE":                        {Service: "zookeeper"},
		"-Dzookeeper.server.principal=zk/ensemble":                                  {Service: "zk", Host: "ensemble"},
		"-Dzookeeper.server.principal=a/b@REALM -Dzookeeper.sasl.client.username=c": {Service: "a", Host: "b"},
	} {
		login, err := Login(jaas + options)
		require.NoError(t, err, options)
		got := login.(sasl.Kerberos)
		got.Tickets, got.Who = nil, ""
		assert.Equal(t, want, got, options)
	}
	_, err := Login(jaas + "-Dzookeeper.server.principal=zookeeper@REALM")
	assert.ErrorContains(t, err, "-Dzookeeper.server.principal=zookeeper@REALM: expected SERVICE/HOST")
}
