package restarts

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/peer"
	"barnabas/internal/protocol/extension"
)

const (
	announceTimeout = 500 * time.Millisecond // a silent broker must not hold up the shutdown
	carrierVersion  = 2                      // the first with tagged fields
)

// Announce notifies the other brokers. Errors are ignored: one broker that has the notice is enough,
// and without any the shutdown is reported as a failure would be.
func Announce(ctx context.Context, s extension.Stopping, brokers []int32, peers *peer.Pool) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, id := range brokers {
		if id != s.Broker {
			all.Go(func() {
				_, _, _ = extension.LivenessSubject.Call(ctx, sender{peers, id}, extension.LogDirsQuery{Liveness: true, Stopping: &s})
			})
		}
	}
	all.Wait()
}

type sender struct {
	pool *peer.Pool
	id   int32
}

func (p sender) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return p.pool.Request(ctx, p.id, req, carrierVersion)
}
