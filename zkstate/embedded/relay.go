package embedded

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// A follower relays each client connection to the leader's relay port. It first sends a header that
// identifies the client, and then copies bytes in both directions.

const (
	relayProtocol = "barnabas-relay-1"
	// relayWithAuth is the protocol name of a header that sets Required. A leader that lacks
	// that field rejects the name, and so cannot serve the client without authentication.
	relayWithAuth = "barnabas-relay-2"
	relayWait     = 3 * time.Second
	maxRelayHello = 16 << 10
)

// relayHeader is the header that identifies a relayed client to the leader.
type relayHeader struct {
	Protocol    string `json:"protocol"`
	Server      uint64 `json:"server"` // the relaying server
	Client      string `json:"client"` // the client's address
	Certificate string `json:"certificate,omitempty"`
	// Required are the authentication schemes that the relaying server requires. The leader
	// enforces them beside its own, which differ while a new config is rolled out.
	Required []string `json:"required,omitempty"`
}

// errNoLeader closes a client's connection, so that it tries another server.
var errNoLeader = errors.New("the ensemble has no leader")

const notServingReason = "Closing connection: not serving requests"

// halfCloser is a connection that can close only its sending side, as TCP and TLS connections can.
type halfCloser interface{ CloseWrite() error }

// relay copies bytes between the client and the leader until either side closes. head, which was
// already read, is sent first.
func (c *conn) relay(up net.Conn, head []byte) error {
	defer up.Close() //nolint:errcheck // nothing is left to flush
	client := relayHeader{relayProtocol, c.s.ensemble.id, c.nc.RemoteAddr().String(), c.s.certificateOf(c.nc), c.s.cfg.Auth.Required}
	if len(client.Required) > 0 {
		client.Protocol = relayWithAuth
	}
	hello, err := json.Marshal(client)
	if err != nil {
		return err
	}
	begin := append(binary.BigEndian.AppendUint32(nil, uint32(len(hello))), hello...)
	if _, err := up.Write(append(begin, head...)); err != nil {
		return err
	}
	_ = c.nc.SetReadDeadline(time.Time{}) // the leader enforces the session timeout
	back := make(chan struct{})
	c.s.wg.Go(func() {
		defer close(back)
		_, _ = io.Copy(c.nc, up)
		c.endRelay()
	})
	_, err = io.Copy(up, c.nc)
	_ = up.Close()
	<-back
	return err
}

// endRelay lets the client read the leader's last response before the connection is closed, as
// conn.linger does for a connection that is not relayed.
func (c *conn) endRelay() {
	if half, ok := c.nc.(halfCloser); ok {
		_ = half.CloseWrite()
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(lingerWait))
}

// relayedConn is a relayed client connection on the leader. RemoteAddr is the client's address.
type relayedConn struct {
	net.Conn
	client      net.Addr
	certificate string
	required    []string
}

func (p *relayedConn) RemoteAddr() net.Addr { return p.client }

func (p *relayedConn) CloseWrite() error {
	if half, ok := p.Conn.(halfCloser); ok {
		return half.CloseWrite()
	}
	return nil
}

// serveRelayed reads the relay header and serves the client. The connection does not count toward
// maxClientCnxns, since the relaying server has counted it.
func (s *Server) serveRelayed(nc net.Conn) {
	_ = nc.SetReadDeadline(time.Now().Add(relayWait))
	hello, err := readRelayHeader(nc)
	var client *net.TCPAddr
	if err == nil {
		client, err = net.ResolveTCPAddr("tcp", hello.Client)
	}
	if err != nil {
		s.logEnsemblePortRefusal(nc.RemoteAddr(), err)
		_ = nc.Close()
		return
	}
	if c := s.register(&relayedConn{nc, client, hello.Certificate, hello.Required}, client.IP.String(), nil); c != nil {
		s.wg.Go(c.readLoop)
		s.wg.Go(c.writeLoop)
	}
}

func readRelayHeader(r io.Reader) (h relayHeader, err error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxRelayHello {
		return h, fmt.Errorf("a relay's first frame has %d bytes", n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return h, err
	}
	if err := json.Unmarshal(body, &h); err != nil {
		return h, err
	}
	if h.Protocol != relayProtocol && h.Protocol != relayWithAuth {
		return h, fmt.Errorf("relay of protocol %.40q, not %q", h.Protocol, relayProtocol)
	}
	return h, nil
}

var _ halfCloser = (*tls.Conn)(nil)
