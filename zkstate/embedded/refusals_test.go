package embedded_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/embedded/proto"
)

func awaitWarning(t *testing.T, log *logtest.Hook, text string) (found *logrus.Entry) {
	t.Helper()
	require.Eventually(t, func() bool {
		for _, e := range log.AllEntries() {
			if e.Level == logrus.WarnLevel && strings.Contains(e.Message, text) {
				found = e
			}
		}
		return found != nil
	}, time.Minute, 5*time.Millisecond, "no warning with %q", text)
	return found
}

// sendAndClose sends bytes, waits until the server closes, and returns the client's address.
func sendAndClose(t *testing.T, addr, input string) string {
	c, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer c.Close()
	_, _ = io.WriteString(c, input)
	_ = c.(*net.TCPConn).CloseWrite()
	_, _ = io.Copy(io.Discard, c)
	return c.LocalAddr().String()
}

func TestARefusedConnectionIsLoggedWithPeerAndCause(t *testing.T) {
	connect := func(r proto.ConnectRequest) string {
		r.TimeoutMs, r.Password = 30000, make([]byte, 16)
		return string(proto.Seal(proto.AppendConnect(proto.Frame(), r)))
	}
	hello := connect(proto.ConnectRequest{})
	for cause, input := range map[string]string{
		"HTTP request":                   "GET / HTTP/1.1\r\n\r\n",
		"TLS handshake on the plaintext": "\x16\x03\x01\x02\x00",
		`four-letter command "stas"`:     "stas",
		"ruok is not in 4lw":             "ruok",
		"jute.maxbuffer":                 "\x00\x20\x00\x00",
		"ended after 2 bytes":            "\x00\x00",
		"3 bytes of a frame of 45":       "\x00\x00\x00\x2dabc",
		// A Kafka ApiVersions request.
		"not a ZooKeeper connect request": "\x00\x00\x00\x0a\x00\x12\x00\x00\x00\x00\x00\x01\x00\x00",
		"has seen zxid 0x7000":            connect(proto.ConnectRequest{LastZxidSeen: 0x7000}),
		"session 0x5 has expired":         connect(proto.ConnectRequest{SessionID: 5}),
		"request header":                  hello + "\x00\x00\x00\x01x",
		"unknown request type: 77":        hello + "\x00\x00\x00\x08\x00\x00\x00\x01\x00\x00\x00\x4d",
		"Malformed request: type 1":       hello + "\x00\x00\x00\x08\x00\x00\x00\x01\x00\x00\x00\x01",
	} {
		srv, log := serveWith(t, "")
		peer := sendAndClose(t, srv.Addr(), input)
		assert.Equal(t, peer, awaitWarning(t, log, cause).Data["client"], cause)
	}
}

func TestFailedAuthenticationIsLoggedWithoutThePassword(t *testing.T) {
	port := lane.Port(t)
	srv, log := serveWith(t, jaasOption(t), saslProvider, "sessionRequireClientSASLAuth=true", fmt.Sprint("secureClientPort=", port),
		"secureClientPortAddress=127.0.0.1", "ssl.keyStore.location=../../internal/security/ssl/testdata/key.jks", "ssl.keyStore.password=sesame", "ssl.clientAuth=none")
	sendAndClose(t, srv.Addr(), "") // a port probe, which sends nothing
	sendAndClose(t, srv.SecureAddr(), "")
	assert.Equal(t, logrus.InfoLevel, log.LastEntry().Level)
	readCode(t, anonymous(t, srv.Addr()), "/")
	awaitWarning(t, log, "requires authentication by sasl")
	loginCode(t, anonymous(t, srv.Addr()), "alice", "bob-secret")
	assert.Equal(t, `Failed SASL authentication: wrong password for user "alice"`, awaitWarning(t, log, "Failed SASL").Message)
	sendAndClose(t, srv.SecureAddr(), "srvr\n")
	awaitWarning(t, log, "TLS handshake failed")
}

func TestMaxCnxnsLimitsAPort(t *testing.T) {
	srv, log := serveWith(t, "", "maxCnxns=2")
	first := anonymous(t, srv.Addr())
	anonymous(t, srv.Addr())
	_, err := client.Dial(srv.Addr(), time.Minute, client.Session{}, nil)
	require.Error(t, err)
	awaitWarning(t, log, "maxCnxns is 2")
	first.Drop()
	require.Eventually(t, func() bool {
		c, err := client.Dial(srv.Addr(), time.Minute, client.Session{}, nil)
		return err == nil && c.Close() == nil
	}, time.Minute, 10*time.Millisecond)
}
