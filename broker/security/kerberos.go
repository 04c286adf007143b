package security

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"barnabas/config"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/security/kerberos"
)

// gssapiServer returns the server side of GSSAPI for a listener.
func (s *Manager) gssapiServer(v *config.Values, listener string) (auth.Mechanism, error) {
	login, err := s.kerberosLogin(v, listener)
	if err != nil {
		return nil, err
	}
	if login.KeyTable == "" {
		return nil, errors.New("a broker needs a keytab for GSSAPI: set useKeyTab=true in its Krb5LoginModule entry")
	}
	acceptor, err := kerberos.NewAcceptor(kerberos.Service{
		ConfigFile: krb5ConfPath(),
		Principal:  login.Principal,
		KeyTable:   login.KeyTable,
		Rules:      config.SplitList(v.ForListener(listener, "sasl.kerberos.principal.to.local.rules")),
		Replays:    &s.kerberosReplayCache,
		Now:        time.Now,
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", config.GSSAPI, err)
	}
	return &auth.GSSAPI{Acceptor: acceptor}, nil
}

// gssapiClient returns the client side of GSSAPI for inter-broker connections. Like Kafka it logs
// in at once, so that a wrong principal or keytab fails the start.
func (s *Manager) gssapiClient(ctx context.Context, listener string) (sasl.Mechanism, error) {
	login, err := s.kerberosLogin(s.values, listener)
	if err != nil {
		return nil, err
	}
	tickets := kerberos.NewTickets(kerberos.Account{
		ConfigFile: krb5ConfPath(),
		Cache:      login.Cache,
		Principal:  login.Principal,
		KeyTable:   login.KeyTable,
		RenewAfter: s.values.Float("sasl.kerberos.ticket.renew.window.factor"),
		Now:        time.Now,
	})
	if err := tickets.Login(ctx); err != nil {
		return nil, fmt.Errorf("logging in to Kerberos: %w", err)
	}
	return auth.ClientGSSAPI(tickets, login.Service), nil
}

func (s *Manager) kerberosLogin(v *config.Values, listener string) (config.Kerberos, error) {
	modules, err := v.Logins(listener, config.GSSAPI, s.logins)
	if err != nil {
		return config.Kerberos{}, err
	}
	login, found, err := config.KerberosLogin(modules, v.ForListener(listener, "sasl.kerberos.service.name"))
	switch {
	case err != nil:
		err = fmt.Errorf("%s: %w", config.GSSAPI, err)
	case !found:
		err = fmt.Errorf("%s has no login: %s, or the JAAS file in KAFKA_OPTS, needs a Krb5LoginModule entry", config.GSSAPI,
			config.OnListener(listener, "gssapi.sasl.jaas.config"))
	}
	return login, err
}

func krb5ConfPath() string { return config.KerberosFile(config.ServerJavaOptions()) }
