package api

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/token"
)

// Scripts of the delegation token APIs.

// tokensScript runs with an authorizer, under which only root has permissions at first.
func tokensScript(p *aclRun) {
	p.heading("a client that is nobody, though it may do everything")
	p.everyTokenAPI("root", []byte("hmac"))

	p.heading("alice makes tokens of her own, which bob may renew")
	var lasting, made *kmsg.CreateDelegationTokenResponse
	for version := range int16(4) {
		for _, lifetime := range []int64{-1, 0, 1_000_000, 1 << 40} {
			lasting, made = made, p.request("alice", version, createTokenOf(lifetime, "", "User:bob")).(*kmsg.CreateDelegationTokenResponse)
		}
		p.request("alice", version, createTokenOf(-1, "", "User:bob", "Group:admins"))
		p.describeTokens("alice", version)
		p.describeTokens("bob", version)
		p.describeTokens("carol", version)
	}

	p.heading("who may renew and end them")
	for version := range int16(3) {
		for _, who := range []string{"carol", "bob", "alice"} {
			p.request(who, version, renewTokenOf(made.HMAC, 1<<40))
			p.request(who, version, renewTokenOf([]byte("no such"), -1))
			p.request(who, version, renewTokenOf(nil, -1))
			p.request(who, version, expireTokenOf(made.HMAC, 1<<40))
			p.request(who, version, expireTokenOf([]byte("no such"), -1))
		}
		p.request("carol", version, expireTokenOf(made.HMAC, -1))
	}
	p.request("bob", 2, expireTokenOf(made.HMAC, -1))
	p.request("bob", 2, expireTokenOf(made.HMAC, -1))
	p.request("bob", 2, renewTokenOf(made.HMAC, -1))

	p.heading("tokens for somebody else")
	p.request("alice", 3, createTokenOf(1_000_000, "User:alice"))
	p.request("alice", 3, createTokenOf(1_000_000, "User:bob"))
	p.request("alice", 3, createTokenOf(1_000_000, "User:bob", "Group:admins"))
	p.request("alice", 3, createTokenOf(1_000_000, "Group:alice"))
	p.allow("alice", "*", kmsg.ACLOperationCreateTokens, literal(kmsg.ACLResourceTypeUser, "User:bob"))
	p.request("alice", 3, createTokenOf(1_000_000, "User:bob", "Group:admins"))
	forBob := p.request("alice", 3, createTokenOf(1_000_000, "User:bob")).(*kmsg.CreateDelegationTokenResponse)
	p.describeTokens("bob", 3)
	p.request("alice", 2, expireTokenOf(forBob.HMAC, -1))
	p.request("bob", 2, expireTokenOf(forBob.HMAC, -1))

	p.heading("who may see tokens of others")
	p.allow("carol", "*", kmsg.ACLOperationDescribe, literal(kmsg.ACLResourceTypeDelegationToken, lasting.TokenID))
	p.describeTokens("carol", 3)
	p.allow("carol", "*", kmsg.ACLOperationDescribe, literal(kmsg.ACLResourceTypeDelegationToken, "*"))
	p.describeTokens("carol", 3)
	// Delete all ACLs. The response is not recorded, because it contains a generated token id.
	forget := deleteACLsOf(anyACL)
	forget.SetVersion(3)
	p.sendAs("root", forget)
	p.describeTokens("carol", 3)
	p.allow("carol", "*", kmsg.ACLOperationDescribeTokens, literal(kmsg.ACLResourceTypeUser, "User:alice"))
	p.describeTokens("carol", 3)
	p.describeTokens("carol", 2)
}

// everyTokenAPI sends a request of each delegation token API, at each version.
func (p *aclRun) everyTokenAPI(who string, hmac []byte) {
	for version := range int16(4) {
		p.request(who, version, createTokenOf(-1, "", "User:bob"))
		p.describeTokens(who, version)
	}
	for version := range int16(3) {
		p.request(who, version, renewTokenOf(hmac, -1))
		p.request(who, version, expireTokenOf(hmac, -1))
	}
}

// describeTokens requests all tokens, and then the tokens of zero, one and two owners.
func (p *aclRun) describeTokens(who string, version int16) {
	p.request(who, version, describeTokensOf(nil))
	p.request(who, version, describeTokensOf([]string{}))
	p.request(who, version, describeTokensOf([]string{"carol"}))
	p.request(who, version, describeTokensOf([]string{"carol", "bob"}))
}

// createTokenOf builds a request for a token, for another user if owner is not empty. Principals
// are Type:name.
func createTokenOf(lifetime int64, owner string, renewers ...string) *kmsg.CreateDelegationTokenRequest {
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.MaxLifetimeMillis = lifetime
	if owner != "" {
		who, _ := acl.ParsePrincipal(owner)
		req.OwnerPrincipalType, req.OwnerPrincipalName = &who.Type, &who.Name
	}
	for _, r := range renewers {
		who, _ := acl.ParsePrincipal(r)
		req.Renewers = append(req.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: who.Type, PrincipalName: who.Name})
	}
	return req
}

func renewTokenOf(hmac []byte, period int64) *kmsg.RenewDelegationTokenRequest {
	req := kmsg.NewPtrRenewDelegationTokenRequest()
	req.HMAC, req.RenewTimeMillis = hmac, period
	return req
}

func expireTokenOf(hmac []byte, period int64) *kmsg.ExpireDelegationTokenRequest {
	req := kmsg.NewPtrExpireDelegationTokenRequest()
	req.HMAC, req.ExpiryPeriodMillis = hmac, period
	return req
}

// describeTokensOf builds a request for the tokens of the given users, or for all tokens if users
// is nil.
func describeTokensOf(users []string) *kmsg.DescribeDelegationTokenRequest {
	req := kmsg.NewPtrDescribeDelegationTokenRequest()
	if users != nil {
		req.Owners = []kmsg.DescribeDelegationTokenRequestOwner{}
	}
	for _, user := range users {
		req.Owners = append(req.Owners, kmsg.DescribeDelegationTokenRequestOwner{PrincipalType: "User", PrincipalName: user})
	}
	return req
}

// fakeTokens is an in-memory token store that applies the real rules.
type fakeTokens struct {
	mu    sync.Mutex
	made  int
	known []token.Token
}

// kafkaRules are Kafka's default token lifetime and renewal period.
var kafkaRules = token.Rules{Lifetime: 7 * 24 * time.Hour.Milliseconds(), Renewal: 24 * time.Hour.Milliseconds()}

const fakeSecret = token.Secret("secret")

func (f *fakeTokens) Issue(_ context.Context, requested token.Token, lifetime int64) (token.Token, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.made++
	requested.ID = fmt.Sprint("token-", f.made)
	made := kafkaRules.Issue(requested, lifetime, time.Now().UnixMilli())
	f.known = append(f.known, made)
	return made, nil
}

func (f *fakeTokens) find(hmac []byte) int {
	return slices.IndexFunc(f.known, func(t token.Token) bool { return bytes.Equal(fakeSecret.HMAC(t.ID), hmac) })
}

func (f *fakeTokens) Renew(_ context.Context, who acl.Principal, hmac []byte, period int64) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := f.find(hmac)
	if i < 0 {
		return 0, kerr.DelegationTokenNotFound
	}
	next, err := kafkaRules.Renew(f.known[i], who, period, time.Now().UnixMilli())
	f.known[i] = next
	return next.Expires, err
}

func (f *fakeTokens) Expire(_ context.Context, who acl.Principal, hmac []byte, period int64) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := f.find(hmac)
	if i < 0 {
		return 0, kerr.DelegationTokenNotFound
	}
	next, gone, err := kafkaRules.Expire(f.known[i], who, period, time.Now().UnixMilli())
	f.known[i] = next
	if gone {
		f.known = slices.Delete(f.known, i, i+1)
	}
	return next.Expires, err
}

func (f *fakeTokens) All() []token.Token {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.SortedFunc(slices.Values(f.known), func(a, b token.Token) int { return cmp.Compare(a.ID, b.ID) })
}

func (f *fakeTokens) HMAC(id string) []byte { return fakeSecret.HMAC(id) }
