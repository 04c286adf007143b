package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/sirupsen/logrus"

	"barnabas/config/textfile"
	"barnabas/internal/base/wait"
)

// keyCheckFor maps each signature algorithm to a function that reports whether a key suits it. HMAC
// algorithms are excluded, because the keys of a JWKS are public and so cannot serve as shared
// secrets.
var keyCheckFor = map[jose.SignatureAlgorithm]func(key any) bool{
	jose.RS256: isRSA, jose.RS384: isRSA, jose.RS512: isRSA, jose.PS256: isRSA, jose.PS384: isRSA, jose.PS512: isRSA,
	jose.ES256: isOnCurve(elliptic.P256()), jose.ES384: isOnCurve(elliptic.P384()), jose.ES512: isOnCurve(elliptic.P521()),
	jose.EdDSA: func(key any) bool { _, ok := key.(ed25519.PublicKey); return ok },
}

var algorithms = func() (all []jose.SignatureAlgorithm) {
	for a := range keyCheckFor {
		all = append(all, a)
	}
	slices.Sort(all)
	return all
}()

// isRSA requires at least 2048 bits (RFC 7518, section 3.3).
func isRSA(key any) bool {
	k, ok := key.(*rsa.PublicKey)
	return ok && k.N.BitLen() >= 2048
}

func isOnCurve(curve elliptic.Curve) func(key any) bool {
	return func(key any) bool {
		k, ok := key.(*ecdsa.PublicKey)
		return ok && k.Curve == curve
	}
}

// keySet is a parsed JWKS (RFC 7517). It is immutable.
type keySet []jose.JSONWebKey

// find returns the key for a signature. A non-empty id must equal the key's id. If several keys
// match, those that name another algorithm are skipped.
func (set keySet) find(algorithm jose.SignatureAlgorithm, id string) (any, bool) {
	var found []jose.JSONWebKey
	for _, key := range set {
		if (id == "" || key.KeyID == id) && (key.Use == "" || key.Use == "sig") && keyCheckFor[algorithm](key.Key) {
			found = append(found, key)
		}
	}
	if len(found) > 1 {
		found = slices.DeleteFunc(found, func(key jose.JSONWebKey) bool { return key.Algorithm != "" && key.Algorithm != string(algorithm) })
	}
	if len(found) == 0 {
		return nil, false
	}
	return found[0].Key, true
}

// minRefreshInterval is the minimum time between refreshes caused by unknown key ids, which any
// client can send.
const minRefreshInterval = 10 * time.Second

// Keys holds the JWKS that verifies signed tokens [sasl.oauthbearer.jwks.endpoint.*]. A file is
// read once. An HTTP URL is refreshed periodically, and when a token names an unknown key.
// Validation never waits for a refresh.
type Keys struct {
	endpointURL                       *url.URL
	fetch                             func(context.Context) ([]byte, error)
	interval, firstBackoff, retryTime time.Duration
	set                               atomic.Pointer[keySet]
	refreshRequests                   chan struct{}
	skipped                           []string // why the latest read has left keys out
	log                               *logrus.Entry
}

// ReadKeys loads the JWKS for the first time.
func ReadKeys(ctx context.Context, c Config, log *logrus.Entry) (*Keys, error) {
	const name = "sasl.oauthbearer.jwks.endpoint.url"
	k := &Keys{refreshRequests: make(chan struct{}, 1), log: log}
	var err error
	if k.endpointURL, err = c.endpoint(name); err != nil {
		return nil, err
	}
	if k.interval, err = c.duration("sasl.oauthbearer.jwks.endpoint.refresh.ms", time.Millisecond, time.Hour); err != nil {
		return nil, err
	}
	if k.interval <= 0 {
		return nil, errors.New("sasl.oauthbearer.jwks.endpoint.refresh.ms: must be greater than 0")
	}
	if k.firstBackoff, k.retryTime, err = c.retryBackoff("sasl.oauthbearer.jwks.endpoint.retry.backoff"); err != nil {
		return nil, err
	}
	k.fetch = func(context.Context) ([]byte, error) { return textfile.OAuth.ReadBytes(k.endpointURL.Path) }
	if k.endpointURL.Scheme != schemeFile {
		client, err := c.newHTTPClient(k.endpointURL, defaultTimeout, defaultTimeout)
		if err != nil {
			return nil, err
		}
		k.fetch = func(ctx context.Context) ([]byte, error) { return client.get(ctx, k.endpointURL.String()) }
	}
	if err := k.read(ctx); err != nil {
		return nil, fmt.Errorf("%s: reading %s: %w", name, k.endpointURL.Redacted(), err)
	}
	return k, nil
}

// find returns the key that verifies a signature with the given algorithm and key id.
func (k *Keys) find(algorithm jose.SignatureAlgorithm, id string) (any, error) {
	if key, found := k.set.Load().find(algorithm, id); found {
		return key, nil
	}
	wait.Signal(k.refreshRequests)
	return nil, fmt.Errorf("no key for %s with id %.100q", algorithm, id)
}

// Keep refreshes a JWKS from an HTTP URL until ctx ends.
func (k *Keys) Keep(ctx context.Context) {
	if k.endpointURL.Scheme == schemeFile {
		return
	}
	due := time.NewTicker(k.interval)
	defer due.Stop()
	var cooldown <-chan time.Time // while set, unknown key ids trigger no refresh
	for {
		refreshRequests := k.refreshRequests
		if cooldown != nil {
			refreshRequests = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-cooldown:
			cooldown = nil
			continue
		case <-refreshRequests:
		case <-due.C:
		}
		if err := retry(ctx, k.firstBackoff, k.retryTime, func() error { return k.read(ctx) }); err != nil && ctx.Err() == nil {
			k.log.WithError(err).Warnf("Cannot refresh the JWKS from %s; the previous keys stay in use", k.endpointURL.Redacted())
		}
		cooldown = time.After(minRefreshInterval)
		due.Reset(k.interval)
	}
}

func (k *Keys) read(ctx context.Context) error {
	text, err := k.fetch(ctx)
	if err != nil {
		return err
	}
	set, skipped, err := parseKeys(text)
	if err != nil {
		return err
	}
	if len(skipped) > 0 && !slices.Equal(skipped, k.skipped) {
		k.log.Warnf("The JWKS from %s has keys that cannot verify tokens: %s", k.endpointURL.Redacted(), textfile.List(skipped, "; "))
	}
	k.skipped = skipped
	k.set.Store(&set)
	return nil
}
