// Package restarts lets the tools tell a broker that was stopped on purpose from one that failed. A
// stopping broker notifies all others, since it may be the controller. No broker acts on a notice.
package restarts

import (
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/extension"
)

// Notices remembers the brokers that have announced their shutdown. The zero value is ready to use.
type Notices struct {
	mu       sync.Mutex
	byBroker map[int32]*notice
}

type notice struct {
	at       time.Time
	epoch    int64 // of the registration that ends
	returned int64 // the broker epoch of the next registration, or 0
}

// Add records a notice.
func (n *Notices) Add(s extension.Stopping, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.byBroker == nil {
		n.byBroker = map[int32]*notice{}
	}
	n.byBroker[s.Broker] = &notice{at: now, epoch: s.Epoch}
}

// Observe takes the current broker epochs, which are negative for unregistered brokers. A notice
// covers one restart: it ends if the broker returns and loses that registration too.
func (n *Notices) Observe(epochOf func(broker int32) int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, known := range n.byBroker {
		switch epoch := epochOf(id); {
		case known.returned != 0 && epoch != known.returned:
			delete(n.byBroker, id)
		case epoch > known.epoch:
			known.returned = epoch
		}
	}
}

// Restarting returns the brokers whose notices still hold, in ascending order.
func (n *Notices) Restarting(now time.Time) []int32 {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.byBroker, func(_ int32, known *notice) bool { return now.Sub(known.at) > extension.RestartTime })
	return slices.Sorted(maps.Keys(n.byBroker))
}
