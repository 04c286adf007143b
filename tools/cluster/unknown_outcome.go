package cluster

import (
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster/requestfailure"
)

// UnknownOutcome is the remark on a change whose error satisfies [IsOutcomeUnknown].
const UnknownOutcome = "If the change has reached the cluster, it may still take effect, so check before you repeat it"

// IsOutcomeUnknown reports whether a change may take effect although its request has failed with err.
// A broker goes on with a request after the client has stopped waiting for the response.
func IsOutcomeUnknown(err error) bool {
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "dial" {
		return false
	}
	refusedAtOnce := requestfailure.Guess(err) != requestfailure.NoMismatch
	return errors.Is(err, kerr.RequestTimedOut) || IsUnreachable(err) && !refusedAtOnce
}
