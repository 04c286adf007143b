package oauth

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/config/textfile"
	"barnabas/internal/base/wait"
)

// renewalPause is how long after a failed renewal the next one is tried.
const renewalPause = 10 * time.Second

// Login holds a client's token and refreshes it before it expires. If that fails, the old token is
// used while it is valid.
type Login struct {
	Extensions map[string]string // SASL extensions sent with the token

	obtain  func(ctx context.Context) (Bearer, error)
	refresh refreshPolicy
	log     *logrus.Entry

	renewing sync.Mutex
	mu       struct {
		sync.Mutex
		current Bearer
		next    time.Time // when to refresh the token
		failed  error     // why there is no valid token
	}
}

// NewLogin gets tokens from sasl.oauthbearer.token.endpoint.url: an HTTP endpoint with the client
// credentials grant, or a file (KIP-768).
func NewLogin(c Config, log *logrus.Entry) (*Login, error) {
	const name = "sasl.oauthbearer.token.endpoint.url"
	endpointURL, err := c.endpoint(name)
	if err != nil {
		return nil, err
	}
	value := func(context.Context) (string, error) {
		// Read each time, so that the token can be replaced without a restart.
		text, err := textfile.OAuth.ReadBytes(endpointURL.Path)
		return strings.TrimSpace(string(text)), err
	}
	if endpointURL.Scheme != schemeFile {
		e, err := newTokenEndpoint(c, endpointURL)
		if err != nil {
			return nil, err
		}
		value = e.obtain
	}
	scopeClaim, subjectClaim := c.text("sasl.oauthbearer.scope.claim.name", "scope"), c.text("sasl.oauthbearer.sub.claim.name", "sub")
	return c.newLogin("extension_", log, func(ctx context.Context) (Bearer, error) {
		token, err := value(ctx)
		if err != nil {
			return Bearer{}, fmt.Errorf("%s: %w", name, err)
		}
		b, err := readBearer(token, scopeClaim, subjectClaim)
		if err != nil {
			return Bearer{}, fmt.Errorf("%s: returned an invalid token: %w", name, err)
		}
		return b, nil
	})
}

// NewUnsecuredLogin creates unsecured (unsigned) tokens from the options unsecuredLogin*.
func NewUnsecuredLogin(c Config, log *logrus.Entry) (*Login, error) {
	issuer, err := newUnsecuredIssuer(c.Options)
	if err != nil {
		return nil, err
	}
	return c.newLogin("unsecuredLoginExtension_", log, func(context.Context) (Bearer, error) { return issuer.token(time.Now()), nil })
}

func (c Config) newLogin(extensions string, log *logrus.Entry, obtain func(context.Context) (Bearer, error)) (*Login, error) {
	l := &Login{Extensions: map[string]string{}, obtain: obtain, log: log}
	for option, value := range c.Options {
		if name, ok := strings.CutPrefix(option, extensions); ok {
			if !IsExtension(name, value) {
				return nil, fmt.Errorf("the login module's option %s is not a valid SASL extension (RFC 7628, section 3.1)", option)
			}
			l.Extensions[name] = value
		}
	}
	var err error
	l.refresh, err = c.readRefreshPolicy()
	return l, err
}

// IsExtension reports whether name and value are a valid SASL extension (RFC 7628, section 3.1).
func IsExtension(name, value string) bool {
	letter := func(r rune) bool { return r|0x20 >= 'a' && r|0x20 <= 'z' }
	text := func(r rune) bool { return r >= 0x20 && r <= 0x7e || r == '\t' || r == '\r' || r == '\n' }
	return name != "" && value != "" && name != "auth" && strings.IndexFunc(name, func(r rune) bool { return !letter(r) }) < 0 &&
		strings.IndexFunc(value, func(r rune) bool { return !text(r) }) < 0
}

// Token returns a token. If a refresh is due, the caller waits for it, unless another refresh is
// running and the current token is still valid.
func (l *Login) Token(ctx context.Context) (Bearer, error) {
	current, next, failed := l.state()
	now := time.Now()
	if now.Before(next) {
		return current, failed
	}
	if !l.renewing.TryLock() {
		if now.Before(current.Expires) {
			return current, nil
		}
		l.renewing.Lock()
	}
	defer l.renewing.Unlock()
	return l.renew(ctx)
}

// Keep refreshes the token until ctx ends, so that callers of Token do not wait.
func (l *Login) Keep(ctx context.Context) {
	for {
		_, next, _ := l.state()
		if !wait.For(ctx, time.Until(next)) {
			return
		}
		l.renewing.Lock()
		_, _ = l.renew(ctx) // renew logs the error
		l.renewing.Unlock()
	}
}

func (l *Login) state() (current Bearer, next time.Time, failed error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.current, l.mu.next, l.mu.failed
}

// renew gets a new token, unless another caller has just done so. The caller holds l.renewing.
func (l *Login) renew(ctx context.Context) (Bearer, error) {
	if current, next, failed := l.state(); time.Now().Before(next) {
		return current, failed
	}
	b, err := l.obtain(ctx)
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.mu.current, l.mu.next, l.mu.failed = b, l.refresh.refreshTime(b, now, rand.Float64()), nil
		return b, nil
	}
	if ctx.Err() == nil {
		l.mu.next = now.Add(renewalPause)
		l.log.WithError(err).Warnf("Cannot refresh the OAuth token; retrying in %s", renewalPause)
	}
	if now.Before(l.mu.current.Expires) {
		return l.mu.current, nil
	}
	l.mu.failed = err
	return Bearer{}, err
}

var errSections = errors.New("a JWT must have three sections")

// readBearer parses the claims that a client needs. It does not verify the signature.
func readBearer(token, scopeClaim, subjectClaim string) (Bearer, error) {
	sections := strings.Split(token, ".")
	if len(sections) != 3 || sections[0] == "" || sections[1] == "" || sections[2] == "" {
		return Bearer{}, errSections
	}
	c, err := decodeClaims(sections[1])
	if err != nil {
		return Bearer{}, err
	}
	if err := checkScope(c, scopeClaim); err != nil {
		return Bearer{}, err
	}
	b := Bearer{Value: token}
	if b.Subject, err = c.subject(subjectClaim); err != nil {
		return Bearer{}, err
	}
	expires, present, err := c.seconds("exp")
	if err != nil || !present || expires < 0 {
		return Bearer{}, errors.Join(errors.New("the exp claim is missing or invalid"), err)
	}
	b.Expires = claimTime(expires)
	issued, present, err := c.seconds("iat")
	if err != nil || issued < 0 {
		return Bearer{}, errors.Join(errors.New("the iat claim is invalid"), err)
	}
	if present {
		b.Issued = claimTime(issued)
	}
	return b, nil
}
