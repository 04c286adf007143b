package broker

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/broker/security"
	"barnabas/broker/zkwatch/dynconfig"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestDynamicConfigsThatCannotBeAppliedAreRejected(t *testing.T) {
	const madeStores = "../integration/pki/testdata/"
	v, err := config.New(map[string]string{
		"listeners": "INSIDE://127.0.0.1:0,OUTSIDE://127.0.0.1:0", "inter.broker.listener.name": "INSIDE",
		"listener.security.protocol.map": "INSIDE:PLAINTEXT,OUTSIDE:SSL",
		"ssl.keystore.location":          madeStores + "broker.jks", "ssl.keystore.password": "sesame1",
		"ssl.allow.dn.changes": "true", "ssl.allow.san.changes": "true",
	})
	require.NoError(t, err)
	s, err := security.New(t.Context(), v, "", nil, nil, brokertest.Log())
	require.NoError(t, err)
	l := dynconfig.New(nil, v, "1", brokertest.Log())
	const outsidePassword = "listener.name.outside.ssl.keystore.password"
	b := &Broker{values: v, configs: l, security: s}
	right := map[string]string{"listener.name.outside.ssl.keystore.location": madeStores + "client.jks", outsidePassword: "sesame1"}
	require.NoError(t, b.validateConfigs(false, right))
	wrong := map[string]string{outsidePassword: "no such word"}
	err = b.validateConfigs(false, wrong)
	require.ErrorContains(t, err, "listener OUTSIDE")
	assert.NotContains(t, err.Error(), "no such word")
	assert.Error(t, b.validateConfigs(true, map[string]string{"max.connections.per.ip": "0"}), "what contradicts itself")

	broken, err := l.Proposed(false, wrong)
	require.NoError(t, err)
	b.configs = dynconfig.New(nil, broken, "1", brokertest.Log())
	assert.NoError(t, b.validateConfigs(false, map[string]string{outsidePassword: "no such word", "log.cleaner.threads": "2"}), "what is wrong already is no reason to refuse another change")
}

func TestCredentialsThatCouldNotBeReadAreReadForTheNextListener(t *testing.T) {
	zk, ctx := brokertest.Connect(t, zktest.Embedded(t)), t.Context()
	v, err := config.New(map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": config.ScramSHA256,
	})
	require.NoError(t, err)
	s, err := security.New(ctx, v, "", security.NewCredentials(zk, brokertest.Log()), nil, brokertest.Log())
	require.NoError(t, err)
	b := &Broker{zk: zk, configs: dynconfig.New(zk, v, "1", brokertest.Log()), security: s}
	require.ErrorIs(t, b.readCredentials(ctx), zkstate.ErrNoNode)
	require.NoError(t, zk.SetEntityConfig(ctx, zkstate.UserEntity, "alice", zkstate.EntityConfig{config.ScramSHA256: "salt=YQ==,stored_key=YQ==,server_key=YQ==,iterations=4096"}))
	require.NoError(t, b.readCredentials(ctx))
	_, known := b.security.Credentials().Lookup(config.ScramSHA256)("alice")
	assert.True(t, known)
}

func TestTheCleanerGetsTheBufferThatFitsTheMemoryLimit(t *testing.T) {
	defaults, err := config.New(nil)
	require.NoError(t, err)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(200 << 20))
	assert.EqualValues(t, 20<<20, cleanerConfig(defaults).DedupeBytes)
}
