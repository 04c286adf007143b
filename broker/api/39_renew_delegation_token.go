package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// RenewDelegationToken, key 39, versions 0 to 2 (KIP-48), to any broker. A negative renewal period
// means the value of delegation.token.expiry.time.ms. Changes by version:
//
//	2  flexible encoding
func (d *Dispatcher) renewDelegationToken(c *call, req *kmsg.RenewDelegationTokenRequest) {
	d.changeTokenExpiry(c, func(ctx context.Context, who acl.Principal) (int64, error) {
		return d.deps.Tokens.Renew(ctx, who, req.HMAC, req.RenewTimeMillis)
	}, func(expires int64, code int16) kmsg.Response {
		resp := kmsg.NewPtrRenewDelegationTokenResponse()
		resp.ExpiryTimestamp, resp.ErrorCode = expires, code
		return resp
	})
}
