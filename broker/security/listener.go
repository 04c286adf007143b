package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"barnabas/broker/netserver"
	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/ssl"
)

// Listener is a listener's address with its TLS config and SASL mechanisms.
type Listener struct {
	netserver.Listener
	// serverTLS is nil for a listener without TLS. The config in it is replaced when key stores are
	// reloaded.
	serverTLS      *atomic.Pointer[tls.Config]
	clientAuth     string // ssl.client.auth when the listener was opened
	saslMechanisms []auth.Offer
	refreshers     []refresher
	stopRefresh    context.CancelFunc

	// What serverTLS was built from. These are set only if RenewTLS is in use.
	builtFrom *config.Values
	stores    ssl.Fingerprint
	// refusal is why RenewTLS has refused the listener's current stores, or nil.
	refusal atomic.Pointer[string]
}

// NewListener builds and validates a listener from v. It opens no socket.
func (s *Manager) NewListener(ctx context.Context, v *config.Values, l config.Listener) (*Listener, error) {
	e := &Listener{Listener: netserver.Listener{Name: l.Name, Host: l.Host, Port: l.Port, Protocol: l.Protocol}, stopRefresh: func() {}}
	var failed []error
	note := func(err error) {
		if err != nil {
			failed = append(failed, fmt.Errorf("listener %s: %w", l.Name, err))
		}
	}
	if l.Encrypted() {
		note(e.enableTLS(s, v, l))
	}
	if l.Authenticated() {
		note(e.enableSASL(ctx, s, v))
	}
	if len(failed) > 0 {
		return nil, errors.Join(failed...)
	}
	return e, nil
}

// In reports whether listeners contains a listener with the same name as e.
func (e *Listener) In(listeners []config.Listener) bool {
	return slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Name == e.Name })
}

// listenerSSLSettings looks up the ssl.* configs of a listener.
func listenerSSLSettings(v *config.Values, listener string) ssl.Settings {
	return func(name string) string { return v.ForListener(listener, name) }
}

func (e *Listener) enableTLS(s *Manager, v *config.Values, l config.Listener) error {
	e.clientAuth = clientAuth(v, l)
	if v.Int(ReloadInterval) > 0 {
		e.builtFrom = v
		e.stores = listenerSSLSettings(v, l.Name).Fingerprint()
	}
	serverTLS, err := s.sslRuntime(l.Name).Server(listenerSSLSettings(v, l.Name), e.clientAuth)
	if err != nil {
		return err
	}
	const trustStore = "ssl.truststore.location"
	_, forAll := v.Lookup(trustStore)
	if _, own := v.Lookup(config.OnListener(l.Name, trustStore)); (forAll || own) && serverTLS.ClientAuth != tls.NoClientCert && serverTLS.ClientCAs == nil {
		return fmt.Errorf("%s: is empty; name the trust store, or remove the config to accept clients of the public CAs", trustStore)
	}
	rules, err := ssl.ParseMapping(v.ForListener(l.Name, "ssl.principal.mapping.rules"))
	if err != nil {
		return err
	}
	e.serverTLS = &atomic.Pointer[tls.Config]{}
	e.serverTLS.Store(serverTLS)
	e.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return e.serverTLS.Load().GetConfigForClient(hello)
	}}
	e.Identify = func(c *x509.Certificate) (wire.Principal, error) { return principalOfCertificate(c, rules) }
	return nil
}

// clientAuth returns a listener's ssl.client.auth. On a SASL listener only the listener-prefixed
// key counts (KIP-684).
func clientAuth(v *config.Values, l config.Listener) string {
	const name = "ssl.client.auth"
	if own, set := v.Lookup(config.OnListener(l.Name, name)); set || l.Authenticated() {
		return own
	}
	return v.String(name)
}

func principalOfCertificate(c *x509.Certificate, rules *ssl.Mapping) (wire.Principal, error) {
	name, err := ssl.DistinguishedName(c.RawSubject)
	if err == nil {
		name, err = rules.Name(name)
	}
	return wire.Principal{Type: wire.Anonymous.Type, Name: name}, err
}

// Listeners returns the listeners that are open, or about to be.
func (s *Manager) Listeners() []*Listener {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Clone(s.mu.listeners)
}

// Listener returns the listener of that name, or nil.
func (s *Manager) Listener(name string) *Listener {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, e := range s.mu.listeners {
		if e.Name == name {
			return e
		}
	}
	return nil
}

// Add registers a listener. Call it before the listener accepts its first connection.
func (s *Manager) Add(e *Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.listeners = append(s.mu.listeners, e)
}

// Remove unregisters a listener.
func (s *Manager) Remove(e *Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.listeners = slices.DeleteFunc(s.mu.listeners, func(o *Listener) bool { return o == e })
}

// StartRefresh starts renewing the listener's signing keys in the background, until ctx ends or
// StopRefresh is called. It starts its goroutines with spawn, so that the caller can wait for them.
func (e *Listener) StartRefresh(ctx context.Context, spawn func(func())) {
	ctx, e.stopRefresh = context.WithCancel(ctx)
	for _, refresh := range e.refreshers {
		spawn(func() { refresh(ctx) })
	}
}

// StopRefresh ends the refreshers of a listener that was closed.
func (e *Listener) StopRefresh() { e.stopRefresh() }
