package startcheck

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/internal/base/ibp"
	"barnabas/zkstate"
)

// probeTimeout bounds the request that checks another broker's versions at startup. It is short
// because startup waits for it, and a dead broker may still be registered.
const probeTimeout = 2 * time.Second

// RefuseOlderPeers fails the startup if a live broker does not support this broker's
// inter.broker.protocol.version. This broker could not fetch from that one, and would stay out of
// its ISRs. The check runs before the logs are opened, so Kafka can be started on them again. A
// broker that does not respond is skipped; if it turns out to be too old, the errors that the
// fetcher and the controller log name the config.
func RefuseOlderPeers(ctx context.Context, zk *zkstate.Client, v *config.Values, brokerID int32, secured peer.Security, log *logrus.Entry) error {
	var live []zkstate.Broker
	err := zk.RetryOnSessionLoss(ctx, "reading the broker registrations", func() (err error) {
		live, err = zk.LiveBrokers(ctx)
		return err
	})
	if err != nil {
		return err
	}
	protocol := v.ProtocolVersion(ibp.Key)
	refusals := make([]error, len(live))
	var probes sync.WaitGroup
	for i, other := range live {
		for _, e := range other.Endpoints {
			if other.ID == brokerID || e.Listener != v.InterBrokerListener() {
				continue
			}
			probes.Go(func() {
				line := peer.NewLine(peer.Config{
					ID: other.ID, Addr: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), ClientID: strconv.Itoa(int(brokerID)),
					Timeout: probeTimeout, Security: secured, Log: log,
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
		if _, set := v.Lookup(ibp.Key); !set {
			return fmt.Errorf("%s is not set and defaults to %s, but %w", ibp.Key, ibp.Short(protocol), err)
		}
		return fmt.Errorf("%s is %s, but %w", ibp.Key, ibp.Short(protocol), err)
	}
	return nil
}
