package cluster

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// startEcho starts a server that sends back what it receives.
func startEcho(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", AnyPort)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() { _, _ = io.Copy(conn, conn); _ = conn.Close() }()
		}
	}()
	return l
}

// send connects, and sends each byte of text as a frame.
func send(t *testing.T, p *Proxy, text string) net.Conn {
	conn, err := net.Dial("tcp", p.Addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	for _, b := range []byte(text) {
		_, _ = conn.Write(Frame{0, 0, 0, 1, b}) // fails if the proxy has closed the connection
	}
	return conn
}

// receive returns the byte of the next frame, or "closed".
func receive(t *testing.T, conn net.Conn) string {
	f, err := ReadFrame(conn)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	if err != nil {
		return "closed"
	}
	return string(f[4:])
}

func TestAProxyIsCutStoppedAndRestored(t *testing.T) {
	server := startEcho(t)
	p := StartProxy(t, FreeAddr(t), server.Addr().String(), func(c *ProxyConn) { c.Forward(nil, nil) })
	conn := send(t, p, "a")
	require.Equal(t, "a", receive(t, conn))

	p.Cut()
	require.Equal(t, "closed", receive(t, conn))
	require.Equal(t, "closed", receive(t, send(t, p, "b")))
	require.NoError(t, p.Restore())
	conn = send(t, p, "c")
	require.Equal(t, "c", receive(t, conn))

	p.Stop()
	require.Equal(t, "closed", receive(t, conn))
	_, err := net.Dial("tcp", p.Addr)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	require.NoError(t, p.Restore())
	require.Equal(t, "d", receive(t, send(t, p, "d")))

	require.NoError(t, server.Close())
	require.Equal(t, "closed", receive(t, send(t, p, "e")), "the target is down")
}

func TestHooksDropFramesAndCloseConnections(t *testing.T) {
	// hook drops one frame, and closes the connection at another.
	hook := func(drop, last byte) Hook {
		return func(f Frame, send func() bool) bool { return f[4] == drop || f[4] != last && send() }
	}
	p := StartProxy(t, AnyPort, startEcho(t).Addr().String(), func(c *ProxyConn) { c.Forward(hook('a', 'x'), hook('b', 'y')) })
	require.Equal(t, "c", receive(t, send(t, p, "abc")))
	require.Equal(t, "closed", receive(t, send(t, p, "xc")))
	require.Equal(t, "closed", receive(t, send(t, p, "yc")))
}

func TestAHeldRequestIsReleasedInOrderOrSeesItsSenderDisconnect(t *testing.T) {
	release, abandoned := make(chan struct{}), make(chan struct{})
	p := StartProxy(t, AnyPort, startEcho(t).Addr().String(), func(c *ProxyConn) {
		c.Forward(func(f Frame, send func() bool) bool {
			if f[4] == 'h' {
				select {
				case <-release:
				case <-c.RequestsEnded:
					close(abandoned)
					return false
				}
			}
			return send()
		}, nil)
	})
	conn := send(t, p, "ahb")
	require.Equal(t, "a", receive(t, conn))
	release <- struct{}{}
	require.Equal(t, "hb", receive(t, conn)+receive(t, conn))

	require.NoError(t, send(t, p, "h").Close())
	<-abandoned
}
