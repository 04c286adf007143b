package oauth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"barnabas/internal/base/loginfailure"
)

// Signed validates tokens that are signed by a key of a JWKS, with the checks of Kafka's
// OAuthBearerValidatorCallbackHandler (KIP-768).
type Signed struct {
	keys         *Keys
	audience     []string
	issuer       string
	skew         time.Duration
	scopeClaim   string
	subjectClaim string
}

// NewSigned returns a validator that uses keys and is configured by the sasl.oauthbearer.* configs.
func NewSigned(c Config, keys *Keys) (*Signed, error) {
	s := &Signed{
		keys:         keys,
		issuer:       c.text("sasl.oauthbearer.expected.issuer", ""),
		scopeClaim:   c.text("sasl.oauthbearer.scope.claim.name", "scope"),
		subjectClaim: c.text("sasl.oauthbearer.sub.claim.name", "sub"),
	}
	for item := range strings.SplitSeq(c.text("sasl.oauthbearer.expected.audience", ""), ",") {
		if item = strings.TrimSpace(item); item != "" {
			s.audience = append(s.audience, item)
		}
	}
	var err error
	s.skew, err = c.duration("sasl.oauthbearer.clock.skew.seconds", time.Second, 30*time.Second)
	return s, err
}

// Validate implements Validator.
func (s *Signed) Validate(token string, now time.Time) (Bearer, error) {
	b, err := s.read(token, now)
	if err != nil {
		return Bearer{}, invalidToken(err)
	}
	return b, nil
}

func (s *Signed) read(token string, now time.Time) (Bearer, error) {
	jws, err := jose.ParseSignedCompact(token, algorithms)
	var unknown *jose.ErrUnexpectedSignatureAlgorithm
	switch {
	case errors.As(err, &unknown):
		return Bearer{}, fmt.Errorf("unsupported signature algorithm %.20q", unknown.Got)
	case err != nil:
		return Bearer{}, fmt.Errorf("not a signed token: %w", err)
	}
	header := jws.Signatures[0].Header
	key, err := s.keys.find(jose.SignatureAlgorithm(header.Algorithm), header.KeyID)
	if err != nil {
		return Bearer{}, err
	}
	payload, err := jws.Verify(key)
	if err != nil {
		return Bearer{}, fmt.Errorf("invalid signature: %w", err)
	}
	c, err := parseClaims(payload)
	if err != nil {
		return Bearer{}, err
	}
	if err := s.checkIssuerAndAudience(c); err != nil {
		return Bearer{}, err
	}
	b := Bearer{Value: token}
	if b.Issued, b.Expires, err = s.checkTimes(c, now); err != nil {
		return Bearer{}, err
	}
	if err := checkScope(c, s.scopeClaim); err != nil {
		return Bearer{}, err
	}
	b.Subject, err = c.subject(s.subjectClaim)
	return b, err
}

// checkIssuerAndAudience checks the issuer and the audience. A token with an audience is rejected
// if no expected audience is configured.
func (s *Signed) checkIssuerAndAudience(c claims) error {
	for _, name := range []string{"iss", "sub", "jti"} {
		if _, err := c.text(name); err != nil {
			return err
		}
	}
	if issuer, _ := c.text("iss"); s.issuer != "" && issuer != s.issuer {
		return fmt.Errorf("the token's issuer is %q, expected %q", issuer, s.issuer)
	}
	audience, err := c.texts("aud")
	if err != nil {
		return err
	}
	if len(s.audience) == 0 && c["aud"] == nil {
		return nil
	}
	for _, name := range audience {
		if slices.Contains(s.audience, name) {
			return nil
		}
	}
	return fmt.Errorf("the token's audience is %q, expected one of %q", strings.Join(audience, ","), strings.Join(s.audience, ","))
}

// checkTimes checks the required claims exp and iat, and the optional nbf. All times are truncated
// to seconds.
func (s *Signed) checkTimes(c claims, now time.Time) (issued, expires time.Time, err error) {
	var at [3]time.Time
	for i, name := range []string{"exp", "iat", "nbf"} {
		seconds, present, err := c.seconds(name)
		if err == nil && !present && name != "nbf" {
			err = fmt.Errorf("claim %s is missing", name)
		}
		if err != nil {
			return issued, expires, err
		}
		if present {
			at[i] = claimTime(float64(int64(seconds)))
		}
	}
	expires, issued, notBefore := at[0], at[1], at[2]
	now = now.Truncate(time.Second)
	switch {
	case !now.Add(-s.skew).Before(expires):
		err = fmt.Errorf("the token %s at %s", loginfailure.Expired, expires.UTC())
	case expires.Before(issued) || expires.Before(notBefore):
		err = errors.New("the token expires before it is issued or becomes valid")
	case now.Add(s.skew).Before(notBefore):
		err = fmt.Errorf("the token is not valid before %s", notBefore.UTC())
	case issued.Before(time.Unix(0, 0)):
		err = errors.New("the token was issued before 1970")
	}
	return issued, expires, err
}

// checkScope rejects empty and duplicate scope items. It ignores a claim that is neither a string
// nor a list.
func checkScope(c claims, name string) error {
	switch c[name].(type) {
	case string, []any:
	default:
		return nil
	}
	scope, err := c.texts(name)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, item := range scope {
		item = strings.TrimSpace(item)
		if item == "" || seen[item] {
			return fmt.Errorf("claim %s has an empty or duplicate item", name)
		}
		seen[item] = true
	}
	return nil
}
