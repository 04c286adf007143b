package powercut

import (
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

// requestHolder serves the proxy in front of a broker's listener. It can hold the requests of an
// API, like a slow network, and drops them if their sender disconnects.
type requestHolder struct {
	mu        sync.Mutex
	held      map[kmsg.Key]chan struct{} // closed by release
	waiting   map[kmsg.Key]int
	responded map[kmsg.Key]int // responses to held requests
}

func newRequestHolder() *requestHolder {
	return &requestHolder{held: map[kmsg.Key]chan struct{}{}, waiting: map[kmsg.Key]int{}, responded: map[kmsg.Key]int{}}
}

// hold starts holding the requests of an API.
func (h *requestHolder) hold(k kmsg.Key) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.held[k] = make(chan struct{})
}

// release forwards the held requests of an API and stops holding it.
func (h *requestHolder) release(k kmsg.Key) {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.held[k])
	delete(h.held, k)
}

// await waits until a request of the API is held.
func (h *requestHolder) await(t *testing.T, k kmsg.Key) {
	t.Helper()
	cluster.Eventually(t, patience, func() bool { return h.add(h.waiting, k, 0) > 0 }, "a %s request is held", k.Name())
}

// awaitResponse waits until a request that was held has its response.
func (h *requestHolder) awaitResponse(t *testing.T, k kmsg.Key) {
	t.Helper()
	cluster.Eventually(t, patience, func() bool { return h.add(h.responded, k, 0) > 0 }, "a held %s request has a response", k.Name())
}

// add changes one of the holder's counts, and returns it.
func (h *requestHolder) add(counts map[kmsg.Key]int, k kmsg.Key, n int) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts[k] += n
	return counts[k]
}

func (h *requestHolder) serve(c *cluster.ProxyConn) {
	var wasHeld sync.Map // API keys by correlation id
	c.Forward(func(f cluster.Frame, send func() bool) bool {
		h.mu.Lock()
		released := h.held[f.Key()]
		h.mu.Unlock()
		if released != nil {
			wasHeld.Store(f.RequestID(), f.Key())
			h.add(h.waiting, f.Key(), 1)
			select {
			case <-released:
			case <-c.RequestsEnded:
			}
			h.add(h.waiting, f.Key(), -1)
		}
		select {
		case <-c.RequestsEnded:
			return false
		default:
			return send()
		}
	}, func(f cluster.Frame, send func() bool) bool {
		sent := send()
		if k, ok := wasHeld.Load(f.ResponseID()); ok && sent {
			h.add(h.responded, k.(kmsg.Key), 1)
		}
		return sent
	})
}
