package ssl

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Settings looks up a config by name, such as ssl.keystore.location; "" means not set.
type Settings func(name string) string

// configError is an error in the value of a config, or of a system property whose name begins with -D.
type configError struct {
	name string
	err  error
}

func (e *configError) Error() string { return e.name + ": " + e.err.Error() }
func (e *configError) Unwrap() error { return e.err }

func invalid(name string, err error) error { return &configError{name, err} }

func invalidf(name, format string, args ...any) error {
	return invalid(name, fmt.Errorf(format, args...))
}

// The values of ssl.client.auth.
var clientAuth = map[string]tls.ClientAuthType{
	"": tls.NoClientCert, "none": tls.NoClientCert, "requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert,
}

// Server returns the TLS configuration of a listener. clientAuthentication is the value of
// ssl.client.auth for that listener.
//
// Client certificates are verified in the configuration's VerifyConnection callback, so a
// connection's VerifiedChains is empty. A caller that wraps the configuration in another must call
// its GetConfigForClient.
func (r Runtime) Server(of Settings, clientAuthentication string) (*tls.Config, error) {
	e, err := r.endpoint(of, asServer)
	if err != nil {
		return nil, err
	}
	if len(e.keys) == 0 {
		return nil, invalidf("ssl.keystore.location", "a listener with TLS needs a key store")
	}
	if !e.hasSuiteForKeys(e.keys) {
		return nil, invalidf("ssl.cipher.suites", "no usable suite fits the key of the key store; "+
			"add a TLS_ECDHE_RSA suite for an RSA key, a TLS_ECDHE_ECDSA suite for an EC key")
	}
	inHandshakes := slices.DeleteFunc(slices.Clone(e.disabled), func(r restriction) bool { return r.property != tlsDisabled })
	if err := inHandshakes.checkCertificate(e.keys[0].Chain[0], true); err != nil {
		return nil, invalidf("ssl.keystore.location", "%w; replace the key", err)
	}
	auth, known := clientAuth[strings.ToLower(clientAuthentication)]
	if !known {
		return nil, invalidf("ssl.client.auth", "%q must be none, requested or required", clientAuthentication)
	}
	if auth != tls.NoClientCert && e.roots == nil {
		r.warnf("ssl.client.auth is %s without ssl.truststore.location: a certificate of any public CA is accepted", clientAuthentication)
	}
	c := e.config()
	c.ClientAuth, c.ClientCAs = auth, e.roots
	c.SessionTicketsDisabled = containsFold([]string{r.System["jdk.tls.server.enableSessionTicketExtension"],
		r.System["jdk.tls.allowLegacyResumption"]}, "false")
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if err := e.checkSuite(state.CipherSuite); err != nil || len(state.PeerCertificates) == 0 {
			return err
		}
		return e.verify(state.PeerCertificates, asClient, x509.KeyUsageDigitalSignature)
	}
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		e.forceAllowedTLS13Suite(hello)
		// Turn off the certificate verification of crypto/tls. It would run before
		// VerifyConnection, and it rejects certificates that Java accepts.
		own := c.Clone()
		switch c.ClientAuth {
		case tls.VerifyClientCertIfGiven:
			own.ClientAuth = tls.RequestClientCert
		case tls.RequireAndVerifyClientCert:
			own.ClientAuth = tls.RequireAnyClientCert
		}
		return own, nil
	}
	return c, nil
}

// Client returns a function that gives the TLS configuration for connecting to the broker at
// host:port.
func (r Runtime) Client(of Settings) (func(addr string) *tls.Config, error) {
	e, err := r.endpoint(of, asClient)
	if err != nil {
		return nil, err
	}
	algorithm := of("ssl.endpoint.identification.algorithm")
	if algorithm != "" && !strings.EqualFold(algorithm, "https") {
		return nil, invalidf("ssl.endpoint.identification.algorithm", "%q is neither https nor empty", algorithm)
	}
	return func(addr string) *tls.Config {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		c := e.config()
		c.ServerName, c.RootCAs = host, e.roots
		c.InsecureSkipVerify = true // VerifyConnection verifies the server instead, by Java's rules
		c.VerifyConnection = func(state tls.ConnectionState) error {
			keyUsage := x509.KeyUsageDigitalSignature
			if strings.HasPrefix(tls.CipherSuiteName(state.CipherSuite), "TLS_RSA_") {
				keyUsage = x509.KeyUsageKeyEncipherment
			}
			if err := cmp.Or(e.verify(state.PeerCertificates, asServer, keyUsage), e.checkSuite(state.CipherSuite)); err != nil || algorithm == "" {
				return err
			}
			return verifyHost(state.PeerCertificates[0], host)
		}
		return c
	}, nil
}

// HTTPSClient is like [Runtime.Client], but for an HTTPS connection, which Java makes with its
// default SSLContext. That context uses the key store in -Djavax.net.ssl.keyStore, which Kafka's
// own connections ignore.
func (r Runtime) HTTPSClient(addr string) (*tls.Config, error) {
	defaults := map[string]string{
		"ssl.protocol": "TLS", "ssl.endpoint.identification.algorithm": "https",
		"ssl.enabled.protocols": r.System["https.protocols"], "ssl.cipher.suites": r.System["https.cipherSuites"],
	}
	configs, err := r.Client(func(name string) string { return defaults[name] })
	if err != nil {
		return nil, err
	}
	c := configs(addr)
	keys, err := r.defaultStore("keyStore")
	if keys != nil {
		for _, key := range keys.Keys {
			c.Certificates = append(c.Certificates, key.Certificate())
		}
	}
	return c, err
}

// endpoint is the TLS setup that clients and servers have in common.
type endpoint struct {
	negotiation
	verifier
	keys []Key
}

func (r Runtime) endpoint(of Settings, side role) (*endpoint, error) {
	if err := r.check(of, side); err != nil {
		return nil, err
	}
	off, err := r.readDisabledAlgorithms()
	if err != nil {
		return nil, err
	}
	e := &endpoint{verifier: verifier{disabled: off, maxChain: r.maxChain(side)}}
	if e.negotiation, err = r.negotiation(of, side, off); err != nil {
		return nil, err
	}
	keys, err := keyStore(of)
	if err != nil {
		return nil, err
	}
	if keys != nil {
		e.keys = keys.Keys
	}
	trust, err := trustStore(of)
	if err == nil && trust == nil {
		trust, err = r.defaultStore("trustStore")
	}
	if trust != nil {
		e.setTrustAnchors(trust)
	}
	return e, err
}

func (e *endpoint) config() *tls.Config {
	c := &tls.Config{MinVersion: e.versions[0], MaxVersion: e.versions[len(e.versions)-1], CipherSuites: e.suites, CurvePreferences: e.groups}
	for _, key := range e.keys {
		c.Certificates = append(c.Certificates, key.Certificate())
	}
	return c
}

func keyStore(of Settings) (s *Store, err error) {
	kind, file, password, keyPassword := of("ssl.keystore.type"), of("ssl.keystore.location"), of("ssl.keystore.password"), of("ssl.key.password")
	key, chain := of("ssl.keystore.key"), of("ssl.keystore.certificate.chain")
	inPEM := strings.EqualFold(kind, "PEM")
	named := "ssl.keystore.location"
	switch {
	case key != "" || chain != "":
		named = "ssl.keystore.key"
		switch {
		case !inPEM:
			return nil, invalidf("ssl.keystore.type", "must be PEM when ssl.keystore.key is set")
		case key == "" || chain == "":
			return nil, invalidf("ssl.keystore.key and ssl.keystore.certificate.chain", "both must be set")
		case file != "":
			return nil, invalidf("ssl.keystore.location", "cannot be set together with ssl.keystore.key")
		}
		s, err = parsePEM([]byte(chain), []byte(key), keyPassword)
	case file == "":
		return nil, nil
	case inPEM && password != "":
		return nil, invalidf("ssl.keystore.password", "cannot be used with PEM; use ssl.key.password for an encrypted key")
	case !inPEM && password == "":
		return nil, invalidf("ssl.keystore.password", "is missing; for a PEM file, set ssl.keystore.type=PEM instead")
	default:
		s, err = Load(storeTypeOrJKS(kind), file, password, keyPassword)
	}
	if err != nil {
		return nil, invalid(named, err)
	}
	if len(s.Keys) == 0 {
		return nil, invalid(named, errors.New("holds no private key"))
	}
	if !s.Keys[0].matchesCertificate() {
		return nil, invalid(named, errors.New("the first certificate does not match the private key"))
	}
	return s, nil
}

func trustStore(of Settings) (s *Store, err error) {
	kind, file, password, certificates := of("ssl.truststore.type"), of("ssl.truststore.location"),
		of("ssl.truststore.password"), of("ssl.truststore.certificates")
	inPEM := strings.EqualFold(kind, "PEM")
	named := "ssl.truststore.location"
	switch {
	case certificates != "":
		named = "ssl.truststore.certificates"
		if !inPEM {
			return nil, invalidf("ssl.truststore.type", "must be PEM when ssl.truststore.certificates is set")
		}
		if file != "" {
			return nil, invalidf("ssl.truststore.location", "cannot be set together with ssl.truststore.certificates")
		}
		s, err = parsePEM([]byte(certificates), nil, "")
	case file == "" && password != "":
		return nil, invalidf("ssl.truststore.location", "is missing although ssl.truststore.password is set; "+
			"name the trust store, or remove the password to trust the public CAs")
	case file == "":
		return nil, nil
	case inPEM && password != "":
		return nil, invalidf("ssl.truststore.password", "cannot be used with PEM")
	default:
		s, err = Load(storeTypeOrJKS(kind), file, password, "")
	}
	if err != nil {
		return nil, invalid(named, err)
	}
	return s, nil
}

func storeTypeOrJKS(kind string) string {
	if kind == "" {
		return "JKS"
	}
	return kind
}

func split(list string) []string {
	var items []string
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
