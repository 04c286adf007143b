package ssl

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/pki"
)

// storeSettings returns the configs for a key store and a trust store, plus those in more.
func storeSettings(t *testing.T, own pki.Identity, more map[string]string, trusted ...pki.Identity) Settings {
	set := map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.location": own.KeyStore(t)}
	if len(trusted) > 0 {
		set["ssl.truststore.location"], set["ssl.truststore.password"] = pki.TrustStore(t, trusted...), pki.Password
	}
	maps.Copy(set, more)
	return settingsOf(set)
}

func clientPresenting(id pki.Identity) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS10, GetClientCertificate: id.Present}
}

func TestClientCertificatesGetKafkasVerdictAndPrincipal(t *testing.T) {
	m := pki.NewMatrix(t)
	for _, auth := range []string{"required", "requested"} {
		server, err := Runtime{}.Server(storeSettings(t, m.Root.Issue(t, "broker"), nil, m.Trusted...), auth)
		require.NoError(t, err)
		assert.Equal(t, auth == "requested", Handshake(clientPresenting(pki.Identity{}), server) == nil, "without a certificate")
		for _, c := range m.Clients {
			err := Handshake(clientPresenting(c.Identity), server)
			if c.Principal == "" || c.Stricter {
				assert.ErrorContains(t, err, "certificate", c.Name)
				continue
			}
			assert.NoError(t, err, c.Name)
			name, err := DistinguishedName(c.Chain[0].RawSubject)
			require.NoError(t, err)
			assert.Equal(t, c.Principal, name, c.Name)
		}
	}
}

func TestAClientChecksWhatTheServersCertificateIsFor(t *testing.T) {
	root, expired := pki.Root(t, "root"), pki.Root(t, "expired", pki.Expired)
	rsa, keyTransport := pki.RSA(t, 2048), map[string]string{"ssl.cipher.suites": "TLS_RSA_WITH_AES_128_GCM_SHA256"}
	for _, c := range []struct {
		own     pki.Identity
		configs map[string]string
		want    string
	}{
		{root.Issue(t, "b", pki.SHA1), nil, ""},
		{expired.Issue(t, "b"), nil, ""},
		{root.Issue(t, "b", pki.Expired), nil, "expired"},
		{root.Issue(t, "b", pki.Purposes(x509.ExtKeyUsageClientAuth)), nil, "lacks serverAuth"},
		{root.Issue(t, "b", rsa, pki.Usage(x509.KeyUsageKeyEncipherment)), nil, "lacks digitalSignature"},
		{root.Issue(t, "b", rsa, pki.Usage(x509.KeyUsageKeyEncipherment)), keyTransport, ""},
		{root.Issue(t, "b", rsa, pki.Usage(x509.KeyUsageDigitalSignature)), keyTransport, "lacks keyEncipherment"},
	} {
		configs := storeSettings(t, c.own, c.configs, root, expired)
		server, err := Runtime{}.Server(configs, "")
		require.NoError(t, err)
		client, err := Runtime{}.Client(configs)
		require.NoError(t, err)
		if err = Handshake(client("b:1"), server); c.want == "" {
			assert.NoError(t, err)
		} else {
			assert.ErrorContains(t, err, c.want)
		}
	}
}

func TestAResumedSessionIsVerifiedByTheCurrentTrustStore(t *testing.T) {
	first, second := pki.Root(t, "first"), pki.Root(t, "second")
	var current *tls.Config
	listener := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) { return current.GetConfigForClient(hello) }}
	client, resumed := clientPresenting(first.Issue(t, "app")), false
	client.ServerName, client.MaxVersion, client.ClientSessionCache = "b", tls.VersionTLS12, tls.NewLRUClientSessionCache(1)
	client.VerifyConnection = func(state tls.ConnectionState) error { resumed = state.DidResume; return nil }
	trust := func(root pki.Identity) {
		var err error
		current, err = Runtime{}.Server(storeSettings(t, first.Issue(t, "b"), nil, root), "required")
		require.NoError(t, err)
	}
	trust(first)
	require.NoError(t, Handshake(client, listener))
	require.NoError(t, Handshake(client, listener))
	require.True(t, resumed)
	trust(second)
	assert.ErrorContains(t, Handshake(client, listener), "unknown authority")
}

func TestOtherCertificatesInAnOpenSSLBundleAreNotTrusted(t *testing.T) {
	s, err := Load("PKCS12", pki.Identity{}.Issue(t, "own").Bundle(t, pki.Root(t, "root").Chain[0]), pki.Password, "")
	require.NoError(t, err)
	assert.Len(t, s.Keys, 1)
	assert.Empty(t, s.Trusted)
}

func TestMappingRulesChangeCaseAsJavaDoes(t *testing.T) {
	m, err := ParseMapping("RULE:CN=(.*)/$1/U,RULE:O=(.*)/$1/L")
	require.NoError(t, err)
	for name, want := range map[string]string{"CN=Straße": "STRASSE", "O=İZ": "i\u0307z"} {
		got, err := m.Name(name)
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
}
