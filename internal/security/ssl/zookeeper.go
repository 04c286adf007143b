package ssl

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"barnabas/config/textfile"
)

// Connections to ZooKeeper have their own configs (KIP-515): a client's ssl.* configs with the
// prefix "zookeeper.", except for the differences in this file.

// clientSockets are the classes of ZooKeeper's client that zookeeper.clientCnxnSocket may name, and
// whether they speak TLS.
var clientSockets = map[string]bool{"ClientCnxnSocketNetty": true, "ClientCnxnSocketNIO": false}

// ZooKeeper returns the TLS configuration for a ZooKeeper server's host:port, or nil unless
// zookeeper.ssl.client.enable is true. That config alone enables TLS, whereas Kafka connects in
// plaintext if zookeeper.clientCnxnSocket is not set. The error for an unsupported config begins
// with the config's name.
func (r Runtime) ZooKeeper(of Settings) (func(addr string) *tls.Config, error) {
	socket := of("zookeeper.clientCnxnSocket")
	encrypts, known := clientSockets[strings.TrimPrefix(socket, "org.apache.zookeeper.")]
	if socket != "" && !known {
		return nil, fmt.Errorf("zookeeper.clientCnxnSocket: %s is Java code, which cannot be loaded", socket)
	}
	if !isTrue(of("zookeeper.ssl.client.enable")) {
		return nil, nil
	}
	if socket != "" && !encrypts {
		return nil, fmt.Errorf("zookeeper.clientCnxnSocket: %s does not support TLS, which "+
			"zookeeper.ssl.client.enable requires; use org.apache.zookeeper.ClientCnxnSocketNetty", socket)
	}
	for _, name := range []string{"zookeeper.ssl.crl.enable", "zookeeper.ssl.ocsp.enable"} {
		if isTrue(of(name)) {
			return nil, fmt.Errorf("%s: certificate revocation cannot be checked; set it to false to connect without that check", name)
		}
	}
	const supplier = "zookeeper.ssl.context.supplier.class"
	if class := r.System[supplier]; class != "" {
		return nil, fmt.Errorf("-D%s: %s is Java code, which cannot be loaded; "+
			"name the stores by zookeeper.ssl.* and remove the option", supplier, class)
	}
	of, err := r.withPasswordFiles(of)
	if err != nil {
		return nil, err
	}
	if warn := r.Warn; warn != nil {
		r.Warn = func(message string) { warn("connections to ZooKeeper: " + message) }
	}
	configs, err := r.Client(zooKeeperSettings{of}.clientConfig)
	if wrong, ok := errors.AsType[*configError](err); ok && strings.HasPrefix(wrong.name, "ssl.") {
		err = invalid("zookeeper."+wrong.name, wrong.err)
	}
	return configs, err
}

// withPasswordFiles applies -Dzookeeper.ssl.keyStore.passwordPath and
// -Dzookeeper.ssl.trustStore.passwordPath. Each names a file whose first line is the store's
// password.
func (r Runtime) withPasswordFiles(of Settings) (Settings, error) {
	passwords := map[string]string{}
	for _, store := range []string{"keyStore", "trustStore"} {
		property := "zookeeper.ssl." + store + ".passwordPath"
		if r.System[property] == "" {
			continue
		}
		text, err := textfile.Secret.ReadBytes(r.System[property])
		if err != nil {
			return nil, invalid("-D"+property, err)
		}
		line, _, _ := strings.Cut(string(text), "\n")
		passwords["zookeeper.ssl."+strings.ToLower(store)+".password"] = strings.TrimSuffix(line, "\r")
	}
	return func(name string) string { return cmp.Or(passwords[name], of(name)) }, nil
}

func isTrue(value string) bool { return strings.EqualFold(value, "true") }

type zooKeeperSettings struct{ of Settings }

// clientConfig looks up a client's ssl.* config in the zookeeper.ssl.* configs. For a PEM store,
// the store password is the key's password. By default only one TLS version is enabled.
func (s zooKeeperSettings) clientConfig(name string) string {
	switch name {
	case "ssl.keystore.type", "ssl.truststore.type":
		return s.storeType(strings.TrimSuffix(name, "type"))
	case "ssl.keystore.password", "ssl.truststore.password":
		if store := strings.TrimSuffix(name, "password"); s.storeType(store) == "PEM" || s.of("zookeeper."+store+"location") == "" {
			return ""
		}
	case "ssl.key.password":
		if s.storeType("ssl.keystore.") != "PEM" {
			return ""
		}
		name = "ssl.keystore.password"
	// zookeeper.ssl.protocol serves only as the default of ssl.enabled.protocols, in the next case.
	case "ssl.protocol":
		return ""
	case "ssl.enabled.protocols":
		if s.of("zookeeper."+name) == "" {
			name = "ssl.protocol"
		}
	}
	return s.of("zookeeper." + name)
}

// storeType returns the type of a store: the configured one, or else the one that its file
// extension implies.
func (s zooKeeperSettings) storeType(store string) string {
	if kind := s.of("zookeeper." + store + "type"); kind != "" {
		return strings.ToUpper(kind)
	}
	switch strings.ToLower(filepath.Ext(s.of("zookeeper." + store + "location"))) {
	case ".pem":
		return "PEM"
	case ".p12":
		return "PKCS12"
	}
	return "JKS"
}
