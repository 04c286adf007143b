package security

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"barnabas/config"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/security/ssl"
)

// clientTLSFunc returns the TLS config for connections to host:port.
type clientTLSFunc func(addr string) *tls.Config

// sslRuntime returns the Java system and security properties that affect a listener's TLS config,
// and a function that logs warnings. Each warning is logged once, however often the key stores are
// reloaded.
func (s *Manager) sslRuntime(listener string) ssl.Runtime {
	return ssl.Runtime{System: s.java.System, Security: s.java.Security, Warn: func(message string) {
		message = "listener " + listener + ": " + message
		if _, logged := s.warned.LoadOrStore(message, true); !logged {
			s.log.Warn(message)
		}
	}}
}

// ReloadTLS reads the key stores and trust stores in v again: their configs are dynamic (KIP-226),
// and a file may have been replaced. Existing connections are unaffected. A listener whose stores
// are unusable keeps its previous ones.
func (s *Manager) ReloadTLS(v *config.Values) error { return s.loadTLS(v, true) }

// CheckTLS reports whether ReloadTLS would succeed.
func (s *Manager) CheckTLS(v *config.Values) error { return s.loadTLS(v, false) }

func (s *Manager) loadTLS(v *config.Values, apply bool) error {
	listeners, err := v.Listeners()
	if err != nil {
		return err
	}
	var failed []error
	for _, e := range s.Listeners() {
		if e.serverTLS == nil || !e.In(listeners) {
			continue
		}
		server, client, err := s.buildTLSConfigs(v, e)
		if err != nil {
			failed = append(failed, fmt.Errorf("listener %s: %w", e.Name, err))
			continue
		}
		if apply {
			s.useTLS(e, server, client)
		}
	}
	return errors.Join(failed...)
}

func (s *Manager) useTLS(e *Listener, server *tls.Config, client clientTLSFunc) {
	e.serverTLS.Store(server)
	if client != nil {
		s.clientTLS[e.Name].Store(&client)
	}
}

// buildTLSConfigs reads and validates the TLS configurations of an open listener. client is nil
// unless this broker connects to others on that listener.
func (s *Manager) buildTLSConfigs(v *config.Values, e *Listener) (server *tls.Config, client clientTLSFunc, err error) {
	of, current := listenerSSLSettings(v, e.Name), e.serverTLS.Load()
	if server, err = s.sslRuntime(e.Name).Server(of, e.clientAuth); err != nil {
		return nil, nil, err
	}
	if err := ssl.CheckReplacement(of, current, server); err != nil || s.clientTLS[e.Name] == nil {
		return server, nil, err
	}
	client, err = s.sslRuntime(e.Name).Client(of)
	if err != nil || e.Name != s.values.InterBrokerListener() {
		return server, client, err
	}
	// Brokers are not updated at the same time, so the old and new key and trust stores must accept
	// each other. The exception is old stores that no longer work, such as expired ones: any
	// working stores may replace those.
	previous := *s.clientTLS[e.Name].Load()
	if err := checkInterBrokerTLS(client, server); err != nil || checkInterBrokerTLS(previous, current) != nil {
		return server, client, err
	}
	return server, client, cmp.Or(checkInterBrokerTLS(previous, server), checkInterBrokerTLS(client, current))
}

// checkInterBrokerTLS refuses stores with which brokers could not connect to each other. As in
// Kafka, the host name is not checked.
func checkInterBrokerTLS(client clientTLSFunc, server *tls.Config) error {
	if err := ssl.Handshake(client(""), server); err != nil {
		return fmt.Errorf("brokers cannot connect to each other with these TLS configs: %w; the certificate of ssl.keystore.location must be valid, "+
			"and its CA must be in ssl.truststore.location", err)
	}
	return nil
}

// Certificates returns, for each TLS listener, the certificate in use that expires first. A root is
// left out, since clients use their own copy of it.
func (s *Manager) Certificates() (list []extension.Certificate) {
	for _, e := range s.Listeners() {
		if e.serverTLS == nil {
			continue
		}
		var first *x509.Certificate
		for _, key := range e.serverTLS.Load().Certificates {
			for i, der := range key.Certificate {
				c, err := x509.ParseCertificate(der)
				if err == nil && (i == 0 || !bytes.Equal(c.RawIssuer, c.RawSubject)) && (first == nil || c.NotAfter.Before(first.NotAfter)) {
					first = c
				}
			}
		}
		if first == nil {
			continue
		}
		c := extension.Certificate{Listener: e.Name, Subject: extension.ClientText(first.Subject.String()),
			FromMs: first.NotBefore.UnixMilli(), UntilMs: first.NotAfter.UnixMilli()}
		if refusal := e.refusal.Load(); refusal != nil {
			c.RefusedStore = extension.Clip(*refusal)
		}
		list = append(list, c)
	}
	return list
}
