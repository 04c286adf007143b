package security

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"barnabas/config"
	"barnabas/internal/protocol/auth"
)

// enableSASL builds the listener's sasl.enabled.mechanisms.
func (e *Listener) enableSASL(ctx context.Context, s *Manager, v *config.Values) error {
	for _, name := range config.SplitList(v.ForListener(e.Name, "sasl.enabled.mechanisms")) {
		m, refresh, err := s.serverMechanism(ctx, v, e.Name, name)
		if err != nil {
			return err
		}
		if refresh != nil {
			e.refreshers = append(e.refreshers, refresh)
		}
		e.saslMechanisms = append(e.saslMechanisms, auth.Offer{Mechanism: m, Lifetime: v.MaxReauth(e.Name, name)})
	}
	return nil
}

// serverMechanism builds the server side of a SASL mechanism, and its refresher if it needs one.
func (s *Manager) serverMechanism(ctx context.Context, v *config.Values, listener, name string) (auth.Mechanism, refresher, error) {
	modules, err := v.Logins(listener, name, s.logins)
	if err == nil {
		err = s.java.CheckSASL(name, modules)
	}
	if err != nil {
		return nil, nil, err
	}
	switch name {
	case config.GSSAPI:
		m, err := s.gssapiServer(v, listener)
		return m, nil, err
	case config.ScramSHA256:
		return auth.NewScram256(s.scramLookups(name), rand.Text), nil, nil
	case config.ScramSHA512:
		return auth.NewScram512(s.scramLookups(name), rand.Text), nil, nil
	case config.OAuthBearer:
		return s.oauthServer(ctx, v, listener)
	}
	m, err := plainServer(modules, listener, name)
	return m, nil, err
}

func (s *Manager) scramLookups(mechanism string) auth.Known {
	lookup := s.credentials.Lookup(mechanism)
	user := func(name string) (auth.Credential, bool) {
		credential, found := lookup(name)
		if slices.Contains(s.ownUsers, name) { // closing the brokers' connections would stop replication
			credential.Deleted = nil
		}
		return credential, found
	}
	return auth.Known{User: user, Token: s.tokens.lookup(mechanism)}
}

// plainServer builds PLAIN from the users in the listener's JAAS config.
func plainServer(modules []config.LoginModule, listener, name string) (auth.Mechanism, error) {
	users := map[string]string{}
	found := false
	for _, m := range slices.Backward(modules) { // iterate backwards so that a user's first entry wins
		if m.Class != config.PlainLoginModule {
			continue
		}
		found = true
		for option, value := range m.Options {
			if user, ok := strings.CutPrefix(option, "user_"); ok {
				users[user] = value
			}
		}
	}
	if !found {
		return nil, fmt.Errorf("%s has no users: %s, or the JAAS file in KAFKA_OPTS, needs a %s entry",
			name, config.OnListener(listener, strings.ToLower(name)+".sasl.jaas.config"), config.PlainLoginModule)
	}
	return &auth.Plain{Passwords: users}, nil
}

// saslMechanismsOf returns the SASL mechanisms of a listener.
func (s *Manager) saslMechanismsOf(listener string) []auth.Offer {
	if e := s.Listener(listener); e != nil {
		return e.saslMechanisms
	}
	return nil
}

// UsesSCRAM reports whether a listener enables SCRAM, whose credentials are in ZooKeeper.
func (s *Manager) UsesSCRAM() bool {
	return slices.ContainsFunc(s.Listeners(), func(e *Listener) bool {
		return slices.ContainsFunc(e.saslMechanisms, func(o auth.Offer) bool { return strings.HasPrefix(o.Mechanism.Name(), "SCRAM-") })
	})
}

// clientMechanism returns the client side of a mechanism, for the user in the JAAS config.
func (s *Manager) clientMechanism(ctx context.Context, listener, mechanism string) (sasl.Mechanism, error) {
	switch mechanism {
	case config.GSSAPI:
		return s.gssapiClient(ctx, listener)
	case config.OAuthBearer:
		return s.oauthClient(ctx, listener)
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
	s.ownUsers = append(s.ownUsers, account.User)
	return auth.Client(mechanism, account.User, account.Password, account.ByToken), nil
}
