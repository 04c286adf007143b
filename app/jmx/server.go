package jmx

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/metrics/mbean"
)

// The messages of RMI's stream protocol.
const (
	protocolHeader = "JRMI\x00\x02\x4b"
	protocolAck    = 0x4e
	messageCall    = 0x50
	messageReturn  = 0x51
	messagePing    = 0x52
	messagePingAck = 0x53
	messageDGCAck  = 0x54

	tlsHandshake = 0x16 // the first byte of a TLS connection
	uidSize      = 14
)

const (
	maxConnections = 64               // see admit
	requestTime    = 10 * time.Second // for the handshakes, and for the rest of a call that has begun
	responseTime   = time.Minute
	idleTime       = 2 * time.Minute // Java's client closes a connection after 15 idle seconds
	acceptBackoff  = 100 * time.Millisecond
)

// Server serves JMX. One goroutine per port accepts, and one serves each connection; Close ends
// them.
type Server struct {
	settings    Settings
	beans       func() *mbean.Table
	log         *logrus.Entry
	id          objectID // of the RMIServer
	sessions    sessions
	listenerIDs atomic.Int32 // the last id of a notification listener

	listeners  []net.Listener // the registry's, then that of the objects if it is another
	port       int
	objectPort int
	running    sync.WaitGroup

	mu        sync.Mutex
	open      map[net.Conn]struct{}
	anonymous []net.Conn // the open connections that have not logged in or used a session, oldest first
	closed    bool
	closing   chan struct{} // closed when closed is set
}

func newServer(settings Settings, beans func() *mbean.Table, log *logrus.Entry) *Server {
	return &Server{settings: settings, beans: beans, log: log, id: newObjectID(), open: map[net.Conn]struct{}{}, closing: make(chan struct{})}
}

// Serve listens on the ports of the settings. It calls beans for each request.
func Serve(settings Settings, beans func() *mbean.Table, log *logrus.Entry) (*Server, error) {
	s := newServer(settings, beans, log)
	ports := []int{settings.Port}
	if settings.ObjectPort != 0 && settings.ObjectPort != settings.Port {
		ports = append(ports, settings.ObjectPort)
	}
	for _, port := range ports {
		l, err := net.Listen("tcp", net.JoinHostPort(settings.Host, strconv.Itoa(port)))
		if err != nil {
			s.Close()
			return nil, err
		}
		s.listeners, s.objectPort = append(s.listeners, l), l.Addr().(*net.TCPAddr).Port
	}
	s.port = s.Addr().(*net.TCPAddr).Port
	for _, l := range s.listeners {
		s.running.Go(func() { s.accept(l) })
	}
	return s, nil
}

// Addr is the address of the registry.
func (s *Server) Addr() net.Addr { return s.listeners[0].Addr() }

// Port is the port of the registry.
func (s *Server) Port() int { return s.port }

// Close closes the ports and all connections.
func (s *Server) Close() {
	for _, l := range s.listeners {
		l.Close()
	}
	s.mu.Lock()
	if !s.closed {
		close(s.closing)
	}
	s.closed = true
	for conn := range s.open {
		conn.Close()
	}
	s.mu.Unlock()
	s.running.Wait()
}

func (s *Server) accept(l net.Listener) {
	for {
		conn, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // such as too many open files
			time.Sleep(acceptBackoff)
		case !s.admit(conn):
			s.log.Debugf("Closed the JMX connection from %s: %d are open", conn.RemoteAddr(), maxConnections)
			conn.Close()
		default:
			s.running.Go(func() {
				defer s.release(conn)
				if err := s.serve(conn); !errors.Is(err, io.EOF) {
					s.log.WithError(err).Debugf("Closed the JMX connection from %s", conn.RemoteAddr())
				}
			})
		}
	}
}

// admit takes a connection. At the limit it replaces the oldest that has not logged in, so that
// those without a password cannot lock the others out.
func (s *Server) admit(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.open) == maxConnections && len(s.anonymous) > 0 {
		s.releaseLocked(s.anonymous[0])
	}
	if s.closed || len(s.open) == maxConnections {
		return false
	}
	s.open[conn], s.anonymous = struct{}{}, append(s.anonymous, conn)
	return true
}

func (s *Server) release(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releaseLocked(conn)
}

func (s *Server) releaseLocked(conn net.Conn) {
	delete(s.open, conn)
	s.anonymous = slices.DeleteFunc(s.anonymous, func(other net.Conn) bool { return other == conn })
	conn.Close()
}

// markLoggedIn keeps the connection from being replaced.
func (t *transport) markLoggedIn() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.anonymous = slices.DeleteFunc(t.anonymous, func(other net.Conn) bool { return other == t.socket })
}

// transport is one TCP connection. A client spreads the calls of its session over any number of
// them.
type transport struct {
	*Server
	socket net.Conn // as it was admitted
	conn   net.Conn // socket, or TLS over it
	useTLS bool
	in     decoder
	out    encoder
}

// peeked is a connection whose first bytes are in a buffer.
type peeked struct {
	net.Conn
	buffer *bufio.Reader
}

func (p peeked) Read(b []byte) (int, error) { return p.buffer.Read(b) }

// serve tells TLS from plain text by the first byte, since a registry without TLS and objects with
// TLS may share a port. Each call is then checked against what its target requires.
func (s *Server) serve(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(requestTime)) // fails only on a closed connection
	in := bufio.NewReader(conn)
	first, err := in.Peek(1)
	if err != nil {
		return err
	}
	t := &transport{Server: s, socket: conn, conn: conn, useTLS: first[0] == tlsHandshake && s.settings.TLS != nil}
	if t.useTLS {
		t.conn = tls.Server(peeked{conn, in}, s.settings.TLS)
		in = bufio.NewReader(t.conn)
	} else if s.settings.RegistryTLS && s.settings.ObjectTLS {
		return errNeedsTLS
	}
	t.in, t.out = decoder{in: in}, encoder{out: bufio.NewWriterSize(t.conn, 16<<10)}
	for err = t.handshake(); err == nil; {
		err = t.message()
	}
	return err
}

func (t *transport) handshake() error {
	t.in.bytes = 1 << 10
	if header := t.in.read(len(protocolHeader)); string(header) != protocolHeader {
		t.in.fail(errors.New("not RMI's stream protocol"))
		return t.in.err
	}
	t.out.byte(protocolAck)
	t.out.name(hostOf(t.conn.RemoteAddr()))
	t.out.int32(0)
	if err := t.out.out.Flush(); err != nil {
		return err
	}
	t.in.text() // the client's own endpoint, which is never called
	t.in.read(4)
	return t.in.err
}

func hostOf(a net.Addr) string {
	host, _, _ := net.SplitHostPort(a.String())
	return host
}

func (t *transport) message() error {
	_ = t.conn.SetDeadline(time.Now().Add(idleTime))
	kind, err := t.in.in.ReadByte()
	if err != nil {
		return err
	}
	switch kind {
	case messagePing:
		t.out.byte(messagePingAck)
	case messageDGCAck:
		_, err = t.in.in.Discard(uidSize)
	case messageCall:
		now := time.Now()
		_ = t.conn.SetReadDeadline(now.Add(requestTime))
		_ = t.conn.SetWriteDeadline(now.Add(responseTime))
		err = t.call(now)
	default:
		err = fmt.Errorf("unknown RMI message %#x", kind)
	}
	return errors.Join(err, t.out.out.Flush())
}
