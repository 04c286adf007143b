package dynconfig

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const outsidePassword = "listener.name.outside.ssl.keystore.password"

func TestPasswordsAreReencryptedWhenTheSecretChanges(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	ctx := brokertest.Context(t, time.Minute)
	require.NoError(t, zk.MakePersistentPaths(ctx))
	live := func(secret, old string) *Manager {
		set := map[string]string{"password.encoder.secret": secret, "password.encoder.iterations": "1024", "password.encoder.old.secret": old}
		v, err := config.New(set)
		require.NoError(t, err)
		m := New(zk, v, "1", brokertest.Log())
		require.NoError(t, m.Reencrypt(ctx))
		require.NoError(t, m.Load(ctx))
		return m
	}
	first := live("one", "")
	text, err := first.passwords.Encode("sesame1")
	require.NoError(t, err)
	require.NoError(t, zk.SetEntityConfig(ctx, zkstate.BrokerEntity, "1", zkstate.EntityConfig{outsidePassword: text, "log.cleaner.threads": "2"}))
	stored := func() string {
		c, _, err := zk.EntityConfig(ctx, zkstate.BrokerEntity, "1")
		require.NoError(t, err)
		assert.Equal(t, "2", c["log.cleaner.threads"])
		return c[outsidePassword]
	}
	assert.Equal(t, "sesame1", live("one", "").Values().String(outsidePassword))
	assert.Equal(t, text, stored(), "nothing is written without need")

	without := live("two", "").Values()
	assert.Empty(t, without.String(outsidePassword), "another secret opens nothing")
	assert.EqualValues(t, 2, without.Int("log.cleaner.threads"), "the rest holds")

	assert.Equal(t, "sesame1", live("two", "one").Values().String(outsidePassword))
	renewed := stored()
	assert.NotEqual(t, text, renewed)
	assert.Equal(t, "sesame1", live("two", "one").Values().String(outsidePassword), "the old secret may still be there at the next start")
	assert.Equal(t, renewed, stored())
	assert.Empty(t, live("one", "").Values().String(outsidePassword))
}
