package broker

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"barnabas/broker/netserver"
	"barnabas/broker/sockbuf"
	"barnabas/broker/wire"
	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/zkstate"
)

func (b *Broker) bind() error {
	v := b.configs.Values()
	listeners := b.security.Listeners()
	limits, err := connectionLimits(b.ctx, v, listeners)
	if err != nil {
		return err
	}
	b.connectionRateQuota.Limit(connectionRateLimits(v, listeners))
	cfg := netserver.Config{
		MaxRequestBytes: int32(b.values.Int("socket.request.max.bytes")),
		QueuedMaxBytes:  queuedMaxBytes(b.values),
		Limits:          limits,
		Protected:       []string{b.values.InterBrokerListener(), b.values.ControlListener()},
		Arrivals:        b.connectionRateQuota,
		IdleTimeout:     b.values.Millis("connections.max.idle.ms"),
		SendBuffer:      sockbuf.Send(int(b.values.Int("socket.send.buffer.bytes"))),
		ReceiveBuffer:   sockbuf.Receive(int(b.values.Int("socket.receive.buffer.bytes"))),
		Log:             logging.Part(b.log, "network"),
		HandshakeFailed: func(c *wire.Conn, err error) { b.dispatcher.HandshakeFailed(c, err) },
	}
	for _, e := range listeners {
		cfg.Listeners = append(cfg.Listeners, e.Listener)
	}
	if backlog, set := b.values.Lookup("socket.listen.backlog.size"); set {
		// The config is applied only if it is set explicitly, because Kafka's default of 50 is
		// smaller than the operating system's default backlog.
		cfg.Backlog, _ = strconv.Atoi(backlog)
	}
	b.server, err = netserver.Listen(cfg)
	return err
}

// endpoints returns the advertised addresses. An empty host becomes this machine's name, and port 0
// the bound port. Listeners that are not bound are omitted.
func (b *Broker) endpoints() ([]zkstate.Endpoint, error) {
	v := b.configs.Values()
	advertised, err := v.AdvertisedListeners()
	if err != nil {
		return nil, err
	}
	_, listed := v.Lookup("listeners")
	var out []zkstate.Endpoint
	for _, l := range advertised {
		e, at := b.security.Listener(l.Name), b.server.Addr(l.Name)
		if e == nil || at == nil {
			continue
		}
		if listed && v.AdvertisesListeners() {
			l.Host, l.Port = e.Host, e.Port // a listener keeps its address until the next start
		}
		if l.Host == "" {
			if l.Host, err = machineName(); err != nil {
				return nil, fmt.Errorf("cannot determine the host name for advertised.listeners: %w", err)
			}
		}
		if l.Port == 0 {
			if tcp, ok := at.(*net.TCPAddr); ok {
				l.Port = tcp.Port
			}
		}
		out = append(out, zkstate.Endpoint{Listener: l.Name, Protocol: l.Protocol, Host: l.Host, Port: int32(l.Port)})
	}
	return out, nil
}

// changeListeners opens the listeners that v adds, and closes those that v removes (KIP-226). A
// listener that cannot be opened is not advertised; the next config change tries to open it again.
func (b *Broker) changeListeners(v *config.Values) {
	wanted, err := v.Listeners()
	if err != nil {
		b.log.WithError(err).Error("Could not update the listeners; the previous listeners stay open")
		return
	}
	for _, e := range b.security.Listeners() {
		if !e.In(wanted) {
			b.server.Shut(e.Name)
			b.security.Remove(e)
			e.StopRefresh()
			b.log.Infof("Closed listener %s", e.Name)
		}
	}
	for _, l := range wanted {
		if b.security.Listener(l.Name) != nil {
			continue
		}
		if err := b.openListener(v, l); err != nil {
			b.log.WithError(err).Errorf("Could not open listener %s", l.URI())
			continue
		}
		b.log.Infof("Opened listener %s", l.URI())
	}
}

func (b *Broker) openListener(v *config.Values, l config.Listener) error {
	e, err := b.security.NewListener(b.ctx, v, l)
	if err != nil {
		return err
	}
	b.security.Add(e) // must happen before the listener accepts a connection
	if b.security.UsesSCRAM() {
		err = b.readCredentials(b.ctx)
	}
	if err == nil {
		err = b.server.Open(e.Listener)
	}
	if err != nil {
		b.security.Remove(e)
		return err
	}
	e.StartRefresh(b.ctx, b.background.Go)
	return nil
}

// checkListeners rejects dynamic configs that change the address or protocol of an open listener:
// until the next start, the advertised address would be wrong or unreachable. Returning to the
// static config is allowed, and takes effect at the next start. A new listener must be valid.
func (b *Broker) checkListeners(then *config.Values) error {
	wanted, err := then.Listeners()
	if err != nil {
		return err
	}
	file, err := b.values.Listeners()
	back := err == nil && slices.Equal(wanted, file)
	for _, l := range wanted {
		e := b.security.Listener(l.Name)
		if e == nil {
			if _, err := b.security.NewListener(b.ctx, then, l); err != nil {
				return configExceptionf("%w", err)
			}
			continue
		}
		if l.Protocol != e.Protocol {
			return configExceptionf("Security protocol cannot be updated for existing listener %s", l.Name)
		}
		if !back && (l.Host != e.Host || l.Port != e.Port) {
			return configExceptionf("The address of listener %s cannot be updated dynamically: add a listener with another name, "+
				"or edit server.properties and restart the broker", l.Name)
		}
	}
	return nil
}

func configExceptionf(format string, args ...any) error {
	return fmt.Errorf("org.apache.kafka.common.config.ConfigException: "+format, args...)
}

// AdvertisedBetweenBrokers returns the advertised host:port of the inter-broker listener.
func (b *Broker) AdvertisedBetweenBrokers() (string, error) {
	endpoints, err := b.endpoints()
	if err != nil {
		return "", err
	}
	name := b.values.InterBrokerListener()
	for _, e := range endpoints {
		if e.Listener == name {
			return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), nil
		}
	}
	return "", fmt.Errorf("inter-broker listener %s is not in advertised.listeners", name)
}

// Addr is the address that a listener is bound to.
func (b *Broker) Addr(listener string) net.Addr { return b.server.Addr(listener) }
