package health

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
)

// The reasons are written out, because brokers of earlier releases send these texts.
func TestTheReasonForAFailedLoginChoosesTheAdvice(t *testing.T) {
	for reason, want := range map[string]string{
		"the client uses TLS and this listener does not":                                        matchProtocol,
		"the client uses SASL and this listener does not":                                       matchProtocol,
		"expected a SASL handshake: the client may be configured for another security protocol": "the listener requires SASL",
		`unsupported SASL mechanism "GSSAPI"`:                                                   "sasl.mechanism",
		"the SASL session expired and the client did not re-authenticate":                       "renew the client's",
		"SSL handshake failed: remote error: tls: bad certificate":                              trustBroker,
	} {
		var f finding.Finding
		var c clients.Client
		c.FailedLogins = &extension.Episode{Detail: reason}
		doctor{s: &cluster.Snapshot{}}.failedLoginRemedy(&f, &c)
		assert.Contains(t, f.Advice, want, reason)
	}
}
