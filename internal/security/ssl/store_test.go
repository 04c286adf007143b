package ssl

import (
	"bytes"
	"crypto/ecdsa"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// storesDir is the directory of the key stores that keytool and openssl created for the integration
// tests.
const storesDir = "../../../integration/pki/testdata/"

func TestKeyStoresOfEachKindHoldTheSameKey(t *testing.T) {
	var private *ecdsa.PrivateKey
	for _, c := range []struct{ kind, file, password, keyPassword string }{
		{"JKS", "broker.jks", "sesame1", ""}, {"jks", "broker.jks", "sesame1", "sesame1"}, {"PKCS12", "broker.p12", "sesame1", ""},
		{"PKCS12", "broker.jks", "sesame1", ""}, {"JKS", "broker.p12", "sesame1", "sesame1"}, {"PEM", "broker.pem", "", "sesame1"},
	} {
		s, err := Load(c.kind, storesDir+c.file, c.password, c.keyPassword)
		require.NoError(t, err, c)
		require.Len(t, s.Keys, 1)
		require.True(t, s.Keys[0].matchesCertificate(), c)
		require.Len(t, s.Keys[0].Chain, 2, "the broker's and the authority's")
		found, ok := s.Keys[0].Private.(*ecdsa.PrivateKey)
		require.True(t, ok)
		if private == nil {
			private = found
		}
		assert.True(t, private.Equal(found), c)
	}
	for _, c := range []struct{ kind, file, password string }{{"JKS", "trust.jks", "sesame1"}, {"JKS", "trust.jks", ""}, {"PKCS12", "trust.p12", "sesame1"}, {"PEM", "ca.pem", ""}} {
		s, err := Load(c.kind, storesDir+c.file, c.password, "")
		require.NoError(t, err, c)
		require.Len(t, s.Trusted, 1)
		assert.Equal(t, "ca", s.Trusted[0].Subject.CommonName)
	}
}

// Kafka's documentation continues a PEM value over several lines with backslashes, so the parsed
// value has no line breaks.
func TestPEMOnOneLine(t *testing.T) {
	text, err := os.ReadFile(storesDir + "broker.pem")
	require.NoError(t, err)
	for _, separator := range []string{" ", "", "\n    "} {
		line := bytes.ReplaceAll(text, []byte("\n"), []byte(separator))
		s, err := parsePEM(line, line, "sesame1")
		require.NoError(t, err, "%q", separator)
		assert.Len(t, s.Trusted, 2)
		assert.True(t, len(s.Keys) == 1 && s.Keys[0].matchesCertificate())
	}
}

func TestPEMInUTF16(t *testing.T) {
	text, err := os.ReadFile(storesDir + "broker.pem")
	require.NoError(t, err)
	wide := []byte{0xff, 0xfe}
	for _, b := range text {
		wide = append(wide, b, 0)
	}
	path := filepath.Join(t.TempDir(), "wide.pem")
	require.NoError(t, os.WriteFile(path, wide, 0o600))
	s, err := Load("PEM", path, "", "sesame1")
	require.NoError(t, err)
	assert.Len(t, s.Trusted, 2)
	assert.True(t, len(s.Keys) == 1 && s.Keys[0].matchesCertificate())
}

func TestKeysInPEMMayBeEncryptedInTheOldWayAndTheNew(t *testing.T) {
	for _, file := range []string{"broker.pem", "client.pem"} {
		s, err := Load("PEM", storesDir+file, "", "sesame1")
		require.NoError(t, err, file)
		assert.True(t, s.Keys[0].matchesCertificate())
		_, err = Load("PEM", storesDir+file, "", "simsim")
		assert.ErrorIs(t, err, ErrPassword, file)
	}
}

func TestAKeyStoreThatCannotBeReadIsNamed(t *testing.T) {
	for _, c := range []struct {
		kind, file, password, keyPassword string
		want                              string
	}{
		{"JKS", "broker.jks", "simsim", "", "wrong password"}, {"JKS", "broker.jks", "sesame1", "simsim", "wrong password"}, {"PKCS12", "broker.p12", "simsim", "", "wrong password"},
		{"PKCS12", "broker.p12", "sesame1", "simsim", "key password differs from the store password"}, {"PKCS12", "make.sh", "sesame1", "", "not a key store"}, {"PEM", "make.sh", "", "", "no certificate"},
		{"BCFKS", "broker.jks", "sesame1", "", "type BCFKS"}, {"JKS", "none.jks", "x", "", "no such file"},
	} {
		_, err := Load(c.kind, storesDir+c.file, c.password, c.keyPassword)
		assert.ErrorContains(t, err, c.want, c)
	}
}

func FuzzPEM(f *testing.F) {
	f.Add([]byte("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"), "x")
	f.Fuzz(func(t *testing.T, text []byte, password string) { _, _ = parsePEM(text, text, password) })
}

func FuzzDecryptKey(f *testing.F) {
	f.Add([]byte{0x30, 0x00}, "x")
	f.Fuzz(func(t *testing.T, der []byte, password string) { _, _ = decryptKey(der, password) })
}

// together.p12 was created with keytool by the steps in Kafka's documentation: generate a key,
// import the CA as trusted, and import the key's signed certificate.
func TestOneFileMayBeKeyStoreAndTrustStore(t *testing.T) {
	s, err := Load("PKCS12", "testdata/together.p12", "sesame1", "")
	require.NoError(t, err)
	require.True(t, s.Keys[0].matchesCertificate())
	require.Len(t, s.Keys[0].Chain, 2)
	assert.Equal(t, "server", s.Keys[0].Chain[0].Subject.CommonName)
	assert.Equal(t, "ca", s.Keys[0].Chain[1].Subject.CommonName)
	require.Len(t, s.Trusted, 1)
	assert.Equal(t, "ca", s.Trusted[0].Subject.CommonName)
}

// two-keys.p12 was made by keytool: -genkeypair twice, and -importcert.
func TestAPKCS12StoreMayHoldSeveralKeys(t *testing.T) {
	s, err := Load("PKCS12", "testdata/two-keys.p12", "sesame1", "")
	require.NoError(t, err)
	var names []string
	for _, key := range s.Keys {
		require.True(t, key.matchesCertificate())
		require.Len(t, key.Chain, 1)
		names = append(names, key.Chain[0].Subject.CommonName)
	}
	assert.Equal(t, []string{"ec", "rsa"}, names)
	require.Len(t, s.Trusted, 1)
	assert.Equal(t, "ca", s.Trusted[0].Subject.CommonName)

	file, err := os.ReadFile("testdata/two-keys.p12")
	require.NoError(t, err)
	_, err = parsePKCS12(file, "simsim", "simsim")
	assert.ErrorIs(t, err, ErrPassword)
	// Change an entry's alias, which only the MAC check can detect.
	file[bytes.Index(file, utf16BE("rsa"))+1] ^= 1
	_, err = parsePKCS12(file, "sesame1", "sesame1")
	assert.ErrorIs(t, err, ErrPassword)
}

func TestAKeyStoreHasASizeLimit(t *testing.T) {
	file := filepath.Join(t.TempDir(), "large")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	require.NoError(t, os.Truncate(file, 16<<20+1))
	for _, kind := range []string{"JKS", "PKCS12", "PEM"} {
		_, err := Load(kind, file, "sesame1", "")
		assert.ErrorContains(t, err, "is larger than 16 MiB, the limit for a key store")
	}
}
