package oauth

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

// Bearer is a bearer token (RFC 6750) with the claims that Kafka uses.
type Bearer struct {
	Value   string
	Subject string // the principal name
	Issued  time.Time
	Expires time.Time
}

// Refused is the error for a rejected token. Only Status and Scope are sent to the client.
type Refused struct {
	Status string // one of those of RFC 6750, section 3.1
	Scope  string // the required scope, if the token was rejected for lacking it
	Reason error
}

func (r *Refused) Error() string { return r.Reason.Error() }
func (r *Refused) Unwrap() error { return r.Reason }

func invalidToken(reason error) *Refused { return &Refused{Status: "invalid_token", Reason: reason} }

// Validator validates tokens. It is safe for concurrent use and does not block.
type Validator interface {
	// Validate returns the token's subject and lifetime. Its error is a [Refused].
	Validate(token string, now time.Time) (Bearer, error)
}

// claims are a token's decoded JSON claims (RFC 7519). A null claim counts as missing.
type claims map[string]any

var errNotJSON = errors.New("expected a JSON object")

func parseClaims(text []byte) (claims, error) {
	var c claims
	if err := json.Unmarshal(text, &c); err != nil || c == nil {
		return nil, errNotJSON // the JSON error might quote the token
	}
	return c, nil
}

// decodeClaims decodes a section of a token. It accepts both base64 alphabets: Kafka decodes some
// tokens with the standard one instead of that of RFC 7515, so both are in use.
func decodeClaims(section string) (claims, error) {
	text, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(section, "=")))
	if err != nil {
		return nil, errors.New("a section of the token is not valid base64")
	}
	return parseClaims(text)
}

// text returns a string claim, or "" if it is missing.
func (c claims) text(name string) (string, error) {
	if c[name] == nil {
		return "", nil
	}
	value, ok := c[name].(string)
	if !ok {
		return "", fmt.Errorf("claim %s is not a string", name)
	}
	return value, nil
}

func (c claims) seconds(name string) (value float64, present bool, err error) {
	if c[name] == nil {
		return 0, false, nil
	}
	value, ok := c[name].(float64)
	if !ok {
		return 0, true, fmt.Errorf("claim %s is not a number", name)
	}
	return value, true, nil
}

// texts returns a claim that is a string or a list of strings.
func (c claims) texts(name string) ([]string, error) {
	switch value := c[name].(type) {
	case nil:
		return nil, nil
	case string:
		return []string{value}, nil
	case []any:
		all := make([]string, 0, len(value))
		for _, item := range value {
			text, ok := item.(string)
			if !ok {
				return nil, fmt.Errorf("claim %s has an item that is not a string", name)
			}
			all = append(all, text)
		}
		return all, nil
	}
	return nil, fmt.Errorf("claim %s is neither a string nor a list", name)
}

// subject returns the principal name in a claim, trimmed. It must not be blank.
func (c claims) subject(name string) (string, error) {
	value, err := c.text(name)
	if err != nil {
		return "", err
	}
	if value = strings.TrimSpace(value); value == "" {
		return "", fmt.Errorf("claim %s is missing or empty", name)
	}
	return value, nil
}

// claimTime converts a claim in seconds since 1970 to a time. It clamps the value to about 8,000
// years on either side of 1970.
func claimTime(seconds float64) time.Time {
	const yearAfter9999 = 253402300800
	return time.UnixMilli(int64(math.Round(max(-yearAfter9999, min(seconds, yearAfter9999)) * 1000)))
}
