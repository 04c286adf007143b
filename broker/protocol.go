package broker

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"barnabas/broker/peer"
	"barnabas/internal/base/ibp"
	"barnabas/internal/base/logging"
	"barnabas/zkstate"
)

// probeTimeout bounds the request that checks another broker's versions at startup. It is short
// because startup waits for it, and a dead broker may still be registered.
const probeTimeout = 2 * time.Second

// refuseOlderPeers fails the startup if a live broker does not support this broker's
// inter.broker.protocol.version. This broker could not fetch from that one, and would stay out of
// its ISRs. The check runs before the logs are opened, so Kafka can be started on them again. A
// broker that does not respond is skipped; if it turns out to be too old, the errors that the
// fetcher and the controller log name the config.
func (b *Broker) refuseOlderPeers(ctx context.Context) error {
	var live []zkstate.Broker
	err := b.zk.RetryOnSessionLoss(ctx, "reading the broker registrations", func() (err error) {
		live, err = b.zk.LiveBrokers(ctx)
		return err
	})
	if err != nil {
		return err
	}
	protocol := b.values.ProtocolVersion(ibp.Key)
	refusals := make([]error, len(live))
	var probes sync.WaitGroup
	for i, other := range live {
		for _, e := range other.Endpoints {
			if other.ID == b.brokerID || e.Listener != b.values.InterBrokerListener() {
				continue
			}
			probes.Go(func() {
				line := peer.NewLine(peer.Config{
					ID: other.ID, Addr: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), ClientID: strconv.Itoa(int(b.brokerID)),
					Timeout: probeTimeout, Security: b.security.InterBroker(), Log: logging.Part(b.log, "peer"),
				})
				defer line.Close()
				if apis, err := line.APIs(ctx); err == nil {
					refusals[i] = apis.Check(other.ID, protocol)
				}
			})
		}
	}
	probes.Wait()
	for _, err := range refusals {
		if err == nil {
			continue
		}
		if _, set := b.values.Lookup(ibp.Key); !set {
			return fmt.Errorf("%s is not set and defaults to %s, but %w", ibp.Key, ibp.Short(protocol), err)
		}
		return fmt.Errorf("%s is %s, but %w", ibp.Key, ibp.Short(protocol), err)
	}
	return nil
}
