package oauth

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/loginfailure"
)

// Unsecured accepts unsigned tokens (RFC 7515, appendix A.5), which any client can create for any
// principal. It is Kafka's default, and meant for development (KIP-255).
type Unsecured struct {
	principalClaim string
	scopeClaim     string
	requiredScope  []string
	skew           time.Duration
}

// NewUnsecured returns a validator that is configured by the login module's unsecuredValidator*
// options.
func NewUnsecured(c Config) (*Unsecured, error) {
	option := func(name, otherwise string) (string, string) {
		name = "unsecuredValidator" + name
		if value := strings.TrimSpace(c.Options[name]); value != "" {
			return name, value
		}
		return name, otherwise
	}
	u := &Unsecured{}
	_, u.principalClaim = option("PrincipalClaimName", "sub")
	_, u.scopeClaim = option("ScopeClaimName", "scope")
	name, scope := option("RequiredScope", "")
	u.requiredScope = strings.Fields(scope)
	for _, item := range u.requiredScope {
		if !isScope(item) {
			return nil, fmt.Errorf("%s: %q is not a valid scope (RFC 6749, section 3.3)", name, item)
		}
	}
	name, skew := option("AllowableClockSkewMs", "0")
	ms, err := strconv.ParseInt(skew, 10, 32)
	if err != nil || ms < 0 {
		return nil, fmt.Errorf("%s: %q is not a number of milliseconds", name, skew)
	}
	u.skew = time.Duration(ms) * time.Millisecond
	return u, nil
}

func isScope(item string) bool {
	return strings.IndexFunc(item, func(r rune) bool { return r < 0x21 || r > 0x7e || r == '"' || r == '\\' }) < 0
}

// Validate implements Validator.
func (u *Unsecured) Validate(token string, now time.Time) (Bearer, error) {
	b, scope, err := u.read(token)
	if err == nil {
		err = u.checkTimes(b, now)
	}
	if err != nil {
		return Bearer{}, invalidToken(err)
	}
	for _, required := range u.requiredScope {
		if !slices.Contains(scope, required) {
			return Bearer{}, &Refused{Status: "insufficient_scope",
				Scope:  "[" + strings.Join(u.requiredScope, ", ") + "]",
				Reason: fmt.Errorf("the token lacks scope %s", required)}
		}
	}
	return b, nil
}

func (u *Unsecured) read(token string) (b Bearer, scope []string, err error) {
	sections := strings.Split(token, ".")
	if len(sections) != 3 || sections[1] == "" || sections[2] != "" {
		return b, nil, errors.New("not an unsecured JWT")
	}
	header, err := decodeClaims(sections[0])
	if err != nil {
		return b, nil, err
	}
	if algorithm, _ := header.text("alg"); algorithm != "none" {
		return b, nil, errors.New("the token's alg is not none")
	}
	c, err := decodeClaims(sections[1])
	if err != nil {
		return b, nil, err
	}
	expires, present, err := c.seconds("exp")
	if err == nil && !present {
		err = errors.New("the token's exp claim is missing or invalid")
	}
	if err != nil {
		return b, nil, err
	}
	issued, present, err := c.seconds("iat")
	if err != nil {
		return b, nil, err
	}
	b = Bearer{Value: token, Expires: claimTime(expires)}
	if present {
		b.Issued = claimTime(issued)
	}
	// As in Kafka, the subject is not trimmed. Other programs also treat a name with surrounding
	// spaces as a different principal.
	if b.Subject, err = c.text(u.principalClaim); err == nil && strings.TrimSpace(b.Subject) == "" {
		err = fmt.Errorf("claim %s is missing or empty", u.principalClaim)
	}
	if err != nil {
		return b, nil, err
	}
	scope, err = c.texts(u.scopeClaim)
	for i := range scope {
		scope[i] = strings.TrimSpace(scope[i])
	}
	return b, scope, err
}

func (u *Unsecured) checkTimes(b Bearer, now time.Time) error {
	switch {
	case b.Issued.After(now.Add(u.skew)):
		return fmt.Errorf("the token is issued at %s, in the future", b.Issued.UTC())
	case !now.Add(-u.skew).Before(b.Expires):
		return fmt.Errorf("the token %s at %s", loginfailure.Expired, b.Expires.UTC())
	case !b.Issued.IsZero() && !b.Expires.After(b.Issued):
		return errors.New("the token expires before it is issued")
	}
	return nil
}
