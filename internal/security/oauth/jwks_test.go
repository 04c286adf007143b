package oauth

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestKeysAreReadInTheFormsThatProvidersWrite(t *testing.T) {
	for id, issuer := range issuers() {
		var document struct{ Keys []map[string]any }
		require.NoError(t, json.Unmarshal(jwksOf(t, id), &document))
		key := document.Keys[0]
		key["x5t"], key["x5t#S256"], key["x5c"] = "2jmj7l5rSw0yVb/vlWAYkK/YBwk=", "short", []string{}
		for _, name := range []string{"n", "e", "x", "y"} {
			if text, has := key[name].(string); has {
				number, err := base64.RawURLEncoding.DecodeString(text)
				require.NoError(t, err)
				if key["kty"] != "OKP" {
					number = append([]byte{0}, number...) // the sign of Java's BigInteger
				}
				key[name] = base64.StdEncoding.EncodeToString(number)
			}
		}
		text, err := json.Marshal(map[string]any{"keys": document.Keys})
		require.NoError(t, err)
		set, skipped, err := parseKeys(text)
		require.NoError(t, err)
		require.Empty(t, skipped, id)
		assert.Equal(t, issuer.key.Public(), set[0].Key, id)
	}
}

func TestAnEndpointMayServeOnlyTheMediaTypeOfKeySets(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		assert.Contains(t, r.Header.Get("Accept"), "application/jwk-set+json")
		assert.Contains(t, r.Header.Get("Accept"), "*/*")
		_, _ = w.Write([]byte(`{"keys":[{"kty":"RSA","kid":"broken","n":"?","e":"AQAB"}]}`))
	})
	logger, logged := logtest.NewNullLogger()
	k, err := ReadKeys(t.Context(), testConfig(map[string]string{"sasl.oauthbearer.jwks.endpoint.url": url}, nil), logrus.NewEntry(logger))
	require.NoError(t, err)
	require.NoError(t, k.read(t.Context()))
	require.Len(t, logged.AllEntries(), 1, "a skipped key is logged once")
	assert.Contains(t, logged.LastEntry().Message, `key 1 with id "broken": illegal base64`)
}
