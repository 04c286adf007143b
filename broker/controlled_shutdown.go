package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// controlledShutdown asks the controller to move this broker's leaderships away. As in Kafka,
// controlled.shutdown.max.retries counts the first attempt too.
func (b *Broker) controlledShutdown(ctx context.Context) {
	for attempt := range b.values.Int("controlled.shutdown.max.retries") {
		if attempt > 0 && !b.stillRegisteredAfter(ctx, b.values.Millis("controlled.shutdown.retry.backoff.ms")) {
			return
		}
		remaining, err := b.requestShutdown(ctx)
		if err == nil && remaining == 0 {
			return
		}
		if err != nil {
			b.log.WithError(err).Warn("Controlled shutdown request failed")
		} else {
			b.log.Warnf("Controlled shutdown is incomplete; partitions that this broker still leads: %d", remaining)
		}
	}
	b.log.Warn("Controlled shutdown failed after all retries (controlled.shutdown.max.retries); shutting down " +
		"anyway. The controller elects new leaders when the ZooKeeper session closes")
}

// stillRegisteredAfter waits for pause, and reports whether this broker is still registered. If it
// is not, the controller already treats it as dead, and a retry is pointless.
func (b *Broker) stillRegisteredAfter(ctx context.Context, pause time.Duration) bool {
	over := time.NewTimer(pause)
	defer over.Stop()
	look := time.NewTicker(registrationCheckInterval)
	defer look.Stop()
	for b.epoch.Load() != noBrokerEpoch {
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

func (b *Broker) requestShutdown(ctx context.Context) (remaining int, err error) {
	req := kmsg.NewPtrControlledShutdownRequest()
	req.BrokerID, req.BrokerEpoch = b.brokerID, b.epoch.Load()
	ctx, cancel := context.WithTimeout(ctx, b.values.Millis("controller.socket.timeout.ms"))
	defer cancel()
	reply, err := b.peers.RequestController(ctx, req, 3)
	if err != nil {
		return 0, err
	}
	resp := reply.(*kmsg.ControlledShutdownResponse)
	return len(resp.PartitionsRemaining), kerr.ErrorForCode(resp.ErrorCode)
}
