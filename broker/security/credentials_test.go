package security

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/config"
	"barnabas/zkstate"
)

func credentialConfig(salt string) zkstate.EntityConfig {
	return zkstate.EntityConfig{config.ScramSHA512: "salt=" + salt + ",stored_key=YQ==,server_key=YQ==,iterations=4096"}
}

func TestOnlyAKnownDeletionEndsACredential(t *testing.T) {
	c := NewCredentials(nil, brokertest.Log())
	add := func(user string) context.Context {
		c.Update(user, credentialConfig("YQ=="))
		credential, found := c.Lookup(config.ScramSHA512)(user)
		require.True(t, found)
		return credential.Deleted
	}
	alice := add("alice")
	c.Update("alice", credentialConfig("Yg=="))
	c.Update("alice", zkstate.EntityConfig{config.ScramSHA512: "malformed"})
	assert.NoError(t, alice.Err())
	c.Update("alice", zkstate.EntityConfig{"producer_byte_rate": "1"})
	assert.Error(t, alice.Err())
	assert.NoError(t, add("alice").Err(), "a new credential")

	denied, malformed, deleted, unlisted := add("denied"), add("malformed"), add("deleted"), add("unlisted")
	c.replace([]string{"denied", "malformed", "deleted"}, []zkstate.Result{{Err: zkstate.ErrNoAuth}, {Data: []byte("{")}, {Err: zkstate.ErrNoNode}})
	assert.NoError(t, denied.Err())
	assert.NoError(t, malformed.Err())
	assert.Error(t, deleted.Err())
	assert.Error(t, unlisted.Err())
}

func TestABrokerKeepsTheConnectionsOfItsOwnUser(t *testing.T) {
	s, err := securedManager(t, map[string]string{
		"sasl.mechanism.inter.broker.protocol":                config.ScramSHA512,
		"listener.name.inside.scram-sha-512.sasl.jaas.config": config.ScramLoginModule + ` required username="broker" password="p";`,
	})
	require.NoError(t, err)
	for user, kept := range map[string]bool{"broker": true, "alice": false} {
		s.credentials.Update(user, credentialConfig("YQ=="))
		credential, found := s.scramLookups(config.ScramSHA512).User(user)
		require.True(t, found)
		assert.Equal(t, kept, credential.Deleted == nil, user)
	}
}
