package security

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/broker/zkwatch/dynconfig"
	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/security/ssl"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

const (
	testStores = "../../integration/pki/testdata/"
	plainUsers = config.PlainLoginModule + ` required username="broker" password="broker-secret" user_broker="broker-secret" user_alice="alice-secret";`
)

// anyIdentity holds the configs that allow a new certificate with different names, so that a test
// can replace the broker's key store with the client's.
var anyIdentity = map[string]string{"ssl.allow.dn.changes": "true", "ssl.allow.san.changes": "true"}

// securedManager returns a Manager with SASL_SSL between brokers and SSL for clients. An empty
// value in changes removes the config.
func securedManager(t *testing.T, changes map[string]string) (*Manager, error) {
	t.Helper()
	set := map[string]string{
		"listeners": "INSIDE://127.0.0.1:0,OUTSIDE://127.0.0.1:0", "listener.security.protocol.map": "INSIDE:SASL_SSL,OUTSIDE:SSL", "inter.broker.listener.name": "INSIDE",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "PLAIN", "connections.max.reauth.ms": "5000",
		"listener.name.inside.plain.sasl.jaas.config": plainUsers,
		"ssl.keystore.location":                       testStores + "broker.jks", "ssl.keystore.password": "sesame1",
		"ssl.truststore.location": testStores + "trust.jks", "ssl.truststore.password": "sesame1", "ssl.client.auth": "required",
	}
	for name, value := range changes {
		if set[name] = value; value == "" {
			delete(set, name)
		}
	}
	v, err := config.New(set)
	require.NoError(t, err)
	return New(t.Context(), v, config.ServerJavaOptions(), NewCredentials(nil, brokertest.Log()), nil, brokertest.Log())
}

func TestListenersFollowTheirConfigs(t *testing.T) {
	s, err := securedManager(t, nil)
	require.NoError(t, err)
	inside, outside := s.Listeners()[0], s.Listeners()[1]
	assert.Equal(t, tls.NoClientCert, currentTLS(inside).ClientAuth, "SASL authenticates the client")
	assert.Equal(t, tls.RequireAndVerifyClientCert, currentTLS(outside).ClientAuth)
	require.Len(t, s.authGate.Offers("INSIDE"), 2)
	assert.Empty(t, s.authGate.Offers("OUTSIDE"))
	assert.Equal(t, 5*time.Second, s.authGate.Offers("INSIDE")[1].Lifetime)
	_, proven, err := s.authGate.Offers("INSIDE")[0].Begin().Step([]byte("\x00alice\x00alice-secret"))
	require.NoError(t, err)
	assert.Equal(t, auth.Identity{User: "alice"}, proven)
	assert.True(t, s.UsesSCRAM())
	assert.Equal(t, "PLAIN", s.interBroker.SASL.Name())
	assert.Equal(t, "b1", s.interBroker.TLS("b1:9092").ServerName)

	s, err = securedManager(t, map[string]string{"listener.name.inside.ssl.client.auth": "requested", "sasl.enabled.mechanisms": "PLAIN"})
	require.NoError(t, err)
	assert.Equal(t, tls.VerifyClientCertIfGiven, currentTLS(s.Listeners()[0]).ClientAuth, "unless the listener itself asks for a certificate")
	assert.False(t, s.UsesSCRAM())
}

func TestTheControlPlaneIsSecuredByItsOwnListener(t *testing.T) {
	s, err := securedManager(t, nil)
	require.NoError(t, err)
	assert.Equal(t, "PLAIN", s.controlPlane.SASL.Name(), "that between brokers, where it has none")

	s, err = securedManager(t, map[string]string{"control.plane.listener.name": "OUTSIDE"})
	require.NoError(t, err)
	assert.Nil(t, s.controlPlane.SASL)
	assert.NotNil(t, s.controlPlane.TLS)
	assert.Equal(t, "PLAIN", s.interBroker.SASL.Name())
	require.NoError(t, s.ReloadTLS(s.values))
}

// currentTLS returns the TLS config that a listener uses.
func currentTLS(e *Listener) *tls.Config { return e.serverTLS.Load() }

func TestRemovedListenerNeedsNoKeyStore(t *testing.T) {
	s, err := securedManager(t, nil)
	require.NoError(t, err)
	dynamic := zkstate.EntityConfig{"listener.name.outside.ssl.keystore.location": "/nowhere"}
	stays, err := overridden(s.values, dynamic)
	require.NoError(t, err)
	require.Error(t, s.CheckTLS(stays))
	dynamic["listeners"] = "INSIDE://127.0.0.1:0"
	goes, err := overridden(s.values, dynamic)
	require.NoError(t, err)
	require.NoError(t, s.CheckTLS(goes))
}

func TestKeyStoresMayBeAlteredWhileTheBrokerRuns(t *testing.T) {
	s, err := securedManager(t, anyIdentity)
	require.NoError(t, err)
	shown := func(i int) []byte { return currentTLS(s.Listeners()[i]).Certificates[0].Certificate[0] }
	inside, outside := shown(0), shown(1)
	file := filepath.Join(t.TempDir(), "own.jks")
	copyFile := func(name string) {
		text, err := os.ReadFile(testStores + name)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, text, 0o600))
	}
	copyFile("client.jks")
	altered, err := overridden(s.values, zkstate.EntityConfig{"listener.name.outside.ssl.keystore.location": file})
	require.NoError(t, err)
	require.NoError(t, s.ReloadTLS(altered))
	assert.Equal(t, inside, shown(0))
	assert.NotEqual(t, outside, shown(1))
	assert.Equal(t, tls.RequireAndVerifyClientCert, currentTLS(s.Listeners()[1]).ClientAuth)

	copyFile("broker.jks")
	require.NoError(t, s.ReloadTLS(altered))
	assert.Equal(t, outside, shown(1), "the file is read again")

	require.NoError(t, os.WriteFile(file, []byte("no key store"), 0o600))
	assert.ErrorContains(t, s.ReloadTLS(altered), "listener OUTSIDE: ssl.keystore.location")
	assert.Equal(t, outside, shown(1))
}

func TestUsersMayComeFromTheJAASFileInKafkaOpts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	require.NoError(t, os.WriteFile(file, []byte("KafkaServer { "+plainUsers+" };"), 0o600))
	t.Setenv("KAFKA_OPTS", "-Dx=y -Djava.security.auth.login.config="+file)
	s, err := securedManager(t, map[string]string{"listener.name.inside.plain.sasl.jaas.config": ""})
	require.NoError(t, err)
	assert.NotNil(t, s.interBroker.SASL)
}

func TestInvalidSecurityConfigsFailTheStart(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	for want, changes := range map[string]map[string]string{
		"listener INSIDE: PLAIN has no users: listener.name.inside.plain.sasl.jaas.config":               {"listener.name.inside.plain.sasl.jaas.config": ""},
		"listener INSIDE: PLAIN has no users":                                                            {"listener.name.inside.plain.sasl.jaas.config": "org.example.Module required user_alice=alice-secret;"},
		"listener INSIDE: listener.name.inside.plain.sasl.jaas.config: JAAS":                             {"listener.name.inside.plain.sasl.jaas.config": "nonsense alice-secret"},
		"sasl.mechanism.inter.broker.protocol is SCRAM-SHA-512, but neither listener.name.inside.scram-": {"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512"},
		"listener OUTSIDE: ssl.keystore.location: open":                                                  {"listener.name.outside.ssl.keystore.location": "none.jks"},
		"listener OUTSIDE: ssl.principal.mapping.rules":                                                  {"listener.name.outside.ssl.principal.mapping.rules": "RULE:x"},
	} {
		_, err := securedManager(t, changes)
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "alice-secret")
	}
}

func TestPrincipalsAreNamedByTheRulesOfTheListener(t *testing.T) {
	store, err := ssl.Load("JKS", testStores+"client.jks", "sesame1", "")
	require.NoError(t, err)
	for rules, want := range map[string]string{"": `User:CN=client,OU=Tests,O=Barnabas\, the broker,C=AQ`, "RULE:^CN=(.*?),.*$/$1/U": "User:CLIENT"} {
		s, err := securedManager(t, map[string]string{"listener.name.outside.ssl.principal.mapping.rules": rules})
		require.NoError(t, err)
		p, err := s.Listeners()[1].Identify(store.Keys[0].Chain[0])
		require.NoError(t, err)
		assert.Equal(t, want, p.String())
	}
}

func TestCredentialsFollowUserConfigs(t *testing.T) {
	c := NewCredentials(nil, brokertest.Log())
	text := admin.NewScramCredential(admin.ScramSHA256, []byte("salt"), []byte("salted"), 4096).String()
	c.Update("a%40b", zkstate.EntityConfig{"SCRAM-SHA-256": text, "producer_byte_rate": "1"})
	found, known := c.Lookup("SCRAM-SHA-256")("a@b")
	assert.True(t, known)
	assert.Equal(t, 4096, found.Iterations)
	_, known = c.Lookup("SCRAM-SHA-512")("a@b")
	assert.False(t, known)
	c.Update("a%40b", zkstate.EntityConfig{"SCRAM-SHA-256": "nonsense"})
	_, known = c.Lookup("SCRAM-SHA-256")("a@b")
	assert.False(t, known)
	c.Update("a%40b", zkstate.EntityConfig{"SCRAM-SHA-256": text})
	c.Update("a%40b", zkstate.EntityConfig{})
	_, known = c.Lookup("SCRAM-SHA-256")("a@b")
	assert.False(t, known)
}

// overridden returns the static config with per-broker dynamic configs applied.
func overridden(static *config.Values, dynamic map[string]string) (*config.Values, error) {
	return dynconfig.New(nil, static, "1", brokertest.Log()).Proposed(false, dynamic)
}
