package netserver

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"

	"barnabas/internal/host/sockets"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/ssl"
)

const (
	tlsOverheadBytes = 512 // what the records of one write usually add to their payload, at most
	// maxHeldBytes is more than responses leave unsent. Only replies to key updates can reach it.
	maxHeldBytes = 2 * maxScratch
)

var errUnreadKeyUpdates = errors.New("the client requests TLS key updates and does not read the replies")

// tlsConn is a server-side TLS connection that sends several records with one system call.
// crypto/tls makes one call per record, which is a fifth of the cost of a large fetch.
type tlsConn struct {
	*tls.Conn
	underlying corkedConn
	queues     *sockets.Socket
}

func newTLSConn(socket net.Conn, reader io.Reader, cfg *tls.Config) *tlsConn {
	c := &tlsConn{underlying: corkedConn{Conn: socket, reader: reader}}
	c.Conn = tls.Server(&c.underlying, cfg)
	return c
}

// Handshake is called before any other method.
func (c *tlsConn) Handshake() error {
	if err := c.Conn.Handshake(); err != nil {
		return err
	}
	c.underlying.writeWhatFits = newNonBlockingWrite(c.underlying.Conn)
	return nil
}

// Write encrypts and sends p. It must not be called concurrently.
func (c *tlsConn) Write(p []byte) (n int, err error) {
	for n < len(p) {
		piece := p[n:min(len(p), n+scratchBytes(c.queues))]
		whole, err := c.offer(piece)
		if !whole && err == nil {
			err = c.underlying.flush()
		}
		if err != nil {
			return n, err
		}
		n += len(piece)
	}
	return n, nil
}

// offer encrypts p, and sends as much as the socket takes at once. The caller must flush the rest.
func (c *tlsConn) offer(p []byte) (whole bool, err error) {
	c.underlying.cork(len(p) + tlsOverheadBytes)
	_, failure := c.Conn.Write(p)
	whole, err = c.underlying.uncork()
	return whole, cmp.Or(failure, err)
}

// corkedConn holds what crypto/tls writes until it is sent. After the handshake, only flush waits
// for the socket. A TLS read may write an alert or a key update, under a lock that every write needs:
// if that waited, so would another client's goroutine in offer.
type corkedConn struct {
	net.Conn
	reader io.Reader // reads Conn
	// writeWhatFits is nil during the handshake, and if the socket has no non-blocking write.
	writeWhatFits func([]byte) (int, error)

	mu struct {
		sync.Mutex
		corked      bool
		held        []byte // a pooled buffer of the unsent bytes, or nil
		beforeWrite func()
	}
}

func (c *corkedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// cork holds back the following writes, which have about the given size.
func (c *corkedConn) cork(size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.corked = true
	if c.mu.held == nil {
		c.mu.held = wire.GetBuffer(size)
	}
}

var _ ssl.WriteNotifier = (*corkedConn)(nil)

// BeforeNextWrite arranges for f to be called once, just before the next write. In a handshake,
// that is when the server has chosen its reply to the ClientHello. Package ssl uses this moment to
// enforce the configured cipher suites for TLS 1.3.
func (c *corkedConn) BeforeNextWrite(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.beforeWrite = f
}

func (c *corkedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.mu.beforeWrite; f != nil {
		c.mu.beforeWrite = nil
		f()
	}
	if len(c.mu.held) > maxHeldBytes {
		return 0, errUnreadKeyUpdates
	}
	c.mu.held = append(c.mu.held, p...)
	if c.mu.corked {
		return len(p), nil
	}
	return len(p), c.sendLocked(false)
}

func (c *corkedConn) uncork() (whole bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.corked = false
	err = c.sendLocked(false)
	return c.mu.held == nil, err
}

// flush returns when all held bytes are sent.
func (c *corkedConn) flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sendLocked(true)
}

func (c *corkedConn) sendLocked(wait bool) (err error) {
	held, n := c.mu.held, 0
	switch {
	case len(held) == 0:
	case wait || c.writeWhatFits == nil:
		n, err = c.Conn.Write(held)
	default:
		n, err = c.writeWhatFits(held)
	}
	if c.mu.held = held[:copy(held, held[n:])]; n == len(held) {
		wire.PutBuffer(held)
		c.mu.held = nil
	}
	return err
}

// tlsSender is a copySender that can also offer.
type tlsSender struct {
	copySender
	conn    *tlsConn
	offered bool // an offer has left encrypted bytes unsent
}

func (s *tlsSender) send(list *exchange) error {
	if !s.offered {
		return s.copySender.send(list)
	}
	s.offered = false
	defer s.touch()
	return s.conn.underlying.flush()
}

// offer takes only as much as one send may gather, since another client's goroutine encrypts it.
func (s *tlsSender) offer(list *exchange) (whole bool, err error) {
	bytes, ofFiles := responseSizes(list)
	if bytes+ofFiles > int64(scratchBytes(s.queues)) || s.conn.underlying.writeWhatFits == nil {
		return false, nil
	}
	s.gathered = wire.GetBuffer(int(bytes + ofFiles)) // large enough that gather does not flush
	if err = s.gather(list); err == nil {
		whole, err = s.conn.offer(s.gathered)
		s.touch()
	}
	wire.PutBuffer(s.gathered)
	s.gathered, s.offered = nil, !whole
	return whole, err
}
