package broker

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/internal/brokertest"
	"barnabas/broker/internal/dynconfig"
)

func TestDynamicConfigsThatCannotBeAppliedAreRejected(t *testing.T) {
	s, err := secured(t, anyIdentity)
	require.NoError(t, err)
	l := dynconfig.New(nil, s.values, "1", brokertest.Log())
	const outsidePassword = "listener.name.outside.ssl.keystore.password"
	b := &Broker{values: s.values, configs: l, security: s}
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
