package security

import (
	"crypto/x509"
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/config"
	"barnabas/integration/pki"
	"barnabas/zkstate"
)

// keyAndTrustStoreConfigs returns the configs for a key store and a trust store, with prefix before
// each name.
func keyAndTrustStoreConfigs(t *testing.T, prefix string, own pki.Identity, trusted ...pki.Identity) map[string]string {
	return map[string]string{
		prefix + "ssl.keystore.type": "PEM", prefix + "ssl.keystore.location": own.KeyStore(t), prefix + "ssl.keystore.password": "",
		prefix + "ssl.truststore.location": pki.TrustStore(t, trusted...),
	}
}

func TestUnusableInterBrokerCertificateFailsTheStart(t *testing.T) {
	root := pki.Root(t, "root")
	for want, own := range map[string]pki.Identity{
		"unknown authority": pki.Root(t, "other").Issue(t, "broker"),
		"has expired":       root.Issue(t, "broker", pki.Expired),
		"lacks clientAuth":  root.Issue(t, "broker", pki.Purposes(x509.ExtKeyUsageServerAuth)),
	} {
		configs := keyAndTrustStoreConfigs(t, "", own, root)
		configs["listener.name.inside.ssl.client.auth"] = "required"
		_, err := securedManager(t, configs)
		require.ErrorContains(t, err, "listener INSIDE: brokers cannot connect to each other")
		assert.ErrorContains(t, err, want)

		maps.Copy(configs, keyAndTrustStoreConfigs(t, "listener.name.inside.", root.Issue(t, "any host", pki.SHA1), root))
		delete(configs, "listener.name.inside.ssl.keystore.password")
		_, err = securedManager(t, configs)
		assert.NoError(t, err, "other listeners may trust other CAs than their own")
	}
}

func TestAKeyStoreIsReplacedOnlyByACompatibleOne(t *testing.T) {
	root, next := pki.Root(t, "root"), pki.Root(t, "next")
	s, err := securedManager(t, keyAndTrustStoreConfigs(t, "", root.Issue(t, "broker", pki.Loopback), root))
	require.NoError(t, err)
	alter := func(listener string, own pki.Identity, trusted ...pki.Identity) error {
		prefix := "listener.name." + listener + "."
		v, err := overridden(s.values, zkstate.EntityConfig{prefix + "ssl.keystore.location": own.KeyStore(t), prefix + "ssl.truststore.location": pki.TrustStore(t, trusted...)})
		require.NoError(t, err)
		return s.ReloadTLS(v)
	}
	assert.ErrorContains(t, alter("outside", root.Issue(t, "another", pki.Loopback), root), "ssl.allow.dn.changes")
	assert.ErrorContains(t, alter("outside", root.Issue(t, "broker"), root), "ssl.allow.san.changes")
	renewed := next.Issue(t, "broker", pki.Loopback)
	assert.NoError(t, alter("outside", renewed, next))
	assert.ErrorContains(t, alter("inside", renewed, root, next), "brokers cannot connect to each other", "the others do not trust the new CA yet")
	assert.NoError(t, alter("inside", root.Issue(t, "broker", pki.Loopback), root, next))
	assert.NoError(t, alter("inside", renewed, root, next))
}

func TestPasswordsOfAJAASFileAreThoseThatKafkaReads(t *testing.T) {
	file := pki.Write(t, "jaas.conf", []byte(`KafkaServer {
		`+config.PlainLoginModule+` required username="broker" password="b" user_alice="${alice.pw}";
		`+config.PlainLoginModule+` optional user_alice="second";
	};`))
	t.Setenv("KAFKA_JMX_OPTS", "-Djava.security.auth.login.config=="+file)
	t.Setenv("KAFKA_OPTS", "-Dalice.pw=overridden")
	t.Setenv("EXTRA_ARGS", "-name kafkaServer -Dalice.pw=right-one")
	s, err := securedManager(t, map[string]string{"listener.name.inside.plain.sasl.jaas.config": ""})
	require.NoError(t, err)
	for _, password := range []string{"right-one", "${alice.pw}", "overridden", "second"} {
		_, _, err := s.authGate.Offers("INSIDE")[0].Begin().Step([]byte("\x00alice\x00" + password))
		assert.Equal(t, password == "right-one", err == nil, password)
	}
}

func TestAnEmptyTrustStoreLocationDoesNotStandForThePublicCAs(t *testing.T) {
	v, err := config.New(map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.client.auth": "required", "ssl.truststore.location": "",
		"ssl.keystore.location": testStores + "broker.jks", "ssl.keystore.password": "sesame1",
	})
	require.NoError(t, err)
	_, err = New(t.Context(), v, config.ServerJavaOptions(), NewCredentials(nil, brokertest.Log()), nil, brokertest.Log())
	assert.ErrorContains(t, err, "listener SSL: ssl.truststore.location: is empty")
}
