// Package shutdown is the broker's side of a controlled shutdown.
package shutdown

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/internal/registrations"
	"barnabas/broker/internal/wait"
	"barnabas/internal/engine/peerclient"
)

const (
	registrationCheckInterval = 50 * time.Millisecond
	timeoutWithoutDirs        = time.Second
)

// Controlled is the controlled shutdown of one broker.
type Controlled struct {
	BrokerID    int32
	BrokerEpoch func() int64 // registrations.NoEpoch while the broker is not registered
	Peers       *peerclient.Pool
	DirsFailed  <-chan struct{} // closed when all log directories have failed

	Attempts int64         // controlled.shutdown.max.retries
	Backoff  time.Duration // between attempts
	Timeout  time.Duration // of one attempt
	Log      *logrus.Entry
}

// Run asks the controller to move this broker's leaderships away. As in Kafka,
// controlled.shutdown.max.retries counts the first attempt too.
func (c Controlled) Run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A broker without log directories must not wait for a dead controller: it could take over and
	// remove the good replicas from the ISRs. It still tries briefly, since closing its logs may hang.
	go func() {
		select {
		case <-c.DirsFailed:
			wait.For(ctx, timeoutWithoutDirs)
			cancel()
		case <-ctx.Done():
		}
	}()
	for attempt := range c.Attempts {
		if attempt > 0 && !c.stillRegisteredAfter(ctx, c.Backoff) {
			return
		}
		remaining, err := c.requestShutdown(ctx)
		if err == nil && remaining == 0 {
			return
		}
		if err != nil {
			c.Log.WithError(err).Warn("Controlled shutdown request failed")
		} else {
			c.Log.Warnf("Controlled shutdown is incomplete; partitions that this broker still leads: %d", remaining)
		}
	}
	c.Log.Warn("Controlled shutdown failed after all retries (controlled.shutdown.max.retries); shutting down " +
		"anyway. The controller elects new leaders when the ZooKeeper session closes")
}

// stillRegisteredAfter waits for pause, and reports whether this broker is still registered. If it
// is not, the controller already treats it as dead, and a retry is pointless.
func (c Controlled) stillRegisteredAfter(ctx context.Context, pause time.Duration) bool {
	over := time.NewTimer(pause)
	defer over.Stop()
	look := time.NewTicker(registrationCheckInterval)
	defer look.Stop()
	for c.BrokerEpoch() != registrations.NoEpoch {
		select {
		case <-look.C:
		case <-over.C:
			return true
		case <-ctx.Done():
			return false
		}
	}
	return false
}

func (c Controlled) requestShutdown(ctx context.Context) (remaining int, err error) {
	req := kmsg.NewPtrControlledShutdownRequest()
	req.BrokerID, req.BrokerEpoch = c.BrokerID, c.BrokerEpoch()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	reply, err := c.Peers.RequestController(ctx, req, 3)
	if err != nil {
		return 0, err
	}
	resp := reply.(*kmsg.ControlledShutdownResponse)
	return len(resp.PartitionsRemaining), kerr.ErrorForCode(resp.ErrorCode)
}
