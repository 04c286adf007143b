package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/wire"
)

// Any broker handles delegation token requests (KIP-48, KIP-373). In ZooKeeper mode they are never
// forwarded to the controller, whatever inter.broker.protocol.version is.

// noTime is the timestamp in a response with an error.
const noTime = -1

// checkTokenAPIsAllowed returns an error if this connection may not use the token APIs. A client
// that authenticated with a token could create more tokens, and an anonymous client owns none.
func checkTokenAPIsAllowed(conn *wire.Conn) error {
	anonymous := conn.SecurityProtocol == "PLAINTEXT" || conn.SecurityProtocol == "SSL" && principalOf(conn) == acl.Principal(wire.Anonymous)
	if conn.ByToken || anonymous {
		return kerr.DelegationTokenRequestNotAllowed
	}
	return nil
}

// changeTokenExpiry handles RenewDelegationToken and ExpireDelegationToken. The function change
// renews or expires the token, and the function response builds the API's response.
func (d *Dispatcher) changeTokenExpiry(c *call, change func(context.Context, acl.Principal) (int64, error),
	response func(expires int64, code int16) kmsg.Response) {
	err := checkTokenAPIsAllowed(c.Conn)
	if err == nil && d.deps.Tokens == nil {
		err = kerr.DelegationTokenAuthDisabled
	}
	if err != nil {
		refusal, _ := errorCodeAndMessage(err)
		c.respond(response(noTime, refusal))
		return
	}
	who := principalOf(c.Conn)
	d.runOnWorker(c, func(ctx context.Context) {
		expires, err := change(ctx, who)
		if err != nil {
			expires = noTime
		}
		d.logUnexpected("Renewing or expiring a delegation token", err)
		result, _ := errorCodeAndMessage(err)
		c.respond(response(expires, result))
	})
}
