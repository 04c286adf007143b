// Package zkaccess configures a tool's direct connection to ZooKeeper. TLS comes from the
// zookeeper.ssl.* configs in the file of --zk-tls-config-file (KIP-515), and the SASL login from
// the JAAS file that KAFKA_OPTS names.
package zkaccess

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"barnabas/config"
	"barnabas/internal/security/kerberos"
	"barnabas/internal/security/ssl"
	"barnabas/zkstate/sasl"
)

// Access is the configuration of a connection to ZooKeeper.
type Access struct {
	TLS         func(addr string) *tls.Config // for the server at host:port; nil: in plaintext
	Certificate bool                          // TLS presents a client certificate
	Account     sasl.Login                    // nil: no SASL login

	MaxPacketBytes int // jute.maxbuffer; 0 if it is not set
}

// Known reports whether the client authenticates. If so, it owns the znodes that it creates, as in
// Kafka.
func (a Access) Known() bool { return a.Account != nil || a.Certificate }

// AccountAt is the account for a connection to the server at peer.
func (a Access) AccountAt(peer net.Addr) sasl.Login { return sasl.At(a.Account, peer) }

// Read builds an Access from a properties file ("" for none) and Java options. TLS is enabled if
// either sets zookeeper.ssl.client.enable=true. Configs with the prefix take precedence over those
// without. Unrelated configs are ignored, so a broker's config file can be used.
func Read(file, prefix, javaOptions string) (a Access, err error) {
	if a.Account, err = Login(javaOptions); err != nil {
		return a, err
	}
	if a.MaxPacketBytes, err = MaxPacketBytes(javaOptions); err != nil {
		return a, err
	}
	v, err := config.LoadZooKeeperKeys(file)
	if err != nil {
		return a, fmt.Errorf("zk-tls-config-file: %w", err)
	}
	of := func(name string) string {
		if value, set := v.Lookup(prefix + name); set {
			return value
		}
		return v.ZooKeeperTLS(javaOptions, name)
	}
	if a.TLS, err = TLS(of, javaOptions, nil); err != nil {
		return a, fmt.Errorf("zk-tls-config-file %s: %w", cmp.Or(file, "(none, but KAFKA_OPTS)"), err)
	}
	a.Certificate = a.TLS != nil && of("zookeeper.ssl.keystore.location") != ""
	return a, nil
}

// JavaOptions returns a tool's Java options from the environment.
func JavaOptions() string { return config.JavaOptions() }

// TLS returns the TLS config per server, from the zookeeper.ssl.* configs and the Java options, or
// nil for plaintext. warn may be nil.
func TLS(of ssl.Settings, javaOptions string, warn func(string)) (func(addr string) *tls.Config, error) {
	java, err := config.ReadJava(javaOptions)
	if err != nil {
		return nil, err
	}
	return ssl.Runtime{System: java.System, Security: java.Security, Warn: warn}.ZooKeeper(of)
}

// Login returns the SASL login from the JAAS file that the Java options name, or nil if there is
// none.
func Login(javaOptions string) (sasl.Login, error) {
	account, ticket, err := config.ZooKeeperLogin(javaOptions)
	switch {
	case err != nil:
		return nil, err
	case account != nil:
		return sasl.Account{User: account.User, Password: account.Password}, nil
	case ticket != nil:
		tickets := kerberos.NewTickets(kerberos.Account{
			ConfigFile: config.KerberosFile(javaOptions), Cache: ticket.Cache, Principal: ticket.Principal, KeyTable: ticket.KeyTable, Now: time.Now,
		})
		return withServerPrincipal(sasl.Kerberos{Tickets: tickets, Service: ticket.Service, Who: ticket.Description()}, javaOptions)
	}
	return nil, nil
}
