package oauth

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// parseKeys parses a JWKS. It leaves out keys that are invalid or of an unknown type, and says why in
// skipped.
func parseKeys(text []byte) (set keySet, skipped []string, err error) {
	var document struct {
		Keys *[]json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(text, &document); err != nil || document.Keys == nil {
		return nil, nil, errors.New("not a JWKS (RFC 7517)")
	}
	for i, raw := range *document.Keys {
		var fields publicKeyFields
		var key jose.JSONWebKey
		err := json.Unmarshal(raw, &fields)
		if err == nil {
			key, err = fields.key()
		}
		if err != nil {
			skipped = append(skipped, fmt.Sprintf("key %d with id %.100q: %v", i+1, fields.ID, err))
			continue
		}
		set = append(set, key)
	}
	return set, skipped, nil
}

// publicKeyFields are the fields of a JWK that verifying needs. Providers write the others, such as x5t,
// in forms that go-jose refuses and Kafka ignores.
type publicKeyFields struct {
	Type      string `json:"kty"`
	ID        string `json:"kid,omitempty"`
	Use       string `json:"use,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	Curve     string `json:"crv,omitempty"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
}

// coordinateBytes is the size of a point's coordinates on each elliptic curve.
var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

func (f publicKeyFields) key() (key jose.JSONWebKey, err error) {
	if f.Type == "oct" {
		return key, errors.New("it is a shared secret")
	}
	for _, number := range []*string{&f.N, &f.E, &f.X, &f.Y} {
		if *number, err = canonicalNumber(*number, coordinateBytes[f.Curve]); err != nil {
			return key, err
		}
	}
	canonical, _ := json.Marshal(f) // strings cannot fail
	err = key.UnmarshalJSON(canonical)
	if err == nil && !key.Valid() {
		err = errors.New("it is no valid public key")
	}
	return key, err
}

var toBase64URL = strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "")

// canonicalNumber writes a number as RFC 7518 demands: in base64url without padding and, unless size is 0,
// in that many bytes. Kafka also reads plain base64, and numbers with more or fewer leading zeros.
func canonicalNumber(text string, size int) (string, error) {
	number, err := base64.RawURLEncoding.DecodeString(toBase64URL.Replace(text))
	if err != nil || len(number) == 0 {
		return "", err
	}
	if size > 0 {
		number = bytes.TrimLeft(number, "\x00")
		number = append(make([]byte, max(size-len(number), 0)), number...)
	}
	return base64.RawURLEncoding.EncodeToString(number), nil
}
