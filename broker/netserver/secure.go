package netserver

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// goodbyeLimit bounds how long the end of an encrypted stream may take to be told to a client that reads no more.
const goodbyeLimit = time.Second

// authenticationError is a reason to close a connection that is logged as a failed authentication.
type authenticationError interface {
	error
	FailedAuthentication()
}

type handshakeError struct{ error }

func (handshakeError) FailedAuthentication() {}

// secure makes the TLS handshake, where the listener wants one, on the connection's own goroutine: a client that is slow at it
// holds up nobody, and is idle by the same clock as any other.
func (c *conn) secure() error {
	secure, encrypted := c.socket.(*tlsConn)
	if !encrypted {
		return nil
	}
	if err := secure.Handshake(); err != nil {
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return errStopping
		case errors.Is(err, io.EOF): // a probe that connects and goes
			return err
		}
		return &protocolError{handshakeError{fmt.Errorf("SSL handshake failed: %w", err)}}
	}
	c.touch()
	certificates := secure.ConnectionState().PeerCertificates
	if len(certificates) == 0 || c.via.Identify == nil {
		return nil
	}
	principal, err := c.via.Identify(certificates[0])
	if err != nil {
		return &protocolError{handshakeError{err}}
	}
	c.wire.Principal = principal
	return nil
}

// sayGoodbye tells a TLS client that the stream ends here on purpose, or it would take it for cut. Only whoever may write calls it.
func (c *conn) sayGoodbye() {
	if secure, encrypted := c.socket.(*tlsConn); encrypted {
		_ = c.raw.SetWriteDeadline(time.Now().Add(goodbyeLimit))
		_ = secure.CloseWrite() // the connection ends in any case
	}
}
