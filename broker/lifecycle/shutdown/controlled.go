// Package shutdown is the broker's side of a controlled shutdown.
package shutdown

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/zkwatch/registrations"
	"barnabas/internal/base/wait"
)

const (
	checkInterval      = 100 * time.Millisecond
	timeoutWithoutDirs = time.Second
	// defaultRetryTime is the sum of the backoffs under Kafka's default configs.
	defaultRetryTime = 10 * time.Second
)

var errControllerChanged = errors.New("another broker has become the controller")

// Controller sends requests to the active controller; *peerclient.Pool implements it.
type Controller interface {
	RequestController(ctx context.Context, req kmsg.Request, maxVersion int16) (kmsg.Response, error)
}

// Controlled is the controlled shutdown of one broker.
type Controlled struct {
	BrokerID    int32
	BrokerEpoch func() int64 // registrations.NoEpoch while the broker is not registered
	Controller  Controller
	Observe     func() Observation
	DirsFailed  <-chan struct{} // closed when all log directories have failed

	Attempts  int64         // controlled.shutdown.max.retries
	Backoff   time.Duration // between attempts
	Timeout   time.Duration // of one attempt
	FetchWait time.Duration // replica.fetch.wait.max.ms
	Log       *logrus.Entry
}

// Run asks the controller to move this broker's leaderships away. As in Kafka,
// controlled.shutdown.max.retries counts the first attempt too. Unlike Kafka, it gives up early if
// the peers stop too and nothing makes progress, and then returns ErrNoZooKeeper or ErrNoSuccessor. It
// also returns ErrNoZooKeeper if ZooKeeper is unreachable after the last attempt.
func (c Controlled) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A broker without log directories must not wait for a dead controller: it could take over and
	// remove the good replicas from the ISRs. It still tries briefly, since closing its logs may hang.
	running.Go(func() {
		select {
		case <-c.DirsFailed:
			wait.For(ctx, timeoutWithoutDirs)
			cancel()
		case <-ctx.Done():
		}
	})
	p := &progress{patience: c.patience(), last: c.Observe()}
	for left := c.Attempts; left > 0; left-- {
		var remaining int
		var failure error
		attempt, end := context.WithTimeout(ctx, c.Timeout)
		responded := make(chan struct{})
		running.Go(func() {
			defer close(responded)
			remaining, failure = c.requestShutdown(attempt)
		})
		err := c.await(responded, p, true)
		end()
		<-responded
		switch {
		case failure == nil && remaining == 0:
			return nil
		case failure == nil:
			c.Log.Warnf("Controlled shutdown is incomplete; partitions that this broker still leads: %d", remaining)
		default:
			c.Log.WithError(cmp.Or(err, failure)).Warn("Controlled shutdown request failed")
		}
		if c.BrokerEpoch() == registrations.NoEpoch {
			err = ErrNoZooKeeper // a retry would have no broker epoch
		}
		if err == nil && left > 1 {
			backoff, end := context.WithTimeout(ctx, c.Backoff)
			err = c.await(backoff.Done(), p, false)
			end()
		}
		if err != nil && !errors.Is(err, errControllerChanged) {
			c.Log.Warnf("Controlled shutdown makes no progress, because %v; shutting down anyway", err)
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
	}
	c.Log.Warn("Controlled shutdown failed after all retries (controlled.shutdown.max.retries); shutting down " +
		"anyway. The controller elects new leaders when the ZooKeeper session closes")
	if p.lacksZooKeeper() {
		return ErrNoZooKeeper
	}
	return nil
}

// patience returns how long the shutdown may go without progress. Configs that retry for longer
// than the defaults are meant to wait for other brokers, so they get all their attempts.
func (c Controlled) patience() time.Duration {
	if float64(c.Attempts-1)*c.Backoff.Seconds() > defaultRetryTime.Seconds() {
		return math.MaxInt64
	}
	return max(minPatience, 2*c.FetchWait)
}

// await waits for done, or returns why waiting is pointless.
func (c Controlled) await(done <-chan struct{}, p *progress, requesting bool) error {
	check := time.NewTicker(checkInterval)
	defer check.Stop()
	for {
		select {
		case <-done:
			return nil
		case <-check.C:
		}
		now := c.Observe()
		now.SessionEnded = c.BrokerEpoch() == registrations.NoEpoch
		// Checks are counted rather than timed, so that a pause of this process is not held against others.
		if err := p.observe(now, checkInterval, requesting); err != nil {
			return err
		}
	}
}

func (c Controlled) requestShutdown(ctx context.Context) (remaining int, err error) {
	req := kmsg.NewPtrControlledShutdownRequest()
	req.BrokerID, req.BrokerEpoch = c.BrokerID, c.BrokerEpoch()
	reply, err := c.Controller.RequestController(ctx, req, 3)
	if err != nil {
		return 0, err
	}
	resp := reply.(*kmsg.ControlledShutdownResponse)
	return len(resp.PartitionsRemaining), kerr.ErrorForCode(resp.ErrorCode)
}
