package zkstate

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/wait"
)

// A server whose host dies does not close its connections, and go-zookeeper gives up on it only
// after two thirds of the session timeout. This client switches to another server sooner, but only
// if all of these hold:
//
//   - a request is outstanding, and the server has sent nothing for two probeWaits;
//   - the server does not respond to srvr on a new connection. That command needs no session and no
//     quorum, so a slow ensemble or a large multi does not delay it;
//   - another server responds to srvr that it is serving.
//
// The session is resumed on that other server, as after any lost connection.

// probeWait is how long a request may go without a response before the server is probed. It is also
// the timeout of a probe.
const probeWait = time.Second

// watchSilence closes the connection if its server has stopped responding and another server is
// serving requests.
func (h *serverConn) watchSilence(ctx context.Context) {
	for delay := probeWait; ; {
		if !wait.For(ctx, delay) {
			return
		}
		since, waiting := h.requests.silentSince()
		if !waiting {
			delay = probeWait
			continue
		}
		delay = probeWait - time.Since(since)
		if delay > 0 {
			continue
		}
		other := h.findReplacementServer(ctx)
		if now, waiting := h.requests.silentSince(); other != "" && waiting && now.Equal(since) {
			h.dialer.log.WithFields(logrus.Fields{"server": h.server, "next": other, "silence": time.Since(since).Round(time.Millisecond)}).
				Warn("The ZooKeeper server does not respond; moving the session to another server")
			h.dialer.rotation.prefer(other)
			_ = h.Close()
			return
		}
		delay = time.Since(since) // a slow server is probed less and less often
	}
}

// findReplacementServer returns another server that is serving requests. It returns "" if there is
// none, or if this connection's server is alive.
func (h *serverConn) findReplacementServer(ctx context.Context) string {
	d := h.dialer
	own, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	if _, alive := d.probe(own, h.server, h.RemoteAddr().String()); alive {
		return ""
	}
	<-own.Done() // even if the probe failed at once, give the pending request all of probeWait
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel = context.WithTimeout(ctx, probeWait)
	defer cancel()
	serving := make(chan string, len(d.servers))
	for _, server := range d.servers {
		if server != h.server {
			probes.Go(func() {
				if ok, _ := d.probe(ctx, server, server); ok {
					serving <- server
				}
			})
		}
	}
	select {
	case server := <-serving:
		return server
	case <-ctx.Done():
		return ""
	}
}

// probe sends the srvr command to one address of a server. A server that accepts the connection and
// then closes it counts as alive: servers do that at their maxClientCnxns limit.
func (d *dialer) probe(ctx context.Context, server, address string) (serving, alive bool) {
	conn, err := d.connectAt(ctx, server, address)
	if err != nil {
		failure, _ := errors.AsType[*net.OpError](err)
		return false, ctx.Err() == nil && (failure == nil || failure.Op != "dial")
	}
	defer conn.Close() //nolint:errcheck // nothing is written after the response
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	_, _ = conn.Write([]byte("srvr")) // if the write fails, the read below fails too
	response, _ := io.ReadAll(io.LimitReader(conn, readBuffer))
	serving = bytes.Contains(response, []byte("\nMode: ")) && !bytes.Contains(response, []byte("\nMode: read-only"))
	return serving, len(response) > 0 || ctx.Err() == nil
}
