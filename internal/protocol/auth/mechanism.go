package auth

import (
	"context"
	"time"
)

// Mechanism is a SASL mechanism. Many exchanges may use it at a time.
type Mechanism interface {
	// Name is the mechanism's name in the protocol, such as PLAIN.
	Name() string
	// Begin starts the authentication of one client.
	Begin() Exchange
}

// Exchange is the server side of one client's authentication attempt.
type Exchange interface {
	// Step handles a client message and returns the reply, or nil for none. The exchange ends when
	// the returned identity has a user, or with an error. An error's text may be sent to the client
	// only if the error is a [Refusal]. After a [Transient] error the client gets no response.
	Step(client []byte) (reply []byte, proven Identity, err error)
}

// claimedUserReporter is an Exchange that can tell which user a failed client claimed to be. It
// returns only the names of existing users, since any other name may be a password typed into the
// wrong field.
type claimedUserReporter interface{ claimed(client []byte) string }

// Identity is an authenticated client.
type Identity struct {
	User string
	// ByToken is set if the client authenticated with a delegation token of that user (KIP-48).
	ByToken bool
	TokenID string // of that token
	// Expires is when the credential expires; zero: never.
	Expires time.Time
	// Deleted ends when the credential is deleted; nil: never.
	Deleted context.Context
}

// Refusal is an error whose text is safe to send to the client.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Transient is a temporary error: a retry may succeed. The connection is closed without a response,
// because clients treat an authentication error as fatal but retry after a disconnect.
type Transient struct{ Err error }

func (t Transient) Error() string { return t.Err.Error() }
func (t Transient) Unwrap() error { return t.Err }
