package startcheck

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/internal/protocol/apis"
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
	protocol := v.ProtocolVersion(apis.IBPKey)
	others := slices.DeleteFunc(live, func(b zkstate.Broker) bool { return b.ID == brokerID })
	cfg := peer.Config{ClientID: strconv.Itoa(int(brokerID)), Timeout: probeTimeout, Security: secured, Log: log}
	for _, p := range probeBrokers(ctx, others, v.InterBrokerListener(), cfg) {
		err := p.apis.Check(p.broker, protocol)
		if p.err != nil || err == nil {
			continue
		}
		if _, set := v.Lookup(apis.IBPKey); !set {
			return fmt.Errorf("%s is not set and defaults to %s, but %w", apis.IBPKey, apis.ShortIBP(protocol), err)
		}
		return fmt.Errorf("%s is %s, but %w", apis.IBPKey, apis.ShortIBP(protocol), err)
	}
	return nil
}

// probe is one broker's response to ApiVersions.
type probe struct {
	broker int32
	apis   apis.MaxVersions
	err    error
}

// probeBrokers sends ApiVersions to the brokers that have the listener, all at once.
func probeBrokers(ctx context.Context, brokers []zkstate.Broker, listener string, cfg peer.Config) []*probe {
	var probes []*probe
	var running sync.WaitGroup
	for _, b := range brokers {
		for _, e := range b.Endpoints {
			if e.Listener != listener {
				continue
			}
			p := &probe{broker: b.ID}
			probes = append(probes, p)
			cfg.ID, cfg.Addr = b.ID, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
			line := peer.NewLine(cfg)
			running.Go(func() {
				defer line.Close()
				p.apis, p.err = line.APIs(ctx)
			})
		}
	}
	running.Wait()
	return probes
}
