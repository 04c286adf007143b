package security

import (
	"crypto/tls"
	"errors"
	"fmt"

	"barnabas/config"
	"barnabas/internal/security/ssl"
)

// ReloadInterval is the config that turns on the periodic calls of RenewTLS.
const ReloadInterval = "barnabas.ssl.reload.interval.ms"

// RenewTLS is like ReloadTLS, but only for the listeners whose stores or configs have changed.
// Calls must not overlap.
//
// Listeners with the same stores change together or not at all. Only the inter-broker listener
// notices a certificate of an unknown CA, and the clients of the others would refuse it too.
//
// Refused stores are tried at every call, since a certificate may not be valid yet. A refusal is
// logged once, and Certificates reports it while it lasts.
func (s *Manager) RenewTLS(v *config.Values) {
	listeners, err := v.Listeners()
	if err != nil {
		return // the effective config was validated
	}
	changed := map[ssl.Fingerprint][]*Listener{}
	for _, e := range s.Listeners() {
		if e.serverTLS == nil || !e.In(listeners) {
			continue
		}
		if stores := listenerSSLSettings(v, e.Name).Fingerprint(); stores != e.stores || v != e.builtFrom {
			changed[stores] = append(changed[stores], e)
		} else {
			e.refusal.Store(nil)
		}
	}
	refused := map[ssl.Fingerprint]bool{}
	for stores, sharing := range changed {
		if err := s.replaceTogether(v, stores, sharing); err != nil {
			refused[stores] = true
			for _, e := range sharing {
				e.refusal.Store(new(err.Error()))
			}
			if !s.refusedStores[stores] {
				s.log.WithError(err).Warn("Could not reload the changed key store or trust store; the previous ones stay in use")
			}
			continue
		}
		for _, e := range sharing {
			if stores != e.stores {
				s.log.Infof("Reloaded the key store and trust store of listener %s", e.Name)
			}
			e.refusal.Store(nil)
			e.builtFrom = v
			e.stores = stores
		}
	}
	s.refusedStores = refused
}

func (s *Manager) replaceTogether(v *config.Values, stores ssl.Fingerprint, listeners []*Listener) error {
	servers := make([]*tls.Config, len(listeners))
	clients := make([]clientTLSFunc, len(listeners))
	var failed []error
	for i, e := range listeners {
		var err error
		servers[i], clients[i], err = s.buildTLSConfigs(v, e)
		if err == nil && stores != e.stores {
			err = listenerSSLSettings(v, e.Name).CheckWhole()
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("listener %s: %w", e.Name, err))
		}
	}
	if len(failed) > 0 {
		return errors.Join(failed...)
	}
	for i, e := range listeners {
		s.useTLS(e, servers[i], clients[i])
	}
	return nil
}
