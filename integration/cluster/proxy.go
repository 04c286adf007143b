package cluster

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AnyPort makes a proxy listen on a free port of 127.0.0.1.
const AnyPort = "127.0.0.1:0"

// Proxy is a TCP proxy in front of one server. Its methods are safe for concurrent use.
type Proxy struct {
	Addr string // host:port at which it listens

	target  string
	serve   func(*ProxyConn)
	running sync.WaitGroup

	mu       sync.Mutex
	listener net.Listener        // nil while stopped
	conns    map[*ProxyConn]bool // nil while cut or stopped
}

// StartProxy listens at addr until the test ends. For each client it connects to the target and
// calls serve, which usually calls Forward. Both connections are closed when serve returns. If the
// target is down, the client's connection is closed at once.
func StartProxy(t testing.TB, addr, target string, serve func(*ProxyConn)) *Proxy {
	t.Helper()
	listener, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	p := &Proxy{Addr: listener.Addr().String(), target: target, serve: serve, listener: listener, conns: map[*ProxyConn]bool{}}
	p.running.Go(func() { p.accept(listener) })
	t.Cleanup(func() {
		p.Stop()
		p.running.Wait()
	})
	return p
}

// Cut closes all connections. Until Restore, new ones are accepted and then closed.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cutLocked()
}

// Stop closes all connections. Until Restore, new ones are refused.
func (p *Proxy) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cutLocked()
	if p.listener != nil {
		_ = p.listener.Close()
		p.listener = nil
	}
}

func (p *Proxy) cutLocked() {
	for c := range p.conns {
		c.close()
	}
	p.conns = nil
}

// Restore ends a Cut or a Stop. It fails if the port was taken while the proxy was stopped.
func (p *Proxy) Restore() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener == nil {
		listener, err := net.Listen("tcp", p.Addr)
		if err != nil {
			return err
		}
		p.listener = listener
		p.running.Go(func() { p.accept(listener) })
	}
	if p.conns == nil {
		p.conns = map[*ProxyConn]bool{}
	}
	return nil
}

func (p *Proxy) accept(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		p.running.Go(func() { p.connect(client) })
	}
}

func (p *Proxy) connect(client net.Conn) {
	server, err := net.Dial("tcp", p.target)
	if err != nil {
		_ = client.Close()
		return
	}
	c := &ProxyConn{Client: client, Server: server, RequestsEnded: make(chan struct{}), ResponsesEnded: make(chan struct{})}
	defer c.close()
	p.mu.Lock()
	admitted := p.conns != nil
	if admitted {
		p.conns[c] = true
	}
	p.mu.Unlock()
	if admitted {
		p.serve(c)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}

// ProxyConn is a client's connection to a proxy, and the proxy's connection to the server.
type ProxyConn struct {
	Client, Server net.Conn
	// Forward closes these channels when it reads no more from the client and from the server. It
	// reads ahead of the request hook, so a hook that holds a request sees its sender disconnect.
	RequestsEnded, ResponsesEnded chan struct{}
}

func (c *ProxyConn) close() { _, _ = c.Client.Close(), c.Server.Close() }

// Hook decides what happens to a frame. It calls send to pass the frame on, which reports whether
// that succeeded. It may block, which also holds the frames behind this one. If it returns false,
// the client's connection is closed.
type Hook func(f Frame, send func() bool) bool

// Forward passes frames in both directions, until a side disconnects or a hook returns false. A nil
// hook passes every frame on.
func (c *ProxyConn) Forward(onRequest, onResponse Hook) {
	var running sync.WaitGroup
	defer running.Wait()
	defer c.close()
	running.Go(func() {
		defer close(c.ResponsesEnded)
		defer c.Client.Close()
		for {
			f, err := ReadFrame(c.Server)
			if err != nil || !onResponse.pass(f, c.Client) {
				return
			}
		}
	})
	requests := make(chan Frame, 16) // more than clients have in flight
	running.Go(func() {
		defer close(requests)
		defer close(c.RequestsEnded)
		for {
			f, err := ReadFrame(c.Client)
			if err != nil {
				return
			}
			select {
			case requests <- f:
			case <-c.ResponsesEnded:
				return
			}
		}
	})
	for f := range requests {
		if !onRequest.pass(f, c.Server) {
			return
		}
	}
}

func (h Hook) pass(f Frame, to net.Conn) bool {
	send := func() bool {
		_, err := to.Write(f)
		return err == nil
	}
	if h == nil {
		return send()
	}
	return h(f, send)
}

// Frame is a message of Kafka's or ZooKeeper's protocol, with its length of four bytes in front.
type Frame []byte

// ReadFrame reads one frame.
func ReadFrame(r io.Reader) (Frame, error) {
	f := make(Frame, 4)
	if _, err := io.ReadFull(r, f); err != nil {
		return nil, err
	}
	f = append(f, make(Frame, binary.BigEndian.Uint32(f))...)
	_, err := io.ReadFull(r, f[4:])
	return f, err
}

// Key is the API key of a Kafka request.
func (f Frame) Key() kmsg.Key { return kmsg.Key(binary.BigEndian.Uint16(f[4:])) }

// RequestID is the correlation id of a Kafka request.
func (f Frame) RequestID() uint32 { return binary.BigEndian.Uint32(f[8:]) }

// ResponseID is the correlation id of a Kafka response.
func (f Frame) ResponseID() uint32 { return binary.BigEndian.Uint32(f[4:]) }
