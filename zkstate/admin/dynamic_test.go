package admin_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

func TestConfigsOfKafka4AreRefusedUnlessTheyAreStoredAlready(t *testing.T) {
	const key = "cordoned.log.dirs"
	a, zk, _ := passwordAdmin(t, nil)
	assert.ErrorContains(t, editBroker(t, a, setTo(key, "/data")), "would have no effect: Set(cordoned.log.dirs)")
	require.NoError(t, zk.SetEntityConfig(t.Context(), zkstate.BrokerEntity, "1", zkstate.EntityConfig{key: "/data"}))
	assert.NoError(t, editBroker(t, a, setTo("log.cleaner.threads", "2"), setTo("plugin.key", "1")))
	assert.Error(t, editBroker(t, a, setTo(key, "*")))
	assert.NoError(t, editBroker(t, a, setTo(key, "")))
}
