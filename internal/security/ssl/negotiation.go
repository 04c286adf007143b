package ssl

import (
	"crypto/rsa"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// ErrCipherSuite says that the peer chose a cipher suite that the configuration does not allow.
// crypto/tls always offers all suites of TLS 1.3, so a client can only refuse the server's choice.
var ErrCipherSuite = errors.New("cipher suite is not allowed")

// versionNames are Java's names of the TLS versions, in order from tls.VersionTLS10.
var versionNames = []string{"TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}

// negotiation holds the TLS parameters that a handshake may agree on.
type negotiation struct {
	versions []uint16 // ascending
	suites   []uint16 // nil: the defaults of crypto/tls
	groups   []tls.CurveID
}

func isTLS13(suite uint16) bool { return suite>>8 == 0x13 }

func (n negotiation) allows(suite uint16) bool {
	return n.suites == nil || slices.Contains(n.suites, suite)
}

func (r Runtime) negotiation(of Settings, side role, off disabledAlgorithmList) (n negotiation, err error) {
	source, listed := "ssl.cipher.suites", split(of("ssl.cipher.suites"))
	if property := "jdk.tls." + string(side) + ".cipherSuites"; len(listed) == 0 && len(r.list(property)) > 0 {
		source, listed = "-D"+property, r.list(property)
	}
	if n.suites, err = r.suites(source, listed, off); err != nil {
		return n, invalid(source, err)
	}
	if n.versions, err = r.versions(of, side, len(listed) > 0, off); err != nil {
		return n, err
	}
	n.versions = slices.DeleteFunc(n.versions, func(version uint16) bool {
		return n.suites != nil && !slices.ContainsFunc(knownSuites(), func(s *tls.CipherSuite) bool {
			return n.allows(s.ID) && slices.Contains(s.SupportedVersions, version)
		})
	})
	if len(n.versions) == 0 {
		return n, invalidf(source, "no usable suite belongs to a protocol of ssl.enabled.protocols; add TLS_AES_256_GCM_SHA384 for TLSv1.3 "+
			"or TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 for TLSv1.2")
	}
	if first, last := n.versions[0], n.versions[len(n.versions)-1]; int(last-first)+1 != len(n.versions) {
		return n, invalidf("ssl.enabled.protocols", "skipping a version between %s and %s is not supported; list consecutive versions",
			versionNames[first-tls.VersionTLS10], versionNames[last-tls.VersionTLS10])
	}
	n.groups, err = r.groups(off)
	return n, err
}

// contextProtocols returns the TLS versions that Java's SSLContext enables by default for a value
// of ssl.protocol. nil means all versions.
func (r Runtime) contextProtocols(protocol string, side role) ([]string, error) {
	if containsFold([]string{"TLS", "SSL"}, protocol) {
		return r.list("jdk.tls." + string(side) + ".protocols"), nil
	}
	at := slices.IndexFunc(versionNames, func(name string) bool { return strings.EqualFold(name, protocol) })
	switch {
	case at < 0 && protocol != "" && !strings.EqualFold(protocol, "SSLv3"):
		return nil, invalidf("ssl.protocol", "%s is unknown; use TLSv1.3, TLSv1.2 or TLS", protocol)
	case side == asServer || at < 0:
		return nil, nil
	}
	return versionNames[:at+1], nil
}

// versions returns the TLS versions in ssl.enabled.protocols that the JDK would use.
func (r Runtime) versions(of Settings, side role, suitesListed bool, off disabledAlgorithmList) ([]uint16, error) {
	const config = "ssl.enabled.protocols"
	context, err := r.contextProtocols(of("ssl.protocol"), side)
	if err != nil {
		return nil, err
	}
	names := split(of(config))
	if len(names) == 0 {
		names = []string{"TLSv1.2", "TLSv1.3"}
	}
	var on []uint16
	var reasons []string
	for _, name := range names {
		at := slices.Index(versionNames, name)
		entry, isOff := off.findVersionOrGroup(0, name)
		switch {
		case name == "SSLv2Hello" || name == "SSLv3":
			reasons = append(reasons, name+" is not supported")
		case at < 0:
			return nil, invalidf(config, "%s is unknown; use TLSv1.2 and TLSv1.3", name)
		case isOff:
			reasons = append(reasons, fmt.Sprintf("%s is disabled by %s", name, entry))
		case !suitesListed && len(context) > 0 &&
			(name == "TLSv1.3" && !slices.Contains(context, name) ||
				name != "TLSv1.3" && slices.Equal(context, []string{"TLSv1.3"})):
			// Without ssl.cipher.suites, Java enables only the cipher suites of the versions that
			// ssl.protocol implies, so this version would have no suite.
			reasons = append(reasons, fmt.Sprintf("%s is not among the protocols of ssl.protocol=%s", name, of("ssl.protocol")))
		default:
			on = append(on, tls.VersionTLS10+uint16(at))
		}
	}
	if len(on) == 0 {
		return nil, invalidf(config, "no protocol is left (%s); list TLSv1.2 or TLSv1.3, or override %s in a file named by -Djava.security.properties",
			strings.Join(reasons, "; "), tlsDisabled)
	}
	for _, reason := range reasons {
		r.warnf("%s: %s and is left out", config, reason)
	}
	slices.Sort(on)
	return slices.Compact(on), nil
}

func knownSuites() []*tls.CipherSuite {
	return append(tls.CipherSuites(), tls.InsecureCipherSuites()...)
}

// standardSuiteName is IANA's name for a suite; Java begins the oldest with SSL_.
func standardSuiteName(name string) string {
	if rest, old := strings.CutPrefix(name, "SSL_"); old {
		return "TLS_" + rest
	}
	return name
}

// suites returns the ids of the named cipher suites that can be used. If names is empty, it returns
// the secure suites that are not disabled. A nil result means the defaults of crypto/tls.
func (r Runtime) suites(source string, names []string, off disabledAlgorithmList) ([]uint16, error) {
	listed := len(names) > 0
	if !listed {
		for _, s := range tls.CipherSuites() {
			names = append(names, s.Name)
		}
	}
	known := knownSuites()
	var ids []uint16
	var reasons []string
	for _, written := range names {
		name := standardSuiteName(written)
		at := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		entry, isOff := off.findSuite(name)
		switch {
		case name == "TLS_EMPTY_RENEGOTIATION_INFO_SCSV": // a signalling value, not a cipher
		case at < 0 && !otherSuite().MatchString(name):
			return nil, fmt.Errorf("%s is not a cipher suite; use names such as TLS_AES_256_GCM_SHA384", written)
		case at < 0:
			reasons = append(reasons, written+" is not supported")
		case isOff:
			reasons = append(reasons, fmt.Sprintf("%s is disabled by %s", written, entry))
		default:
			ids = append(ids, known[at].ID)
		}
	}
	switch {
	case len(ids) == 0:
		return nil, fmt.Errorf("no cipher suite is left (%.500s); add one such as TLS_AES_256_GCM_SHA384 or "+
			"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", strings.Join(reasons, "; "))
	case listed:
		for _, reason := range reasons {
			r.warnf("%s: %s and is left out", source, reason)
		}
	case len(reasons) == 0:
		return nil, nil
	}
	return ids, nil
}

// otherSuite matches the names of the cipher suites that Java implements and Go does not.
var otherSuite = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^TLS_(RSA|KRB5|ECDHE?_(RSA|ECDSA|anon)|DHE?_(RSA|DSS|anon))(_EXPORT)?_WITH_` +
		`(AES_(128|256)_(GCM|CBC)|CHACHA20_POLY1305|3DES_EDE_CBC|DES(40)?_CBC(_40)?|RC4_(40|128)|NULL)_(SHA(256|384)?|MD5)$`)
})

var namedGroups = []struct {
	name, algorithm string
	bits            int
	id              tls.CurveID
}{{"x25519", "XDH", 255, tls.X25519}, {"secp256r1", "EC", 256, tls.CurveP256}, {"secp384r1", "EC", 384, tls.CurveP384},
	{"secp521r1", "EC", 521, tls.CurveP521}}

// groups returns the allowed key exchange groups; nil means the defaults.
func (r Runtime) groups(off disabledAlgorithmList) ([]tls.CurveID, error) {
	listed := r.list("jdk.tls.namedGroups")
	var ids []tls.CurveID
	for _, g := range namedGroups {
		if _, isOff := off.findVersionOrGroup(g.bits, g.name, g.algorithm); !isOff && (len(listed) == 0 || containsFold(listed, g.name)) {
			ids = append(ids, g.id)
		}
	}
	switch {
	case len(ids) == 0:
		return nil, errors.New("-Djdk.tls.namedGroups and " + tlsDisabled + " leave no supported group; " +
			"allow x25519, secp256r1, secp384r1 or secp521r1")
	case len(listed) == 0 && len(ids) == len(namedGroups):
		return nil, nil
	}
	return ids, nil
}

// checkSuite refuses a connection whose suite is not allowed.
func (n negotiation) checkSuite(suite uint16) error {
	if n.allows(suite) {
		return nil
	}
	return fmt.Errorf("%w: the peer chose %s; add it to ssl.cipher.suites, or restrict the peer to the same suites",
		ErrCipherSuite, tls.CipherSuiteName(suite))
}

// forceAllowedTLS13Suite makes a server choose an allowed TLS 1.3 cipher suite, by overwriting the
// other suites in hello.CipherSuites. crypto/tls has no option for this. The method works because
// crypto/tls chooses from the same slice that it passes to GetConfigForClient, and hashes the
// hello's original bytes. If a later Go version changes that, checkSuite still rejects the other
// suites.
//
// After a HelloRetryRequest, crypto/tls compares the slice with the client's second hello. So if
// the connection has a BeforeNextWrite method, the slice is restored once the suite has been
// chosen.
func (n negotiation) forceAllowedTLS13Suite(hello *tls.ClientHelloInfo) {
	if n.suites == nil {
		return
	}
	offered := slices.Clone(hello.CipherSuites)
	for i, suite := range offered {
		if isTLS13(suite) && !n.allows(suite) {
			hello.CipherSuites[i] = 0 // TLS_NULL_WITH_NULL_NULL, which is never chosen
		}
	}
	if conn, ok := hello.Conn.(WriteNotifier); ok {
		conn.BeforeNextWrite(func() { copy(hello.CipherSuites, offered) })
	}
}

// WriteNotifier is a server's connection that calls a function once, before its next write. The
// cipher suites that a client has offered are restored then.
type WriteNotifier interface{ BeforeNextWrite(func()) }

var _ WriteNotifier = (*memoryConn)(nil)

// hasSuiteForKeys tells whether a server with these keys can use any of the suites.
func (n negotiation) hasSuiteForKeys(keys []Key) bool {
	if n.suites == nil || slices.Contains(n.versions, tls.VersionTLS13) {
		return true
	}
	for _, key := range keys {
		_, isRSA := key.Private.(*rsa.PrivateKey)
		if slices.ContainsFunc(n.suites, func(s uint16) bool { return !isTLS13(s) && strings.Contains(tls.CipherSuiteName(s), "_RSA_") == isRSA }) {
			return true
		}
	}
	return false
}
