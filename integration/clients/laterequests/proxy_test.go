package laterequests

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// injector interferes with one request at a time, in the proxies in front of all brokers.
type injector struct {
	mu    sync.Mutex
	fault *fault
}

// fault is what happens to the next request of one API.
type fault struct {
	key kmsg.Key
	// overtake sends a copy ahead over a newer connection, as a proxy with a connection pool may.
	// Otherwise the request is held, and its sender's side of the connection is closed.
	overtake bool

	clientID string // the client id of the affected request, once it has arrived
	seen     int    // the number of requests seen with this API key and client id

	release, handled chan struct{}
}

func (p *injector) armFault(key kmsg.Key, overtake bool) *fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = &fault{key: key, overtake: overtake, release: make(chan struct{}), handled: make(chan struct{})}
	return p.fault
}

// seen returns how many times the request chosen for the fault has been sent, retries included.
func (p *injector) seen() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fault.seen
}

// deliver lets a held request through, and returns when the broker has handled it.
func (f *fault) deliver(t *testing.T) {
	close(f.release)
	select {
	case <-f.handled:
	case <-lane.Patience(t).Done():
		t.Fatalf("no %s request was held and handled", f.key.Name())
	}
}

// match returns the fault of a request, or nil.
func (p *injector) match(frame []byte) *fault {
	r := kbin.Reader{Src: frame[4:]}
	key, _, _, clientID := r.Int16(), r.Int16(), r.Int32(), r.String()
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.fault
	if f == nil || f.key.Int16() != key || f.seen > 0 && clientID != f.clientID {
		return nil
	}
	f.clientID = clientID
	if f.seen++; f.seen > 1 {
		return nil
	}
	return f
}

// listen returns the address of a new proxy in front of a broker.
func (p *injector) listen(t *testing.T, broker string) string {
	return cluster.StartProxy(t, cluster.AnyPort, broker, func(c *cluster.ProxyConn) { p.forward(t.Context(), c) }).Addr
}

func (p *injector) forward(ctx context.Context, c *cluster.ProxyConn) {
	var held atomic.Pointer[cluster.Frame]
	c.Forward(func(request cluster.Frame, send func() bool) bool {
		switch f := p.match(request); {
		case f == nil:
		case f.overtake:
			sendCopy(ctx, c.Server.RemoteAddr().String(), request)
		default:
			held.Store(&request)
			c.Client.Close()
			select {
			case <-f.release:
				send()
				<-c.ResponsesEnded // the broker has responded, or closed the connection
				close(f.handled)
			case <-ctx.Done():
			}
			return false
		}
		return send()
	}, func(response cluster.Frame, send func() bool) bool {
		send() // fails once the sender is cut off, but the held request's response is still to come
		request := held.Load()
		return request == nil || request.RequestID() != response.ResponseID()
	})
}

func sendCopy(ctx context.Context, broker string, request cluster.Frame) {
	c, err := net.Dial("tcp", broker)
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if _, err := c.Write(request); err == nil {
		_, _ = cluster.ReadFrame(c)
	}
}
