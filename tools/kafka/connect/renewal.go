package connect

import (
	"cmp"
	"crypto/tls"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config"
	"barnabas/internal/security/ssl"
)

// FromFileRenewing is FromFile for a client that outlives its certificate. Each new connection uses
// the current key store and trust store. If those are unusable, it calls warn and uses the previous
// ones.
// logsIn reports whether the client has a SASL login or a certificate.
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
	if security.TLS != nil {
		r := &renewingTLS{unresolved: withoutPastedBlanks(unresolved), warn: warn, props: props, stores: stores, current: security.TLS}
		security.TLS = r.configFor
	}
	opts := connectionOptions(servers, security, cmp.Or(props["client.id"], name), withDialTimeout)
	client, err = newClient(append(opts, more...))
	return client, logsIn, err
}

func fingerprint(props map[string]string) ssl.Fingerprint {
	return ssl.Settings(func(name string) string { return props[name] }).Fingerprint()
}

// renewingTLS gives TLS configs from stores that may change.
type renewingTLS struct {
	unresolved map[string]string
	warn       func(error)

	mu      sync.Mutex
	props   map[string]string
	stores  ssl.Fingerprint
	current func(addr string) *tls.Config
	warned  string
}

func (r *renewingTLS) configFor(addr string) *tls.Config {
	r.mu.Lock()
	defer r.mu.Unlock()
	props, err := config.RereadStores(r.unresolved, r.props)
	if err == nil {
		err = r.load(props)
	}
	if err == nil {
		r.warned = ""
	} else if err.Error() != r.warned {
		r.warned = err.Error()
		r.warn(err)
	}
	return r.current(addr)
}

// load reads the stores of props, unless they are in use.
func (r *renewingTLS) load(props map[string]string) error {
	stores := fingerprint(props)
	if stores == r.stores {
		return nil
	}
	props["security.protocol"] = "SSL" // the login stays as it is
	s, err := readSecurity(props)
	if err != nil {
		return err
	}
	r.props, r.stores, r.current = props, stores, s.TLS
	return nil
}
