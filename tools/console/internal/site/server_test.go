package site

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
)

// A broker shares its file descriptors with its console. If they ran out, a log directory would
// fail.
func TestConnectionsAreBounded(t *testing.T) {
	log := logrus.New()
	log.SetOutput(io.Discard)
	s, err := core.ServeClusters(consoletest.Site, core.Config{Listener: "127.0.0.1:0", Cluster: consoletest.NewFake(), Log: logrus.NewEntry(log)})
	require.NoError(t, err)
	defer s.Close()
	get := func(conn net.Conn, timeout time.Duration) error {
		require.NoError(t, conn.SetReadDeadline(time.Now().Add(timeout)))
		_, err := io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		require.NoError(t, err)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return errors.Join(err, resp.Body.Close())
	}
	connect := func() net.Conn {
		conn, err := net.Dial("tcp", s.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	var held []net.Conn
	for range core.MaxConnections {
		held = append(held, connect())
		require.NoError(t, get(held[len(held)-1], time.Minute))
	}
	late := connect()
	require.ErrorIs(t, get(late, 200*time.Millisecond), os.ErrDeadlineExceeded)
	require.NoError(t, held[0].Close())
	assert.NoError(t, get(late, time.Minute), "there is room again")
}
