package connect

import (
	"context"
	"errors"

	"barnabas/tools/cluster/listenerprobe"
	"barnabas/tools/cluster/requestfailure"
)

// otherProtocolError is a connection that a listener has closed because only one side uses TLS. kgo
// would retry a reset until the tool's timeout, and a listener resets a connection whenever it
// closes one with unread bytes.
type otherProtocolError struct{ listener requestfailure.Listener }

func (e *otherProtocolError) Error() string {
	return "the broker closed the connection. " + e.listener.Hint()
}

func (e *otherProtocolError) Unwrap() error { return failedDial(errors.New(e.listener.Hint())) }

// checkProtocol returns an error if the listener serves a client that has the suspected protocol.
func checkProtocol(ctx context.Context, addr string, suspected requestfailure.Mismatch) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	serves := listenerprobe.ServesPlaintext
	if suspected == requestfailure.NeedsTLS {
		serves = listenerprobe.ServesTLS
	}
	if !serves(ctx, addr) {
		return nil
	}
	return &otherProtocolError{requestfailure.Listener{Address: addr, Mismatch: suspected}}
}
