package token

import (
	"crypto/hmac"
	"crypto/sha512"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/acl"
)

// Token is a delegation token's metadata. The HMAC is derived from ID and the cluster's Secret.
type Token struct {
	ID string
	// Owner is the principal that the token authenticates, and Requester is the one that created
	// the token (KIP-373).
	Owner, Requester acl.Principal
	Renewers         []acl.Principal
	Issued           int64
	Expires          int64 // the expiry time, which a renewal can move
	Latest           int64 // maximum expiry time, regardless of renewals
}

// Over reports whether the token has expired.
func (t Token) Over(now int64) bool { return t.Latest < now || t.Expires < now }

// Concerns reports whether a principal is the token's owner, requester or renewer, and so may
// describe it without an ACL.
func (t Token) Concerns(principal acl.Principal) bool {
	return t.Requester == principal || t.renewable(principal)
}

func (t Token) renewable(principal acl.Principal) bool {
	return t.Owner == principal || slices.Contains(t.Renewers, principal)
}

// Rules are the token lifetimes in milliseconds. Lifetime is the maximum
// [delegation.token.max.lifetime.ms], and Renewal the time until a token must be renewed
// [delegation.token.expiry.time.ms].
type Rules struct{ Lifetime, Renewal int64 }

// Issue sets a token's issue, expiry and maximum times. lifetime is the requested maximum lifetime.
// It is capped at r.Lifetime, which is also the default for 0 or less.
func (r Rules) Issue(t Token, lifetime, now int64) Token {
	if lifetime <= 0 || lifetime > r.Lifetime {
		lifetime = r.Lifetime
	}
	t.Issued, t.Latest = now, addSaturating(now, lifetime)
	t.Expires = min(t.Latest, addSaturating(now, r.Renewal))
	return t
}

// Renew returns the token renewed by principal for period milliseconds; a negative period means
// r.Renewal. Errors: DELEGATION_TOKEN_OWNER_MISMATCH, DELEGATION_TOKEN_EXPIRED.
func (r Rules) Renew(t Token, principal acl.Principal, period, now int64) (Token, error) {
	if period < 0 {
		period = r.Renewal
	}
	return t.expireAfter(principal, period, now)
}

// Expire returns the token with its expiry set to period milliseconds from now. A negative period
// expires it at once, and gone is true. Errors: DELEGATION_TOKEN_OWNER_MISMATCH,
// DELEGATION_TOKEN_EXPIRED.
func (r Rules) Expire(t Token, principal acl.Principal, period, now int64) (next Token, gone bool, err error) {
	if period < 0 && t.renewable(principal) { // even an expired token can be removed
		t.Expires = now
		return t, true, nil
	}
	next, err = t.expireAfter(principal, period, now)
	return next, false, err
}

// expireAfter sets the expiry time, at most to the token's maximum.
func (t Token) expireAfter(principal acl.Principal, period, now int64) (Token, error) {
	switch {
	case !t.renewable(principal):
		return t, kerr.DelegationTokenOwnerMismatch
	case t.Over(now):
		return t, kerr.DelegationTokenExpired
	}
	t.Expires = min(t.Latest, addSaturating(now, period))
	return t, nil
}

// addSaturating returns now plus a non-negative period, or the largest int64 on overflow.
func addSaturating(now, period int64) int64 {
	if end := now + period; end >= now {
		return end
	}
	return 1<<63 - 1
}

// Secret is the key from which all brokers derive the HMACs of tokens
// [delegation.token.secret.key].
type Secret string

// HMAC returns the token's password: HmacSHA512 of the id.
func (s Secret) HMAC(id string) []byte {
	h := hmac.New(sha512.New, []byte(s))
	h.Write([]byte(id))
	return h.Sum(nil)
}
