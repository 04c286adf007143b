package oauth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
)

var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func quiet() *logrus.Entry {
	l := logrus.New()
	l.SetOutput(io.Discard)
	return logrus.NewEntry(l)
}

// testConfig returns a Config with these configs and login module options.
func testConfig(set, options map[string]string) Config {
	return Config{Setting: func(name string) string { return set[name] }, Options: options}
}

// issuer is a signing key with its id.
type issuer struct {
	id  string
	key crypto.Signer
}

// issuers returns one issuer for each type of key. They are created once, because generating RSA
// keys is slow.
var issuers = sync.OnceValue(func() map[string]issuer {
	all := map[string]issuer{}
	add := func(id string, key crypto.Signer, err error) {
		if err != nil {
			panic(err)
		}
		all[id] = issuer{id, key}
	}
	rsa2048, err := rsa.GenerateKey(rand.Reader, 2048)
	add("rsa", rsa2048, err)
	rsa1024, err := rsa.GenerateKey(rand.Reader, 1024)
	add("weak", rsa1024, err)
	for id, curve := range map[string]elliptic.Curve{"p256": elliptic.P256(), "p384": elliptic.P384(), "p521": elliptic.P521(), "other": elliptic.P256()} {
		key, err := ecdsa.GenerateKey(curve, rand.Reader)
		add(id, key, err)
	}
	_, ed, err := ed25519.GenerateKey(rand.Reader)
	add("ed", ed, err)
	return all
})

func (i issuer) public() jose.JSONWebKey { return jose.JSONWebKey{Key: i.key.Public(), KeyID: i.id} }

// jwksOf returns the JWKS of some issuers.
func jwksOf(t testing.TB, ids ...string) []byte {
	t.Helper()
	var set jose.JSONWebKeySet
	for _, id := range ids {
		set.Keys = append(set.Keys, issuers()[id].public())
	}
	text, err := json.Marshal(set)
	require.NoError(t, err)
	return text
}

// sign returns a token with the given claims, signed with the issuer's key.
func (i issuer) sign(t testing.TB, algorithm jose.SignatureAlgorithm, c map[string]any) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: i.key}, (&jose.SignerOptions{}).WithHeader("kid", i.id))
	require.NoError(t, err)
	text, err := json.Marshal(c)
	require.NoError(t, err)
	signed, err := signer.Sign(text)
	require.NoError(t, err)
	token, err := signed.CompactSerialize()
	require.NoError(t, err)
	return token
}

// unsigned builds an unsecured token from a literal header and claims.
func unsigned(header, claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(header)) + "." + encode([]byte(claims)) + "."
}

// aliceClaims returns the claims of alice's token, valid for an hour from a minute ago, with
// changes applied. A nil value removes a claim.
func aliceClaims(changes map[string]any) map[string]any {
	c := map[string]any{"sub": "alice", "iat": now.Unix() - 60, "exp": now.Unix() + 3540}
	for name, value := range changes {
		if c[name] = value; value == nil {
			delete(c, name)
		}
	}
	return c
}
