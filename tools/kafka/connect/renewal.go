package connect

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config"
	"barnabas/internal/security/ssl"
	"barnabas/tools/cluster/listenerprobe"
)

// FromFileRenewing is FromFile for a client that outlives its certificate. Each new connection uses
// the current key store and trust store. If those are unusable or do not work with that broker,
// it calls warn and uses the previous ones. logsIn reports whether the client has a SASL login or a certificate.
func FromFileRenewing(server, file, name string, warn func(error), more ...kgo.Opt) (client *kgo.Client, logsIn bool, err error) {
	unresolved, err := ReadOverrides(file, nil)
	if err != nil {
		return nil, false, err
	}
	props, err := resolveClientConfig(unresolved)
	if err != nil {
		return nil, false, err
	}
	servers, err := ParseBootstrap(cmp.Or(server, props["bootstrap.servers"]))
	if err != nil {
		return nil, false, err
	}
	stores := fingerprint(props)
	security, err := readSecurity(props)
	if err != nil {
		return nil, false, err
	}
	logsIn = security.LogsIn()
	limit := withDialTimeout
	if security.TLS != nil {
		r := newRenewingDialer(withoutPastedBlanks(unresolved), &loadedStores{props, stores, tlsDialer(security.TLS)}, warn)
		limit = func(dialFunc) dialFunc { return withDialTimeout(r.dial) }
	}
	opts := connectionOptions(servers, security, cmp.Or(props["client.id"], name), limit)
	client, err = newClient(append(opts, more...))
	return client, logsIn, err
}

func fingerprint(props map[string]string) ssl.Fingerprint { return sslSettings(props).Fingerprint() }

func sslSettings(props map[string]string) ssl.Settings {
	return func(name string) string { return props[name] }
}

// loadedStores is one version of the key store and the trust store.
type loadedStores struct {
	props       map[string]string
	fingerprint ssl.Fingerprint
	dial        dialFunc
}

// renewingDialer connects with stores that may change. Brokers may refuse the same change of their own
// files, so changed stores replace the previous ones for a broker only once they have worked with it.
type renewingDialer struct {
	unresolved map[string]string
	warn       func(error)

	mu     sync.Mutex
	newest *loadedStores
	// proven has, by address, the latest stores that have worked there. lastProven is for other addresses.
	proven     map[string]*loadedStores
	lastProven *loadedStores
	warned     map[string]string // the latest warning about each address; "" stands for the files
}

func newRenewingDialer(unresolved map[string]string, first *loadedStores, warn func(error)) *renewingDialer {
	return &renewingDialer{unresolved: unresolved, warn: warn, newest: first, lastProven: first,
		proven: map[string]*loadedStores{}, warned: map[string]string{}}
}

func (r *renewingDialer) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	stores, previous := r.candidates(addr)
	var refusal error
	if stores != previous {
		refusal = stores.try(ctx, network, addr)
	}
	if refusal != nil {
		stores = previous
	}
	conn, err := stores.dial(ctx, network, addr)
	if err != nil {
		return nil, cmp.Or(refusal, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.proven[addr] = stores
	r.lastProven = stores
	if refusal != nil {
		refusal = fmt.Errorf("the changed ones do not work with %s: %w", addr, refusal)
	}
	r.warnOnce(addr, refusal)
	return conn, nil
}

// try sends a request, because in TLS 1.3 a client's handshake ends before the broker checks its certificate.
func (s *loadedStores) try(ctx context.Context, network, addr string) error {
	conn, err := s.dial(ctx, network, addr)
	if err != nil {
		return err
	}
	return listenerprobe.TryConnection(ctx, conn)
}

// candidates rereads the stores, and returns the newest usable ones and those that have worked.
func (r *renewingDialer) candidates(addr string) (newest, proven *loadedStores) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.warnOnce("", r.reload())
	return r.newest, cmp.Or(r.proven[addr], r.lastProven)
}

func (r *renewingDialer) warnOnce(subject string, err error) {
	if err == nil {
		delete(r.warned, subject)
	} else if err.Error() != r.warned[subject] {
		r.warned[subject] = err.Error()
		r.warn(err)
	}
}

func (r *renewingDialer) reload() error {
	props, err := config.RereadStores(r.unresolved, r.newest.props)
	if err != nil {
		return err
	}
	stores := fingerprint(props)
	if stores == r.newest.fingerprint {
		return nil
	}
	props["security.protocol"] = "SSL" // the login stays as it is
	s, err := readSecurity(props)
	if err == nil {
		err = sslSettings(props).CheckWhole()
	}
	if err != nil {
		return err
	}
	r.newest = &loadedStores{props, stores, tlsDialer(s.TLS)}
	return nil
}
