package dynconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/config"
	"barnabas/zkstate"
)

func TestConfigChangesAreLoggedWithoutPasswords(t *testing.T) {
	assert.Equal(t, "config overrides removed", describeTopic(nil))
	assert.Equal(t, "config overrides set to cleanup.policy=compact, retention.ms=5, unknown=[hidden]",
		describeTopic(zkstate.EntityConfig{"retention.ms": "5", "cleanup.policy": "compact", "unknown": "sesame"}))
	assert.Equal(t, "dynamic configs set to leader.replication.throttled.rate=9, num.io.threads=4",
		describeBroker(zkstate.EntityConfig{"num.io.threads": "4", LeaderRate: "9"}))
	for _, key := range []string{
		"listener.name.a.ssl.keystore.password", "listener.name.a.plain.sasl.jaas.config", "ssl.keystore.key",
		"password.encoder.secret", "sasl.oauthbearer.token.endpoint.url", "plugin.secret",
	} {
		assert.Equal(t, "dynamic configs set to "+key+"=[hidden]", describeBroker(zkstate.EntityConfig{key: "sesame"}))
	}
	assert.Equal(t, "quotas set to producer_byte_rate=1", describeQuotas(zkstate.EntityConfig{"producer_byte_rate": "1", config.ScramSHA256: "sesame"}))
	assert.Equal(t, "configs changed; it has no quotas", describeQuotas(zkstate.EntityConfig{config.ScramSHA256: "sesame"}))
}
