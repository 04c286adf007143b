package reconnect

import (
	"encoding/binary"
	"sync"

	"barnabas/integration/cluster"
	"barnabas/zkstate/embedded/proto"
)

// watchCutter serves the proxy in front of ZooKeeper. It cuts connections before their second
// SetWatches request.
type watchCutter struct {
	mu        sync.Mutex
	made, due int
}

// cutNext makes it cut the next n connections that send two SetWatches requests.
func (w *watchCutter) cutNext(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = n
}

// counts returns the cuts that were made, and those still to come.
func (w *watchCutter) counts() (made, due int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.made, w.due
}

func (w *watchCutter) serve(c *cluster.ProxyConn) {
	packets, setWatches := 0, 0
	c.Forward(func(f cluster.Frame, send func() bool) bool {
		packets++ // the first is the ConnectRequest, which has no op code
		if packets > 1 && proto.Op(binary.BigEndian.Uint32(f[8:])) == proto.OpSetWatches {
			setWatches++
			if setWatches == 2 && w.takeCut() {
				return false
			}
		}
		return send()
	}, nil)
}

func (w *watchCutter) takeCut() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.due == 0 {
		return false
	}
	w.due--
	w.made++
	return true
}
