package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sirupsen/logrus"

	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/kerberos"
	"barnabas/internal/security/ssl"
)

// Manager holds the TLS and SASL state of the listeners, and of this broker's connections to
// others.
type Manager struct {
	values              *config.Values
	java                config.Java
	logins              config.JAASFile
	warned              sync.Map // TLS warnings already logged
	credentials         *Credentials
	tokens              *Tokens // nil if delegation tokens are disabled
	kerberosReplayCache kerberos.Replays
	log                 *logrus.Entry

	authGate     *auth.Gate
	ownUsers     []string // as which this broker logs in to others
	interBroker  peer.Security
	controlPlane peer.Security // same as interBroker if there is no control plane listener

	mu struct {
		sync.RWMutex
		listeners []*Listener // the listeners that are open or about to be opened
	}
	// clientTLS holds the client TLS configs by listener. They are replaced when key stores are
	// reloaded.
	clientTLS  map[string]*atomic.Pointer[clientTLSFunc]
	refreshers []refresher
	// refusedStores holds what the last call of RenewTLS has refused.
	refusedStores map[ssl.Fingerprint]bool
}

// refresher renews a token or signing keys until its context ends.
type refresher func(context.Context)

// New validates the configs of all listeners and logs in for inter-broker connections. It opens no
// socket. tokens is nil if delegation tokens are disabled.
func New(ctx context.Context, v *config.Values, javaOptions string, credentials *Credentials, tokens *Tokens, log *logrus.Entry) (*Manager, error) {
	s := &Manager{values: v, credentials: credentials, tokens: tokens, log: log, clientTLS: map[string]*atomic.Pointer[clientTLSFunc]{}}
	listeners, err := v.Listeners()
	if err != nil {
		return nil, err
	}
	if s.java, err = config.ReadJava(javaOptions); err != nil {
		return nil, err
	}
	if s.logins, err = s.java.Logins(); err != nil {
		return nil, err
	}
	var failed []error
	for _, l := range listeners {
		if e, err := s.NewListener(ctx, v, l); err != nil {
			failed = append(failed, err)
		} else {
			s.Add(e)
		}
	}
	if len(failed) > 0 {
		return nil, errors.Join(failed...)
	}
	s.authGate = &auth.Gate{
		Offers:       s.saslMechanismsOf,
		MaxFrame:     int32(v.Int("sasl.server.max.receive.size")),
		FailureDelay: v.Millis("connection.failed.authentication.delay.ms"),
	}
	if s.interBroker, err = s.clientSecurity(ctx, listeners, v.InterBrokerListener()); err != nil {
		return nil, err
	}
	s.controlPlane = s.interBroker
	if name := v.ControlListener(); name != v.InterBrokerListener() {
		s.controlPlane, err = s.clientSecurity(ctx, listeners, name)
	}
	return s, err
}

// clientSecurity returns how this broker connects to the named listener of other brokers.
func (s *Manager) clientSecurity(ctx context.Context, listeners []config.Listener, name string) (out peer.Security, err error) {
	at := slices.IndexFunc(listeners, func(l config.Listener) bool { return l.Name == name })
	if at < 0 {
		return out, fmt.Errorf("inter-broker listener %s is not in listeners", name)
	}
	l := listeners[at]
	if l.Encrypted() {
		client, err := s.sslRuntime(name).Client(listenerSSLSettings(s.values, name))
		if err == nil && name == s.values.InterBrokerListener() {
			err = checkInterBrokerTLS(client, s.Listener(name).serverTLS.Load())
		}
		if err != nil {
			return out, fmt.Errorf("listener %s: %w", name, err)
		}
		current := &atomic.Pointer[clientTLSFunc]{}
		current.Store((*clientTLSFunc)(&client))
		s.clientTLS[name] = current
		out.TLS = func(addr string) *tls.Config { return (*current.Load())(addr) }
	}
	if l.Authenticated() {
		if out.SASL, err = s.clientMechanism(ctx, name, s.values.ForListener(name, "sasl.mechanism.inter.broker.protocol")); err != nil {
			return out, fmt.Errorf("listener %s: %w", name, err)
		}
	}
	return out, nil
}

// InterBroker returns the security of this broker's connections to other brokers.
func (s *Manager) InterBroker() peer.Security { return s.interBroker }

// ControlPlane returns the security of connections between the controller and brokers.
func (s *Manager) ControlPlane() peer.Security { return s.controlPlane }

// Credentials returns the SCRAM credentials that the listeners authenticate against.
func (s *Manager) Credentials() *Credentials { return s.credentials }

// Authenticate returns the handler that runs SASL exchanges and passes all other permitted requests
// to next. Call it once, before serving.
func (s *Manager) Authenticate(next wire.Handler) wire.Handler {
	s.authGate.Next = next
	return s.authGate
}

// StartRefresh starts renewing the tokens of the inter-broker logins and the signing keys of all
// listeners, until ctx ends. It starts its goroutines with spawn, so that the caller can wait for
// them.
func (s *Manager) StartRefresh(ctx context.Context, spawn func(func())) {
	for _, refresh := range s.refreshers {
		spawn(func() { refresh(ctx) })
	}
	for _, e := range s.Listeners() {
		e.StartRefresh(ctx, spawn)
	}
}
