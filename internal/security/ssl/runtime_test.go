package ssl

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/pki"
)

// pairs parses text of the form "NAME=VALUE; NAME=VALUE" into a map.
func pairs(text string) map[string]string {
	set := map[string]string{}
	for pair := range strings.SplitSeq(text, "; ") {
		name, value, _ := strings.Cut(pair, "=")
		set[name] = value
	}
	return set
}

func TestTheJVMsTrustStoreAppliesIfNoneIsConfigured(t *testing.T) {
	ours, other := pki.Root(t, "ours"), pki.Root(t, "other")
	r := Runtime{System: map[string]string{
		"javax.net.ssl.trustStore": pki.TrustStore(t, ours), "javax.net.ssl.trustStorePassword": pki.Password,
		"javax.net.ssl.keyStore": ours.Issue(t, "default").Bundle(t), "javax.net.ssl.keyStorePassword": pki.Password,
	}}
	server, err := r.Server(storeSettings(t, ours.Issue(t, "broker"), nil), "required")
	require.NoError(t, err)
	assert.NoError(t, Handshake(clientPresenting(ours.Issue(t, "app")), server))
	assert.Error(t, Handshake(clientPresenting(other.Issue(t, "app")), server))

	client, err := r.Client(settingsOf(nil))
	require.NoError(t, err)
	assert.ErrorContains(t, Handshake(client("b:1"), server), "didn't provide a certificate", "Kafka's clients ignore the JVM's key store")
	https, err := r.HTTPSClient("broker:1")
	require.NoError(t, err)
	assert.NoError(t, Handshake(https, server))

	r.System["https.protocols"], r.System["jdk.tls.server.enableSessionTicketExtension"] = "TLSv1.2", "false"
	https, err = r.HTTPSClient("broker:1")
	require.NoError(t, err)
	assert.EqualValues(t, tls.VersionTLS12, https.MaxVersion)

	server, err = r.Server(storeSettings(t, ours.Issue(t, "broker"), nil, other), "required")
	require.NoError(t, err)
	assert.Error(t, Handshake(clientPresenting(ours.Issue(t, "app")), server), "Kafka's own trust store comes first")
	assert.True(t, server.SessionTicketsDisabled)
}

func TestUnsupportedTLSRestrictionsAreRefused(t *testing.T) {
	own := pki.Identity{}.Issue(t, "broker")
	for _, c := range []struct{ configs, system, security, want string }{
		{configs: "ssl.trustmanager.algorithm=Spiffe", want: "ssl.trustmanager.algorithm"},
		{configs: "ssl.keymanager.algorithm=Spiffe", want: "ssl.keymanager.algorithm"},
		{configs: "ssl.secure.random.implementation=PKCS11", want: "ssl.secure.random.implementation"},
		{configs: "security.providers=org.example.Fips", want: "security.providers"},
		{configs: "ssl.protocol=DTLS", want: "ssl.protocol"},
		{configs: "ssl.enabled.protocols=TLSv1.2,TLS1.3", want: "TLS1.3 is unknown"},
		{configs: "ssl.truststore.password=secret", want: "ssl.truststore.location: is missing"},
		{configs: "ssl.cipher.suites=TLS_AES_256_GCM_SHA384,ECDHE-RSA-AES256-GCM-SHA384", want: "ECDHE-RSA-AES256-GCM-SHA384 is not a cipher suite"},
		{configs: "ssl.cipher.suites=TLS_AES_256_GCM_SHA384; ssl.enabled.protocols=TLSv1.2", want: "no usable suite belongs to a protocol"},
		{configs: "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", want: "no usable suite fits the key"},
		{configs: "ssl.enabled.protocols=TLSv1.1,TLSv1.3", security: tlsDisabled + "=", want: "skipping a version between TLSv1.1 and TLSv1.3"},
		{system: "com.sun.net.ssl.checkRevocation=TRUE", want: "-Dcom.sun.net.ssl.checkRevocation"},
		{system: "jdk.tls.server.SignatureSchemes=ed25519", want: "-Djdk.tls.server.SignatureSchemes"},
		{system: "jdk.tls.allowLegacyMasterSecret=false", want: "-Djdk.tls.allowLegacyMasterSecret"},
		{system: "jdk.tls.namedGroups=ffdhe2048", want: "-Djdk.tls.namedGroups"},
		{system: "javax.net.ssl.trustStore=/is/not/there", want: "-Djavax.net.ssl.trustStore: open"},
		{system: "javax.net.ssl.trustStore=NONE", want: "-Djavax.net.ssl.trustStore"},
		{system: "javax.net.ssl.trustStore=" + storesDir + "trust.p12", want: "-Djavax.net.ssl.trustStorePassword"},
		{system: "javax.net.ssl.trustStoreProvider=BCFIPS", want: "-Djavax.net.ssl.trustStoreProvider"},
		{security: "ssl.TrustManagerFactory.algorithm=Spiffe", want: "ssl.TrustManagerFactory.algorithm"},
		{security: tlsDisabled + "=EC keySize < 384", want: "ssl.keystore.location: certificate \"CN=broker\" has an EC key of 256 bits"},
		{security: tlsDisabled + "=RSASSA-PSS", want: `"RSASSA-PSS" cannot be disabled`},
		{security: certPathDisabled + "=RSA keySize about 2048", want: "invalid keySize"},
	} {
		_, err := Runtime{System: pairs(c.system), Security: pairs(c.security)}.Server(storeSettings(t, own, pairs(c.configs)), "")
		assert.ErrorContains(t, err, c.want)
	}
	harmless := Runtime{System: pairs("com.sun.net.ssl.checkRevocation=false; jdk.tls.ephemeralDHKeySize=2048; jdk.tls.rejectClientInitiatedRenegotiation=true"), Security: map[string]string{
		tlsDisabled:      "SSLv3, TLSv1, TLSv1.1, DTLSv1.0, RC4, DES, MD5withRSA, DH keySize < 1024, EC keySize < 224, 3DES_EDE_CBC, anon, NULL, ECDH, rsa_pkcs1_sha1 usage HandshakeSignature",
		certPathDisabled: "MD2, MD5, SHA1 jdkCA & usage TLSServer, RSA keySize < 1024, SHA1 usage SignedJAR & denyAfter 2019-01-01",
	}}
	root := pki.Root(t, "root")
	configs := pairs("ssl.provider=SunJSSE; ssl.trustmanager.algorithm=SunX509; ssl.keymanager.algorithm=PKIX; ssl.secure.random.implementation=SHA1PRNG; ssl.protocol=TLS")
	server, err := harmless.Server(storeSettings(t, own, configs, root), "required")
	require.NoError(t, err)
	assert.Nil(t, server.CipherSuites)
	assert.NoError(t, Handshake(clientPresenting(root.Issue(t, "app", pki.SHA1)), server))
}

func TestAHandshakeAgreesOnlyOnWhatIsAllowed(t *testing.T) {
	root := pki.Root(t, "root")
	own, app := root.Issue(t, "broker"), root.Issue(t, "app", pki.SHA1)
	const gcm = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	for _, c := range []struct {
		configs, system, security string
		newest                    uint16 // the highest TLS version that the client offers
		want, warning             string
	}{
		{configs: "ssl.cipher.suites=TLS_AES_256_GCM_SHA384", want: "TLS 1.3 TLS_AES_256_GCM_SHA384"},
		{configs: "ssl.cipher.suites=TLS_AES_256_GCM_SHA384", system: "jdk.tls.namedGroups=secp384r1", want: "TLS 1.3 TLS_AES_256_GCM_SHA384 CurveP384"},
		{configs: "ssl.cipher.suites=TLS_AES_256_GCM_SHA384", newest: tls.VersionTLS12, want: "unsupported versions"},
		{system: "jdk.tls.server.cipherSuites=TLS_AES_256_GCM_SHA384", want: "TLS 1.3 TLS_AES_256_GCM_SHA384"},
		{configs: "ssl.cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384," + gcm, want: "TLS 1.2 " + gcm, warning: "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384 is not supported"},
		{configs: "ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1", newest: tls.VersionTLS11, want: "unsupported versions", warning: "TLSv1.1 is disabled"},
		{configs: "ssl.enabled.protocols=TLSv1.2,SSLv2Hello", want: "TLS 1.2", warning: "SSLv2Hello"},
		{configs: "ssl.enabled.protocols=TLSv1.2,TLSv1.1", security: tlsDisabled + "=SSLv3", newest: tls.VersionTLS11, want: "TLS 1.1"},
		{security: tlsDisabled + "=TLSv1.3, AES_128_GCM, ChaCha20-Poly1305, TLS_*_CBC_*", want: "TLS 1.2 " + gcm, warning: "TLSv1.3 is disabled"},
		{security: certPathDisabled + "=SHA1", want: `"SHA1" in jdk.certpath.disabledAlgorithms`},
		{security: certPathDisabled + "=EC keySize <= 256", want: "EC key of 256 bits"},
		{system: tlsDisabled + "=TLSv1.3", want: "TLS 1.3", warning: "-Djdk.tls.disabledAlgorithms has no effect"},
		{system: "jdk.tls.maxCertificateChainLength=1", want: "sent 2 certificates"},
	} {
		var got, warnings string
		r := Runtime{System: pairs(c.system), Security: pairs(c.security), Warn: func(message string) { warnings += message }}
		server, err := r.Server(storeSettings(t, own, pairs(c.configs), root), "required")
		require.NoError(t, err, "%+v", c)
		client := clientPresenting(app)
		client.MaxVersion = c.newest
		client.VerifyConnection = func(state tls.ConnectionState) error {
			got = tls.VersionName(state.Version) + " " + tls.CipherSuiteName(state.CipherSuite) + " " + state.CurveID.String()
			return nil
		}
		if err := Handshake(client, server); err != nil {
			got = err.Error()
		}
		assert.Contains(t, got, c.want, "%+v", c)
		assert.Contains(t, warnings, c.warning)
		assert.Equal(t, c.warning == "", warnings == "", warnings)
	}
}

func TestAClientRefusesASuiteThatItDoesNotList(t *testing.T) {
	own := pki.Identity{}.Issue(t, "broker")
	server, err := Runtime{}.Server(storeSettings(t, own, pairs("ssl.cipher.suites=TLS_AES_128_GCM_SHA256")), "")
	require.NoError(t, err)
	client, err := Runtime{}.Client(storeSettings(t, own, pairs("ssl.cipher.suites=TLS_AES_256_GCM_SHA384"), own))
	require.NoError(t, err)
	assert.ErrorIs(t, Handshake(client("b:1"), server), ErrCipherSuite)

	client, err = Runtime{}.Client(settingsOf(pairs("ssl.protocol=TLSv1.2")))
	require.NoError(t, err)
	assert.EqualValues(t, tls.VersionTLS12, client("b:1").MaxVersion)
}

func TestPropertiesOfZooKeepersClient(t *testing.T) {
	configs := settingsOf(pairs("zookeeper.ssl.client.enable=true; zookeeper.ssl.truststore.location=" + storesDir + "trust.p12"))
	_, err := Runtime{System: pairs("zookeeper.ssl.trustStore.passwordPath=" + pki.Write(t, "password", []byte("sesame1\n")))}.ZooKeeper(configs)
	assert.NoError(t, err)
	for _, property := range []string{"zookeeper.ssl.context.supplier.class", "com.sun.net.ssl.checkRevocation"} {
		_, err = Runtime{System: pairs(property + "=true")}.ZooKeeper(configs)
		require.Error(t, err)
		assert.Regexp(t, "^-D"+property, err.Error())
	}
}
