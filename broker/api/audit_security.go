package api

import (
	"crypto/hmac"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/admin/audit"
)

func aclResource(resource kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name string) audit.Resource {
	return audit.ACLPattern(acl.Word(resource.String()), pattern.String(), name)
}

func aclValue(permission kmsg.ACLPermissionType, principal string, op kmsg.ACLOperation, host string) audit.Value {
	return audit.ACLEntry(acl.Word(permission.String()), principal, acl.Word(op.String()), host)
}

func auditCreateACLs(a *auditedCall, req *kmsg.CreateACLsRequest) func(*kmsg.CreateACLsResponse) {
	return func(resp *kmsg.CreateACLsResponse) {
		for i, b := range req.Creations {
			a.add(aclResource(b.ResourceType, b.ResourcePatternType, b.ResourceName), resp.Results[i].ErrorCode,
				audit.Set("add", aclValue(b.PermissionType, b.Principal, b.Operation, b.Host)))
		}
	}
}

func auditDeleteACLs(a *auditedCall, req *kmsg.DeleteACLsRequest) func(*kmsg.DeleteACLsResponse) {
	orAny := func(filter *string) string {
		if filter == nil {
			return "<any>"
		}
		return *filter
	}
	return func(resp *kmsg.DeleteACLsResponse) {
		for i, r := range resp.Results {
			if f := req.Filters[i]; r.ErrorCode != 0 {
				a.add(aclResource(f.ResourceType, f.ResourcePatternType, orAny(f.ResourceName)), r.ErrorCode,
					audit.Set("remove", aclValue(f.PermissionType, orAny(f.Principal), f.Operation, orAny(f.Host))))
			}
			for _, b := range r.MatchingACLs {
				a.add(aclResource(b.ResourceType, b.ResourcePatternType, b.ResourceName), b.ErrorCode,
					audit.Set("remove", aclValue(b.PermissionType, b.Principal, b.Operation, b.Host)))
			}
		}
	}
}

func auditAlterScram(a *auditedCall, req *kmsg.AlterUserSCRAMCredentialsRequest) func(*kmsg.AlterUserSCRAMCredentialsResponse) {
	requested := map[string][]string{}
	for _, u := range req.Upsertions {
		requested[u.Name] = append(requested[u.Name], audit.Set(admin.ScramMechanism(u.Mechanism).String(), audit.Hidden))
	}
	for _, u := range req.Deletions {
		requested[u.Name] = append(requested[u.Name], audit.Set(admin.ScramMechanism(u.Mechanism).String(), audit.None))
	}
	return func(resp *kmsg.AlterUserSCRAMCredentialsResponse) {
		for _, r := range resp.Results {
			a.addNoted(audit.Resource{Kind: audit.User, Name: r.User}, r.ErrorCode, requested[r.User])
		}
	}
}

const tokenKind = "delegation-token"

func expiryValue(ms int64) audit.Value {
	if ms == noTime {
		return audit.None
	}
	return audit.Text(time.UnixMilli(ms).UTC().Format(time.RFC3339))
}

func auditCreateToken(a *auditedCall, req *kmsg.CreateDelegationTokenRequest) func(*kmsg.CreateDelegationTokenResponse) {
	var renewers []acl.Principal
	for _, r := range req.Renewers {
		renewers = append(renewers, acl.Principal{Type: r.PrincipalType, Name: r.PrincipalName})
	}
	return func(resp *kmsg.CreateDelegationTokenResponse) {
		a.add(audit.Resource{Kind: tokenKind, Name: resp.TokenID}, resp.ErrorCode, audit.Set("owner", audit.Text(resp.PrincipalType+":"+resp.PrincipalName)),
			audit.Set("renewers", audit.List(renewers)), audit.Set("expiry", expiryValue(resp.ExpiryTimestamp)))
	}
}

func auditRenewToken(a *auditedCall, req *kmsg.RenewDelegationTokenRequest) func(*kmsg.RenewDelegationTokenResponse) {
	end := a.beginTokenExpiry(req.HMAC)
	return func(resp *kmsg.RenewDelegationTokenResponse) { end(resp.ErrorCode, resp.ExpiryTimestamp) }
}

func auditExpireToken(a *auditedCall, req *kmsg.ExpireDelegationTokenRequest) func(*kmsg.ExpireDelegationTokenResponse) {
	end := a.beginTokenExpiry(req.HMAC)
	return func(resp *kmsg.ExpireDelegationTokenResponse) { end(resp.ErrorCode, resp.ExpiryTimestamp) }
}

// beginTokenExpiry finds the id of a token, since its HMAC is its password.
func (a *auditedCall) beginTokenExpiry(secret []byte) func(code int16, expires int64) {
	r, from := audit.Resource{Kind: tokenKind}, audit.Unknown
	if tokens := a.d.deps.Tokens; tokens != nil {
		for _, t := range tokens.All() {
			if hmac.Equal(tokens.HMAC(t.ID), secret) {
				r.Name, from = t.ID, expiryValue(t.Expires)
			}
		}
	}
	return func(code int16, expires int64) {
		if code != 0 {
			a.add(r, code)
			return
		}
		a.add(r, 0, audit.Change("expiry", from, expiryValue(expires)))
	}
}
