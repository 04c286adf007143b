package zkstate

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// dialSrvr connects by a pipe to a server that reads a four-letter command and responds; with a nil
// response it stays silent. In a synctest bubble, only a silent server lets a probe time out.
func dialSrvr(response []byte) net.Conn {
	near, conn := net.Pipe()
	go func() {
		defer conn.Close()
		if response == nil {
			_, _ = io.Copy(io.Discard, conn)
		} else if _, err := io.ReadFull(conn, make([]byte, 4)); err == nil {
			_, _ = conn.Write(response)
		}
	}()
	return near
}

func TestOnlyASilentServerIsReplacedAndOnlyByOneThatServes(t *testing.T) {
	serving := []byte("Zxid: 0x1\nMode: follower\n")
	looking := []byte("This ZooKeeper instance is not currently serving requests\n")
	for name, c := range map[string]struct {
		own, other []byte
		replaced   bool
	}{
		"silent":                       {nil, serving, true},
		"slow":                         {serving, serving, false},
		"at its connection limit":      {[]byte{}, serving, false},
		"silent, and so is the other":  {nil, nil, false},
		"the other has no quorum":      {nil, looking, false},
		"the other serves reads alone": {nil, []byte("Zxid: 0x1\nMode: read-only\n"), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := dialSrvr(c.own)
				defer conn.Close()
				own := conn.RemoteAddr().String()
				responses := map[string][]byte{own: c.own, "other": c.other}
				h := &serverConn{Conn: conn, server: own, dialer: &dialer{
					servers: []string{own, "other"},
					dialTCP: func(_ context.Context, address string) (net.Conn, error) { return dialSrvr(responses[address]), nil },
				}}
				want := ""
				if c.replaced {
					want = "other"
				}
				require.Equal(t, want, h.findReplacementServer(t.Context()))
			})
		})
	}
}
