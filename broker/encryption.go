package broker

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"

	"barnabas/config"
	"barnabas/ssl"
)

// outbound is the encryption of connections to an address, host:port.
type outbound func(addr string) *tls.Config

// runtime is the JVM's part of the TLS configuration of a listener. Each warning is logged once,
// however often the key stores are reloaded.
func (s *security) runtime(listener string) ssl.Runtime {
	return ssl.Runtime{System: s.java.System, Security: s.java.Security, Warn: func(message string) {
		message = "listener " + listener + ": " + message
		if _, logged := s.warned.LoadOrStore(message, true); !logged {
			s.log.Warn(message)
		}
	}}
}

// reload reads the key stores anew that v names: those of listeners may be altered while the broker runs (KIP-226), and a file may be another one than it was. Connections that are there
// stay as they are. What cannot be read changes nothing.
func (s *security) reload(v *config.Values) error { return s.read(v, true) }

// check tells whether reload would succeed.
func (s *security) check(v *config.Values) error { return s.read(v, false) }

func (s *security) read(v *config.Values, apply bool) error {
	listeners, err := v.Listeners()
	if err != nil {
		return err
	}
	var failed []error
	for _, e := range s.open() {
		if e.encryption == nil || !e.among(listeners) {
			continue
		}
		server, client, err := s.replacement(v, e)
		if err != nil {
			failed = append(failed, fmt.Errorf("listener %s: %w", e.Name, err))
			continue
		}
		if apply {
			e.encryption.Store(server)
			if client != nil {
				s.towards[e.Name].Store(&client)
			}
		}
	}
	return errors.Join(failed...)
}

// replacement reads and validates the TLS configurations of an open listener. client is nil unless
// this broker connects to others on that listener.
func (s *security) replacement(v *config.Values, e *entrance) (server *tls.Config, client outbound, err error) {
	of, current := settings(v, e.Name), e.encryption.Load()
	if server, err = s.runtime(e.Name).Server(of, e.clientAuth); err != nil {
		return nil, nil, err
	}
	if err := ssl.CheckReplacement(of, current, server); err != nil || s.towards[e.Name] == nil {
		return server, nil, err
	}
	if client, err = s.runtime(e.Name).Client(of); err != nil || e.Name != s.values.InterBrokerListener() {
		return server, client, err
	}
	// The brokers of a cluster are not altered at the same time, so old and new must accept each other.
	// Stores that no longer work, such as expired ones, may be replaced by any that do.
	previous := *s.towards[e.Name].Load()
	if err := checkInterBroker(client, server); err != nil || checkInterBroker(previous, current) != nil {
		return server, client, err
	}
	return server, client, cmp.Or(checkInterBroker(previous, server), checkInterBroker(client, current))
}

// checkInterBroker refuses stores with which brokers could not connect to each other. As in Kafka,
// the host name is not checked.
func checkInterBroker(client outbound, server *tls.Config) error {
	if err := ssl.Handshake(client(""), server); err != nil {
		return fmt.Errorf("brokers cannot connect to each other with these TLS configs: %w; the certificate of ssl.keystore.location must be valid, "+
			"and its CA must be in ssl.truststore.location", err)
	}
	return nil
}
