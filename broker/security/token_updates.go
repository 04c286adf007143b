package security

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/token"
	"barnabas/zkstate"
)

// Every broker writes tokens itself. An update starts from the stored token and is conditional on
// its znode version. Otherwise concurrent updates would undo each other, and a renewal could bring
// back a token that was just removed.

// maxTokenWriteAttempts bounds the retries after a version conflict or a lost response.
const maxTokenWriteAttempts = 10

// Issue implements api.Tokens.
func (t *Tokens) Issue(ctx context.Context, requested token.Token, lifetime int64) (token.Token, error) {
	t.zkMu.Lock()
	defer t.zkMu.Unlock()
	requested.ID = newTokenID()
	created := t.rules.Issue(requested, lifetime, time.Now().UnixMilli())
	for range maxTokenWriteAttempts {
		err := t.zk.CreateToken(ctx, t.toZnode(created))
		switch {
		case err == nil, errors.Is(err, zkstate.ErrNodeExists):
			// The token id is unique, so an existing znode means that an earlier attempt succeeded.
			t.cache(created)
			t.log.Infof("Created delegation token %s for owner %s", created.ID, created.Owner)
			return created, nil
		case !errors.Is(err, zkstate.ErrConnectionLoss) || ctx.Err() != nil:
			return token.Token{}, err
		}
	}
	return token.Token{}, zkstate.ErrConnectionLoss
}

// newTokenID returns a random UUID in URL-safe base64, as Kafka does.
func newTokenID() string {
	var id [16]byte
	rand.Read(id[:])
	id[6] = id[6]&0x0f | 0x40 // UUID version 4
	id[8] = id[8]&0x3f | 0x80 // UUID variant of RFC 9562
	return base64.RawURLEncoding.EncodeToString(id[:])
}

func base64Text(hmac []byte) string { return base64.StdEncoding.EncodeToString(hmac) }

// Renew implements api.Tokens.
func (t *Tokens) Renew(ctx context.Context, principal acl.Principal, hmac []byte, period int64) (int64, error) {
	return t.updateByHMAC(ctx, hmac, func(found token.Token) (next token.Token, gone bool, err error) {
		next, err = t.rules.Renew(found, principal, period, time.Now().UnixMilli())
		return next, false, err
	})
}

// Expire implements api.Tokens.
func (t *Tokens) Expire(ctx context.Context, principal acl.Principal, hmac []byte, period int64) (int64, error) {
	return t.updateByHMAC(ctx, hmac, func(found token.Token) (token.Token, bool, error) {
		return t.rules.Expire(found, principal, period, time.Now().UnixMilli())
	})
}

// updateByHMAC updates the token with that HMAC and returns its new expiry time.
func (t *Tokens) updateByHMAC(ctx context.Context, hmac []byte, decide func(token.Token) (next token.Token, gone bool, err error)) (int64, error) {
	t.mu.RLock()
	cached := t.mu.byHMAC[string(hmac)]
	t.mu.RUnlock()
	if cached == nil {
		return 0, kerr.DelegationTokenNotFound
	}
	next, err := t.updateOrDeleteZnode(ctx, cached.ID, decide)
	return next.Expires, err
}

// updateOrDeleteZnode updates or removes a token's znode, depending on the result of decide. It
// retries after a version conflict or a lost response.
func (t *Tokens) updateOrDeleteZnode(ctx context.Context, id string, decide func(token.Token) (next token.Token, gone bool, err error)) (token.Token, error) {
	t.zkMu.Lock()
	defer t.zkMu.Unlock()
	var ended token.Token // result of a removal whose response was lost
	for range maxTokenWriteAttempts {
		stored, err := t.zk.Tokens(ctx, id)
		if err != nil {
			return token.Token{}, err
		}
		t.update(id, stored[0])
		if errors.Is(stored[0].Err, zkstate.ErrNoNode) {
			if ended.ID != "" {
				return ended, nil
			}
			return token.Token{}, kerr.DelegationTokenNotFound
		}
		found, err := fromZnode(id, stored[0])
		if err != nil {
			return token.Token{}, err
		}
		next, gone, err := decide(found)
		if err != nil {
			return token.Token{}, err
		}
		if gone {
			ended, err = next, t.zk.DeleteToken(ctx, id, stored[0].DataVersion)
		} else {
			err = t.zk.SetToken(ctx, t.toZnode(next), stored[0].DataVersion)
		}
		switch {
		case err == nil && gone:
			t.evict(id)
			t.log.Infof("Removed delegation token %s of owner %s", id, next.Owner)
			return next, nil
		case err == nil:
			t.cache(next)
			t.log.Infof("Delegation token %s of owner %s expires at %s", id, next.Owner, time.UnixMilli(next.Expires).Format(time.RFC3339))
			return next, nil
		case errors.Is(err, zkstate.ErrBadVersion), errors.Is(err, zkstate.ErrNoNode):
			ended = token.Token{} // this attempt did not remove the token
		case !errors.Is(err, zkstate.ErrConnectionLoss) || ctx.Err() != nil:
			return token.Token{}, err
		}
	}
	return token.Token{}, fmt.Errorf("could not update delegation token %s in %d attempts: concurrent updates or lost ZooKeeper connections", id, maxTokenWriteAttempts)
}

// controllerCheckInterval is how soon RunExpiry notices that this broker became the controller.
const controllerCheckInterval = 5 * time.Second

// RunExpiry removes expired tokens while this broker is the controller: at once when it is elected,
// then at every interval. It returns when ctx ends.
func (t *Tokens) RunExpiry(ctx context.Context, interval time.Duration, active func() bool) {
	ticker := time.NewTicker(min(interval, controllerCheckInterval))
	defer ticker.Stop()
	var last time.Time // zero while another broker is the controller
	for {
		switch now := time.Now(); {
		case !active():
			last = time.Time{}
		case last.IsZero() || now.Sub(last) >= interval:
			last = now
			t.removeExpired(ctx)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// errNotExpired means that a token was renewed meanwhile.
var errNotExpired = errors.New("the token has not expired")

func (t *Tokens) removeExpired(ctx context.Context) {
	for _, known := range t.All() {
		if !known.Over(time.Now().UnixMilli()) {
			continue
		}
		_, err := t.updateOrDeleteZnode(ctx, known.ID, func(found token.Token) (token.Token, bool, error) {
			if !found.Over(time.Now().UnixMilli()) {
				return found, false, errNotExpired
			}
			return found, true, nil
		})
		if err != nil && !errors.Is(err, errNotExpired) && !errors.Is(err, kerr.DelegationTokenNotFound) && ctx.Err() == nil {
			t.log.WithError(err).Errorf("Could not remove expired delegation token %s", known.ID)
		}
	}
}
