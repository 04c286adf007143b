package embedded

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"barnabas/config/textfile"
	"barnabas/internal/security/ssl"
)

// tlsKeys are the ssl.* keys of a zoo.cfg that matter to a server, with their values.
type tlsKeys map[string]string

// readTLS builds the configuration of the secure port.
func (s *zooCfg) readTLS() *tls.Config {
	s.refuse(unsupportedWithTLS)
	keys := tlsKeys{}
	for _, key := range []string{"ssl.clientAuth", "ssl.protocol", "ssl.enabledProtocols", "ssl.ciphersuites"} {
		keys[key] = s.value(key)
	}
	for _, store := range []string{"ssl.keyStore.", "ssl.trustStore."} {
		for _, key := range []string{"location", "type", "password"} {
			keys[store+key] = s.value(store + key)
		}
		if file := s.value(store + "passwordPath"); file != "" {
			password, err := textfile.Read(file)
			if err != nil {
				s.fail("%s: %w", s.keyAsWritten(store+"passwordPath"), err)
			}
			keys[store+"password"] = strings.TrimSuffix(string(password), "\n")
		}
	}
	c, err := keys.tlsConfig(ssl.Runtime{System: s.java.System, Security: s.java.Security, Warn: func(message string) {
		s.warn("%s", zooKeeperNames.Replace(message))
	}})
	if err != nil {
		s.fail("%w", err)
	}
	return c
}

// clientAuthModes maps the values of ZooKeeper's ssl.clientAuth to those of Kafka's
// ssl.client.auth.
var clientAuthModes = map[string]string{"": "required", "need": "required", "want": "requested", "none": "none"}

// zooKeeperNames turns Kafka's names of the TLS configs into ZooKeeper's.
var zooKeeperNames = strings.NewReplacer(
	"ssl.keystore.", "ssl.keyStore.", "ssl.truststore.", "ssl.trustStore.", "ssl.key.password", "ssl.keyStore.password",
	"ssl.enabled.protocols", "ssl.enabledProtocols", "ssl.cipher.suites", "ssl.ciphersuites", "ssl.client.auth", "ssl.clientAuth",
)

// tlsConfig builds the TLS config of the secure port in the same way as that of a broker's
// listener, so that both accept the same certificates. Clients need a trusted certificate unless
// ssl.clientAuth says otherwise. The certificate's subject is the client's identity in the scheme
// x509.
func (k tlsKeys) tlsConfig(jvm ssl.Runtime) (*tls.Config, error) {
	mode, known := clientAuthModes[strings.ToLower(k["ssl.clientAuth"])]
	if !known {
		return nil, fmt.Errorf("ssl.clientAuth must be none, want or need, not %q", k["ssl.clientAuth"])
	}
	if k["ssl.keyStore.location"] == "" {
		return nil, errors.New("secureClientPort needs ssl.keyStore.location")
	}
	listener := k.asListenerConfigs(mode != "none")
	c, err := jvm.Server(func(name string) string { return listener[name] }, mode)
	if err != nil {
		return nil, errors.New(zooKeeperNames.Replace(err.Error()))
	}
	if mode != "none" && k["ssl.trustStore.location"] == "" {
		return nil, errors.New("secureClientPort needs ssl.trustStore.location, or ssl.clientAuth=none")
	}
	return c, nil
}

// asListenerConfigs translates the keys into the configs of a Kafka listener.
func (k tlsKeys) asListenerConfigs(withTrustStore bool) map[string]string {
	listener := map[string]string{"ssl.cipher.suites": k["ssl.ciphersuites"], "ssl.enabled.protocols": k["ssl.enabledProtocols"]}
	// Without ssl.enabledProtocols, ZooKeeper enables only the version in ssl.protocol.
	if protocol := k["ssl.protocol"]; protocol != "TLS" {
		listener["ssl.enabled.protocols"] = cmp.Or(k["ssl.enabledProtocols"], protocol)
	}
	stores := []string{"ssl.keyStore."}
	if withTrustStore {
		stores = append(stores, "ssl.trustStore.")
	}
	for _, from := range stores {
		// The default type is JKS, whose reader also accepts PKCS12 files.
		to, file, kind := strings.ToLower(from), k[from+"location"], "JKS"
		if strings.EqualFold(filepath.Ext(file), ".pem") {
			kind = "PEM"
		}
		kind = cmp.Or(k[from+"type"], kind)
		listener[to+"location"], listener[to+"type"] = file, kind
		if !strings.EqualFold(kind, "PEM") {
			listener[to+"password"] = k[from+"password"]
		} else if from == "ssl.keyStore." {
			listener["ssl.key.password"] = k[from+"password"]
		}
	}
	return listener
}

// certificateOf returns the subject of the client's verified certificate, in Java's format, or ""
// if there is none.
func (s *Server) certificateOf(conn net.Conn) string {
	if p, ok := conn.(*relayedConn); ok {
		return p.certificate
	}
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return ""
	}
	state := secure.ConnectionState()
	// With a custom VerifyConnection, crypto/tls leaves VerifiedChains empty.
	verified := len(state.VerifiedChains) > 0 || s.cfg.TLS.VerifyConnection != nil
	if !verified || len(state.PeerCertificates) == 0 {
		return ""
	}
	name, err := ssl.DistinguishedName(state.PeerCertificates[0].RawSubject)
	if err != nil {
		return ""
	}
	return name
}
