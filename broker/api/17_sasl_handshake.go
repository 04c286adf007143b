package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/loginfailure"
)

// SaslHandshake, key 17, versions 0 and 1.
//
// This handler sees only unexpected requests: on a listener without SASL, or after authentication.
// Package internal/protocol/auth handles the SASL exchange.
func (d *Dispatcher) saslHandshake(c *call, _ *kmsg.SASLHandshakeRequest) {
	if !strings.HasPrefix(c.Conn.SecurityProtocol, "SASL") {
		c.client.FailedLogin(c.Received, loginfailure.UnexpectedSASL)
	}
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.ErrorCode = kerr.IllegalSaslState.Code
	c.respond(resp)
}
