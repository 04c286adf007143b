package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster/requestfailure"
)

// Explain formats an error for an operator. A network failure is named by its cause, without the
// calls and socket addresses of Go's message; other errors keep their text.
func Explain(err error) string {
	var name *net.DNSError
	var code *kerr.Error
	switch {
	case err == nil:
		return ""
	case errors.As(err, &code):
		return err.Error()
	case errors.As(err, &name):
		return "the host name " + name.Name + " does not resolve"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "no route to the host"
	case isTimeout(err), errors.Is(err, context.DeadlineExceeded):
		if op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "dial" {
			return "the connection attempt timed out"
		}
		return "the request timed out"
	case namesMismatch(err): // its text says why the broker may have closed the connection
		return err.Error()
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "the connection was closed"
	}
	return err.Error()
}

// namesMismatch reports whether an error has a hint that the listener uses another security protocol.
func namesMismatch(err error) bool {
	if checked, ok := errors.AsType[*requestfailure.Error](err); ok { // the check replaces the client's guess
		return checked.Mismatch != requestfailure.NoMismatch
	}
	return requestfailure.Guess(err) != requestfailure.NoMismatch
}
