package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// ExpireDelegationToken, key 40, versions 0 to 2 (KIP-48), to any broker. A negative expiry period
// expires the token at once. Changes by version:
//
//	2  flexible encoding
func (d *Dispatcher) expireDelegationToken(c *call, req *kmsg.ExpireDelegationTokenRequest) {
	d.changeTokenExpiry(c, func(ctx context.Context, who acl.Principal) (int64, error) {
		return d.deps.Tokens.Expire(ctx, who, req.HMAC, req.ExpiryPeriodMillis)
	}, func(expires int64, code int16) kmsg.Response {
		resp := kmsg.NewPtrExpireDelegationTokenResponse()
		resp.ExpiryTimestamp, resp.ErrorCode = expires, code
		return resp
	})
}
