package oauth

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"
)

// unsecuredIssuer creates unsecured (unsigned) tokens.
type unsecuredIssuer struct {
	claims   map[string]any
	subject  string
	lifetime time.Duration
}

// newUnsecuredIssuer returns an issuer that is configured by the login module's unsecuredLogin*
// options.
func newUnsecuredIssuer(options map[string]string) (*unsecuredIssuer, error) {
	const prefix = "unsecuredLogin"
	m := &unsecuredIssuer{claims: map[string]any{}, lifetime: time.Hour}
	for option, value := range options {
		kind, name, _ := strings.Cut(strings.TrimPrefix(option, prefix), "Claim_")
		if name == "" || !strings.HasPrefix(option, prefix) {
			continue
		}
		if name == "iat" || name == "exp" {
			return nil, fmt.Errorf("the login module's option %s: the claim %s is reserved", option, name)
		}
		switch kind {
		case "String":
			m.claims[name] = value
		case "Number":
			n, err := strconv.ParseFloat(value, 64)
			if err != nil {
				return nil, fmt.Errorf("the login module's option %s is not a number", option)
			}
			m.claims[name] = n
		case "List":
			m.claims[name] = splitListClaim(value)
		}
	}
	if text := options[prefix+"LifetimeSeconds"]; text != "" {
		seconds, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("the login module's option %sLifetimeSeconds is not a number of seconds", prefix)
		}
		m.lifetime = time.Duration(seconds) * time.Second
	}
	principal := strings.TrimSpace(options[prefix+"PrincipalClaimName"])
	if principal == "" {
		principal = "sub"
	}
	m.subject, _ = m.claims[principal].(string)
	if strings.TrimSpace(m.subject) == "" {
		return nil, fmt.Errorf("the login module has no option %sStringClaim_%s, which sets the token's principal", prefix, principal)
	}
	if _, err := json.Marshal(m.claims); err != nil {
		return nil, errors.New("the login module's options define no claims") // NaN or infinity
	}
	return m, nil
}

// splitListClaim splits a list claim. Its first character is the separator.
func splitListClaim(value string) []string {
	if len(value) < 2 {
		return []string{}
	}
	return strings.Split(value[1:], value[:1])
}

func (m *unsecuredIssuer) token(now time.Time) Bearer {
	c := maps.Clone(m.claims)
	b := Bearer{Subject: m.subject, Issued: now, Expires: now.Add(m.lifetime)}
	c["iat"], c["exp"] = float64(b.Issued.UnixMilli())/1000, float64(b.Expires.UnixMilli())/1000
	text, _ := json.Marshal(c) // newUnsecuredIssuer has checked that they encode
	encode := base64.RawURLEncoding.EncodeToString
	b.Value = encode([]byte(`{"alg":"none"}`)) + "." + encode(text) + "."
	return b
}
