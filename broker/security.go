package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/sasl"

	"barnabas/broker/auth"
	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/kerberos"
)

// security is what encrypts the listeners and who may come in by them, and as whom this broker goes to others. What cannot be served as it is meant is refused before anything is opened.
type security struct {
	values      *config.Values
	java        config.Java
	logins      config.JAASFile
	warned      sync.Map // the warnings about TLS that were logged
	credentials *credentials
	tokens      *tokens // nil: there are none
	replays     kerberos.Replays
	log         *logrus.Entry

	gate    *auth.Gate
	between peer.Security
	control peer.Security // towards the brokers' control plane: that of between, where there is none

	mu struct {
		sync.RWMutex
		entrances []*entrance // that are open, or about to be
	}
	towards map[string]*atomic.Pointer[outbound] // by listener: the encryption of this broker's own connections, from key stores that may be altered while it runs
	keepers []keeper
}

// keeper keeps something fresh until its context ends.
type keeper func(context.Context)

func newSecurity(ctx context.Context, v *config.Values, credentials *credentials, tokens *tokens, log *logrus.Entry) (*security, error) {
	s := &security{values: v, credentials: credentials, tokens: tokens, log: log, towards: map[string]*atomic.Pointer[outbound]{}}
	listeners, err := v.Listeners()
	if err != nil {
		return nil, err
	}
	if s.java, err = config.ReadJava(config.ServerJavaOptions()); err != nil {
		return nil, err
	}
	if s.logins, err = s.java.Logins(); err != nil {
		return nil, err
	}
	for _, l := range listeners {
		e, err := s.newEntrance(ctx, v, l)
		if err != nil {
			return nil, err
		}
		s.add(e)
	}
	s.gate = &auth.Gate{
		Offers:       s.offers,
		MaxFrame:     int32(v.Int("sasl.server.max.receive.size")),
		FailureDelay: v.Millis("connection.failed.authentication.delay.ms"),
	}
	if s.between, err = s.towardsBrokers(ctx, listeners, v.InterBrokerListener()); err != nil {
		return nil, err
	}
	s.control = s.between
	if name := v.ControlListener(); name != v.InterBrokerListener() {
		s.control, err = s.towardsBrokers(ctx, listeners, name)
	}
	return s, err
}

// towardsBrokers is how this broker goes to others by a listener of theirs.
func (s *security) towardsBrokers(ctx context.Context, listeners []config.Listener, name string) (out peer.Security, err error) {
	at := slices.IndexFunc(listeners, func(l config.Listener) bool { return l.Name == name })
	if at < 0 {
		return out, fmt.Errorf("inter-broker listener %s is not in listeners", name)
	}
	l := listeners[at]
	if l.Encrypted() {
		encryption, err := s.runtime(name).Client(settings(s.values, name))
		if err == nil && name == s.values.InterBrokerListener() {
			err = checkInterBroker(encryption, s.entrance(name).encryption.Load())
		}
		if err != nil {
			return out, fmt.Errorf("listener %s: %w", name, err)
		}
		current := &atomic.Pointer[outbound]{}
		current.Store((*outbound)(&encryption))
		s.towards[name] = current
		out.TLS = func(addr string) *tls.Config { return (*current.Load())(addr) }
	}
	if l.Authenticated() {
		if out.SASL, err = s.login(ctx, name, s.values.ForListener(name, "sasl.mechanism.inter.broker.protocol")); err != nil {
			return out, fmt.Errorf("listener %s: %w", name, err)
		}
	}
	return out, nil
}

// login is the client's side of a mechanism, as the user that JAAS names.
func (s *security) login(ctx context.Context, listener, mechanism string) (sasl.Mechanism, error) {
	switch mechanism {
	case config.GSSAPI:
		return s.initiator(ctx, listener)
	case config.OAuthBearer:
		return s.bearer(ctx, listener)
	}
	modules, err := s.values.Logins(listener, mechanism, s.logins)
	if err != nil {
		return nil, err
	}
	account, found := config.Login(modules, mechanism)
	if !found {
		return nil, fmt.Errorf("sasl.mechanism.inter.broker.protocol is %s, but neither %s nor the JAAS file in KAFKA_OPTS sets a username",
			mechanism, config.OnListener(listener, strings.ToLower(mechanism)+".sasl.jaas.config"))
	}
	return auth.Client(mechanism, account.User, account.Password, account.ByToken), nil
}
