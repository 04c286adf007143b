package ssl

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Runtime holds the JVM options that affect TLS in addition to Kafka's ssl.* configs. The zero
// value behaves like Java 17 without options.
type Runtime struct {
	System   map[string]string // the -D options
	Security map[string]string // overrides of the JDK's java.security file
	// Warn is called for each configured protocol, cipher suite or option that is ignored. It may
	// be nil.
	Warn func(message string)
}

func (r Runtime) warnf(format string, args ...any) {
	if r.Warn != nil {
		r.Warn(fmt.Sprintf(format, args...))
	}
}

// role is a side of a connection, spelled as in the names of the JDK's properties.
type role string

const (
	asClient role = "client"
	asServer role = "server"
)

var (
	trustManagers = []string{"PKIX", "SunPKIX", "X509", "X.509", "SunX509"}
	keyManagers   = []string{"SunX509", "NewSunX509", "PKIX"}
)

// tlsProperty matches the system properties that concern TLS. handledProperty matches those among
// them that this package applies or rejects. The rest tune the JDK, loosen its checks, or have no
// effect in Java either.
var (
	tlsProperty     = regexp.MustCompile(`^(jdk\.(tls|certpath)|jsse|ocsp|javax\.net\.ssl|sun\.security\.ssl|com\.sun\.(net\.ssl|security))\.`)
	handledProperty = regexp.MustCompile(`^(javax\.net\.ssl\.(key|trust)Store.*|com\.sun\.net\.ssl\.checkRevocation|` +
		`jdk\.tls\.(namedGroups|maxCertificateChainLength|allowLegacy(MasterSecret|Resumption)|server\.enableSessionTicketExtension|` +
		`(client|server)\.(protocols|cipherSuites|SignatureSchemes|maxInboundCertificateChainLength)))$`)
)

// builtIn lists, for each config that selects a Java implementation, the values that name the JDK's
// own. Other values are rejected, because a custom implementation may trust different peers or keep
// its keys elsewhere.
var builtIn = []struct {
	config string
	values []string
}{
	{"ssl.provider", []string{"SunJSSE"}},
	{"ssl.engine.factory.class", []string{"org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"}},
	{"security.providers", nil},
	{"ssl.trustmanager.algorithm", trustManagers},
	{"ssl.keymanager.algorithm", keyManagers},
	{"ssl.secure.random.implementation", []string{"SHA1PRNG", "DRBG", "NativePRNG", "NativePRNGBlocking", "NativePRNGNonBlocking"}},
}

// check refuses configs and system properties that restrict TLS in a way that cannot be applied.
func (r Runtime) check(of Settings, side role) error {
	for _, b := range builtIn {
		if value := of(b.config); value != "" && !containsFold(b.values, value) {
			return invalidf(b.config, "%s is Java code, which cannot be loaded; remove the config to use the built-in TLS", value)
		}
	}
	for property, like := range map[string][]string{"ssl.TrustManagerFactory.algorithm": trustManagers,
		"ssl.KeyManagerFactory.algorithm": keyManagers} {
		if value := r.Security[property]; value != "" && !containsFold(like, value) {
			return fmt.Errorf("the security property %s: %s is Java code, which cannot be loaded; "+
				"remove the property to use the built-in TLS", property, value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.System)) {
		if tlsProperty.MatchString(name) && !handledProperty.MatchString(name) {
			r.warnf("-D%s has no effect", name)
		}
	}
	for _, p := range []struct {
		name, value, problem string // an empty value means that every value is rejected
	}{
		{"com.sun.net.ssl.checkRevocation", "true", "revocation (CRL, OCSP) cannot be checked; deny revoked principals by ACLs"},
		{"jdk.tls." + string(side) + ".SignatureSchemes", "",
			"signature schemes cannot be chosen; accept the built-in ones, which exclude SHA-1 and MD5,"},
		{"jdk.tls.allowLegacyMasterSecret", "false", "the extended master secret cannot be required; set ssl.enabled.protocols=TLSv1.3"},
	} {
		if value := r.System[p.name]; value != "" && (p.value == "" || strings.EqualFold(value, p.value)) {
			return fmt.Errorf("-D%s=%s: %s and remove the option", p.name, value, p.problem)
		}
	}
	return nil
}

func containsFold(list []string, value string) bool {
	return slices.ContainsFunc(list, func(item string) bool { return strings.EqualFold(item, value) })
}

// list reads a system property that holds a list, which Java allows in double quotes.
func (r Runtime) list(name string) []string { return split(strings.Trim(r.System[name], `"`)) }

// maxChain is the most certificates that the peer may send.
func (r Runtime) maxChain(side role) int {
	for _, name := range []string{"jdk.tls." + string(side) + ".maxInboundCertificateChainLength", "jdk.tls.maxCertificateChainLength"} {
		if n, err := strconv.Atoi(r.System[name]); err == nil && n >= 0 {
			return n
		}
	}
	return 10
}

// TrustAnchors returns the certificates in -Djavax.net.ssl.trustStore, or none if it is not set.
func (r Runtime) TrustAnchors() ([]*x509.Certificate, error) {
	s, err := r.defaultStore("trustStore")
	if s == nil {
		return nil, err
	}
	return s.anchors(), nil
}

// defaultStore loads the store that -Djavax.net.ssl.trustStore or -Djavax.net.ssl.keyStore names,
// or returns nil if there is none. A file that cannot be read is an error, whereas Java silently
// trusts the public CAs instead.
func (r Runtime) defaultStore(which string) (*Store, error) {
	name := "javax.net.ssl." + which
	file := r.System[name]
	if provider := r.System[name+"Provider"]; provider != "" && provider != "SUN" && provider != "SunJSSE" {
		return nil, fmt.Errorf("-D%sProvider: %s is Java code, which cannot be loaded; "+
			"export the store as JKS or PKCS12 and remove the option", name, provider)
	}
	if file == "" {
		return nil, nil
	}
	if file == "NONE" {
		return nil, invalid("-D"+name, errors.New("a store without a file is not supported; export it as JKS or PKCS12"))
	}
	s, err := Load(cmp.Or(r.System[name+"Type"], "PKCS12"), file, r.System[name+"Password"], "")
	if errors.Is(err, ErrPassword) {
		err = fmt.Errorf("%w; check -D%sPassword", err, name)
	}
	if err != nil {
		return nil, invalid("-D"+name, err)
	}
	return s, nil
}
