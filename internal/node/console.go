package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/internal/logging"
	"barnabas/internal/webconsole"
	"barnabas/tools/console"
)

const consoleDialTimeout = 5 * time.Second

// consoleUsers reads the console's users file.
func consoleUsers(v *config.Values) (console.Users, error) {
	users, err := console.ReadUsers(v.String("barnabas.console.users"))
	if err != nil {
		return nil, fmt.Errorf("barnabas.console.users: %w", err)
	}
	return users, nil
}

// serveConsole serves the console if barnabas.console.listener is set. Its client connects to the
// inter-broker listener with the broker's credentials.
func (n *Node) serveConsole(v *config.Values, users console.Users) error {
	listener := v.String("barnabas.console.listener")
	if listener == "" {
		return nil
	}
	server, err := n.broker.AdvertisedBetweenBrokers()
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(slices.Concat(
		[]kgo.Opt{kgo.ClientID(webconsole.ClientID), kgo.SeedBrokers(server)},
		webconsole.ClientOptions(),
		securityOptions(n.broker.BetweenBrokers()),
	)...)
	if err != nil {
		return err
	}
	n.console, err = webconsole.Serve(console.Config{
		Listener: listener, Bootstrap: server, Users: users, Ready: n.ready,
		Version: n.opts.Version, Log: logging.Part(n.log, "console"),
	}, client)
	if err != nil {
		return fmt.Errorf("barnabas.console.listener %s: %w", listener, err)
	}
	return nil
}

// securityOptions converts inter-broker TLS and SASL configs to client options.
func securityOptions(s peer.Security) []kgo.Opt {
	var opts []kgo.Opt
	if s.TLS != nil {
		opts = append(opts, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, consoleDialTimeout)
			defer cancel()
			return (&tls.Dialer{Config: s.TLS(addr)}).DialContext(ctx, network, addr)
		}))
	} else {
		opts = append(opts, kgo.DialTimeout(consoleDialTimeout))
	}
	if s.SASL != nil {
		opts = append(opts, kgo.SASL(s.SASL))
	}
	return opts
}

// ready returns the reason why this broker is not ready, or nil.
func (n *Node) ready() error {
	if n.broker.BrokerEpoch() < 0 {
		return errors.New("not registered in ZooKeeper")
	}
	return nil
}
