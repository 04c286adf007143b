package ssl

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"maps"
	"math/big"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func settingsOf(set map[string]string) Settings { return func(name string) string { return set[name] } }

func textOf(t *testing.T, file string) string {
	text, err := os.ReadFile(storesDir + file)
	require.NoError(t, err)
	return string(text)
}

// brokerSettingsWith returns a broker's configs with changes applied; "" removes a config.
func brokerSettingsWith(changes map[string]string) Settings {
	set := map[string]string{"ssl.keystore.location": storesDir + "broker.jks", "ssl.keystore.password": "sesame1", "ssl.truststore.location": storesDir + "trust.jks"}
	maps.Copy(set, changes)
	return settingsOf(set)
}

func TestErrorsNameTheInvalidConfig(t *testing.T) {
	for want, changes := range map[string]map[string]string{
		"ssl.keystore.location: a listener with TLS needs a key store":              {"ssl.keystore.location": ""},
		"ssl.keystore.location: open ":                                              {"ssl.keystore.location": "none.jks"},
		"ssl.keystore.location: " + storesDir + "ca.pem: the file is in PEM format": {"ssl.keystore.location": storesDir + "ca.pem"},
		"ssl.keystore.password: is missing":                                         {"ssl.keystore.password": ""},
		"ssl.keystore.password: cannot be used with PEM":                            {"ssl.keystore.type": "PEM"},
		"ssl.keystore.location: holds no private key":                               {"ssl.keystore.type": "PEM", "ssl.keystore.location": storesDir + "ca.pem", "ssl.keystore.password": ""},
		"ssl.keystore.type: must be PEM when ssl.keystore.key is set":               {"ssl.keystore.key": "x"},
		"ssl.keystore.key and ssl.keystore.certificate.chain":                       {"ssl.keystore.type": "PEM", "ssl.keystore.key": "x"},
		"ssl.truststore.location: " + storesDir + "trust.jks: wrong password":       {"ssl.truststore.password": "simsim"},
		"ssl.truststore.type: must be PEM when ssl.truststore.certificates is set":  {"ssl.truststore.certificates": "x"},
		"ssl.enabled.protocols: no protocol is left (SSLv3 is not supported)":       {"ssl.enabled.protocols": "SSLv3"},
		"ssl.enabled.protocols: no protocol is left (TLSv1.1 is disabled":           {"ssl.enabled.protocols": "TLSv1.1"},
		"ssl.cipher.suites: no cipher suite is left (TLS_DHE_RSA_WITH_AES_256":      {"ssl.cipher.suites": "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"},
		"ssl.provider: BCFIPS is Java code":                                         {"ssl.provider": "BCFIPS"},
		`ssl.client.auth: "maybe" must be none, requested or required`:              {"auth": "maybe"},
		"ssl.keystore.location: key store type BCFKS is not supported":              {"ssl.keystore.type": "BCFKS"},
	} {
		s := brokerSettingsWith(changes)
		_, err := Runtime{}.Server(s, s("auth"))
		assert.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "sesame1")
	}
	_, err := Runtime{}.Client(brokerSettingsWith(map[string]string{"ssl.endpoint.identification.algorithm": "LDAPS"}))
	assert.ErrorContains(t, err, "ssl.endpoint.identification.algorithm")
}

func TestProtocolsAndCipherSuitesAreThoseThatAreNamed(t *testing.T) {
	c, err := Runtime{}.Server(brokerSettingsWith(map[string]string{"ssl.enabled.protocols": "TLSv1.2", "ssl.cipher.suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"}), "Required")
	require.NoError(t, err)
	assert.EqualValues(t, tls.VersionTLS12, c.MinVersion)
	assert.EqualValues(t, tls.VersionTLS12, c.MaxVersion)
	assert.Equal(t, []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256}, c.CipherSuites)
	assert.Equal(t, tls.RequireAndVerifyClientCert, c.ClientAuth)
	c, err = Runtime{}.Server(brokerSettingsWith(nil), "")
	require.NoError(t, err)
	assert.EqualValues(t, tls.VersionTLS12, c.MinVersion)
	assert.EqualValues(t, tls.VersionTLS13, c.MaxVersion)
	assert.Nil(t, c.CipherSuites)
	assert.Equal(t, tls.NoClientCert, c.ClientAuth)
}

func TestKeysAndCertificatesMayBeInlinePEM(t *testing.T) {
	c, err := Runtime{}.Server(settingsOf(map[string]string{
		"ssl.keystore.type": "PEM", "ssl.keystore.key": textOf(t, "broker-key.pem"), "ssl.keystore.certificate.chain": textOf(t, "broker.pem"),
		"ssl.truststore.type": "PEM", "ssl.truststore.certificates": textOf(t, "ca.pem"),
	}), "required")
	require.NoError(t, err)
	assert.Len(t, c.Certificates, 1)
	assert.NotNil(t, c.ClientCAs)
}

// handshakeWith runs a handshake between a client and a server with this certificate.
func handshakeWith(t *testing.T, client *tls.Config, server tls.Certificate) error {
	t.Helper()
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	deadline := time.Now().Add(10 * time.Second)
	require.NoError(t, errors.Join(a.SetDeadline(deadline), b.SetDeadline(deadline)))
	done := make(chan struct{})
	go func() {
		defer close(done)
		// only the client's result matters
		_ = tls.Server(b, &tls.Config{Certificates: []tls.Certificate{server}}).Handshake()
		_ = b.Close()
	}()
	err := tls.Client(a, client).Handshake()
	_ = a.Close()
	<-done
	return err
}

// selfSigned creates a key and a self-signed certificate from a template.
func selfSigned(t *testing.T, template x509.Certificate) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template.SerialNumber, template.NotAfter = big.NewInt(1), time.Now().Add(time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, &key.PublicKey, key)
	require.NoError(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func TestAClientVerifiesTheBrokersHostName(t *testing.T) {
	s, err := Load("JKS", storesDir+"broker.jks", "sesame1", "")
	require.NoError(t, err)
	broker := s.Keys[0].Certificate()
	named, err := Runtime{}.Client(brokerSettingsWith(map[string]string{"ssl.endpoint.identification.algorithm": "HTTPS"}))
	require.NoError(t, err)
	for addr, fits := range map[string]bool{"127.0.0.1:9092": true, "localhost:9092": true, "localhost": true, "127.0.0.2:9092": false, "kafka.example.com:9092": false} {
		err := handshakeWith(t, named(addr), broker)
		assert.Equal(t, fits, err == nil, "%s: %v", addr, err)
	}
	anyName, err := Runtime{}.Client(brokerSettingsWith(nil))
	require.NoError(t, err)
	assert.NoError(t, handshakeWith(t, anyName("kafka.example.com:9092"), broker))

	stranger := selfSigned(t, x509.Certificate{DNSNames: []string{"kafka.example.com"}})
	assert.ErrorContains(t, handshakeWith(t, anyName("kafka.example.com:9092"), stranger), "unknown authority")
}

// By default keytool creates certificates without subject alternative names. Java then matches the
// host against the common name.
func TestTheHostIsMatchedAgainstTheCommonNameWithoutSANs(t *testing.T) {
	for _, c := range []struct {
		template x509.Certificate
		host     string
		fits     bool
	}{
		{x509.Certificate{Subject: pkix.Name{CommonName: "kafka.example.com"}}, "kafka.example.com", true},
		{x509.Certificate{Subject: pkix.Name{CommonName: "*.example.com"}}, "kafka.example.com", true},
		{x509.Certificate{Subject: pkix.Name{CommonName: "other.example.com"}}, "kafka.example.com", false},
		{x509.Certificate{Subject: pkix.Name{CommonName: "kafka.example.com"}, IPAddresses: []net.IP{{10, 0, 0, 1}}}, "kafka.example.com", true},
		{x509.Certificate{Subject: pkix.Name{CommonName: "10.0.0.1"}}, "10.0.0.1", false},
		{x509.Certificate{Subject: pkix.Name{CommonName: "kafka.example.com"}, DNSNames: []string{"other.example.com"}}, "kafka.example.com", false},
	} {
		cert := selfSigned(t, c.template)
		leaf, err := x509.ParseCertificate(cert.Certificate[0])
		require.NoError(t, err)
		err = verifyHost(leaf, c.host)
		assert.Equal(t, c.fits, err == nil, "%v for %s: %v", c.template.Subject, c.host, err)
	}
}
