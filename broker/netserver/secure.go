package netserver

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"barnabas/internal/base/loginfailure"
)

// closeNotifyTimeout bounds the write of the TLS close_notify alert to a client that has stopped
// reading.
const closeNotifyTimeout = time.Second

// authenticationError is a reason to close a connection that is logged as a failed authentication.
type authenticationError interface {
	error
	FailedAuthentication()
}

type handshakeError struct{ error }

func (handshakeError) FailedAuthentication() {}

// handshakeTLS does the TLS handshake, if the listener has TLS, on the connection's own goroutine.
// So a slow client delays no other, and the normal idle timeout applies to it.
func (c *conn) handshakeTLS() error {
	secure, encrypted := c.socket.(*tlsConn)
	if !encrypted {
		return nil
	}
	if err := secure.Handshake(); err != nil {
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return errStopping
		case errors.Is(err, io.EOF): // a health check that connects and disconnects
			return err
		}
		return &protocolError{handshakeError{fmt.Errorf("%s: %w", loginfailure.Handshake, err)}}
	}
	c.touch()
	certificates := secure.ConnectionState().PeerCertificates
	if len(certificates) == 0 || c.acceptedBy.Identify == nil {
		return nil
	}
	principal, err := c.acceptedBy.Identify(certificates[0])
	if err != nil {
		return &protocolError{handshakeError{err}}
	}
	c.wire.Principal = principal
	return nil
}

// sendCloseNotify sends the TLS close_notify alert, without which the client sees a truncated
// stream. Only the goroutine that currently writes to the connection may call it.
func (c *conn) sendCloseNotify() {
	if secure, encrypted := c.socket.(*tlsConn); encrypted {
		// Errors are ignored, since the connection is closing anyway. CloseWrite ends with a deadline
		// in the past.
		_ = secure.CloseWrite()
		_ = c.raw.SetWriteDeadline(time.Now().Add(closeNotifyTimeout))
		_ = secure.underlying.flush()
	}
}
