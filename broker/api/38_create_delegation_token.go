package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/token"
	"barnabas/internal/protocol/wire"
)

// CreateDelegationToken, key 38, versions 0 to 3 (KIP-48), to any broker. Changes by version:
//
//	2  flexible encoding
//	3  a token for another owner (KIP-373)
func (d *Dispatcher) createDelegationToken(c *call, req *kmsg.CreateDelegationTokenRequest) {
	requested := token.Token{Requester: principalOf(c.Conn)}
	requested.Owner = requested.Requester
	if name := req.OwnerPrincipalName; name != nil && *name != "" {
		if req.OwnerPrincipalType == nil { // Kafka throws an exception on a null principal type
			anonymous := acl.Principal(wire.Anonymous)
			c.respond(createdToken(token.Token{Owner: anonymous, Requester: anonymous}, nil, d.invalidAsInKafka(c, "its owner has no principal type")))
			return
		}
		requested.Owner = acl.Principal{Type: *req.OwnerPrincipalType, Name: *name}
	}
	for _, r := range req.Renewers {
		requested.Renewers = append(requested.Renewers, acl.Principal{Type: r.PrincipalType, Name: r.PrincipalName})
	}
	if err := d.mayCreateToken(c, requested); err != nil {
		c.respond(createdToken(requested, nil, err))
		return
	}
	lifetime := req.MaxLifetimeMillis
	d.runOnWorker(c, func(ctx context.Context) {
		made, err := d.deps.Tokens.Issue(ctx, requested, lifetime)
		d.logUnexpected("Creating a delegation token", err)
		if err != nil {
			c.respond(createdToken(requested, nil, err))
			return
		}
		c.respond(createdToken(made, d.deps.Tokens.HMAC(made.ID), nil))
	})
}

// mayCreateToken returns why the client may not create the token, or nil.
func (d *Dispatcher) mayCreateToken(c *call, t token.Token) error {
	if err := checkTokenAPIsAllowed(c.Conn); err != nil {
		return err
	}
	if t.Owner != t.Requester && !d.may(c, kmsg.ACLOperationCreateTokens, kmsg.ACLResourceTypeUser, t.Owner.String()) {
		return kerr.DelegationTokenAuthorizationFailed
	}
	for _, r := range t.Renewers {
		if r.Type != wire.Anonymous.Type {
			return kerr.InvalidPrincipalType
		}
	}
	if d.deps.Tokens == nil {
		return kerr.DelegationTokenAuthDisabled
	}
	return nil
}

// createdToken builds the response for a created token, or for the error.
func createdToken(t token.Token, hmac []byte, err error) *kmsg.CreateDelegationTokenResponse {
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	resp.ErrorCode, _ = errorCodeAndMessage(err)
	resp.PrincipalType, resp.PrincipalName = t.Owner.Type, t.Owner.Name
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = t.Requester.Type, t.Requester.Name
	resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = noTime, noTime, noTime
	resp.HMAC = []byte{}
	if err == nil {
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.Issued, t.Expires, t.Latest
		resp.TokenID, resp.HMAC = t.ID, hmac
	}
	return resp
}
