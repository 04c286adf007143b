package ssl

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	tlsDisabled      = "jdk.tls.disabledAlgorithms"
	certPathDisabled = "jdk.certpath.disabledAlgorithms"
)

// defaultDisabled lists the algorithms that Java 17 disables by default, by security property.
// Algorithms that Go does not implement are left out.
var defaultDisabled = map[string]string{
	tlsDisabled:      "SSLv3, TLSv1, TLSv1.1, RC4, 3DES_EDE_CBC",
	certPathDisabled: "MD2, MD5, RSA keySize < 1024, EC keySize < 224",
}

// disabledAlgorithmList holds the entries of the JDK's security properties that disable algorithms,
// such as jdk.tls.disabledAlgorithms.
type disabledAlgorithmList []restriction

// restriction disables an algorithm, or only its keys of certain sizes.
type restriction struct {
	property, text string
	name           string         // the algorithm's name, as returned by normalized
	sizes          func(int) bool // reports whether a key size is disabled; nil means all sizes
}

func (r restriction) String() string { return fmt.Sprintf("%q in %s", r.text, r.property) }

// normalized returns one canonical spelling of an algorithm's name, of the several that Java
// accepts.
func normalized(name string) string {
	return strings.NewReplacer("-POLY", "_POLY", "SHA-", "SHA", "HMAC", "").Replace(strings.ToUpper(name))
}

// handshakeSignature matches the signature algorithms that crypto/tls uses in handshakes and cannot
// be told to leave out.
var handshakeSignature = regexp.MustCompile(`^(RSA_(PKCS1|PSS_RSAE)_SHA(256|384|512)|ECDSA_SECP\d+R1_SHA\d+|` +
	`ED25519|EDDSA|RSASSA-PSS|SHA512|SHA(256|384|512)WITH(RSA|ECDSA))$`)

func (r Runtime) readDisabledAlgorithms() (disabledAlgorithmList, error) {
	var all disabledAlgorithmList
	for _, property := range []string{tlsDisabled, certPathDisabled} {
		value, set := r.Security[property]
		if !set {
			value = defaultDisabled[property]
		}
		var entries []string
		for _, entry := range split(strings.Trim(value, `"`)) {
			if included, ok := strings.CutPrefix(entry, "include "); ok {
				entries = append(entries, split(r.Security[strings.TrimSpace(included)])...)
			} else {
				entries = append(entries, entry)
			}
		}
		for _, entry := range entries {
			parsed, applies, err := parseRestriction(property, entry)
			if err != nil {
				return nil, fmt.Errorf("the security property %s: %q %w", property, entry, err)
			}
			if applies {
				all = append(all, parsed)
			}
		}
	}
	return all, nil
}

// parseRestriction parses an entry of the form NAME [CONSTRAINT [& CONSTRAINT]...]. applies is
// false if the entry is only for signed code, or only for the JDK's public CAs, which no longer
// sign with weak algorithms. An entry that is limited to a date or to one side of TLS is applied
// without that limit.
func parseRestriction(property, entry string) (r restriction, applies bool, err error) {
	name, constraints, _ := strings.Cut(entry, " ")
	r = restriction{property: property, text: entry, name: normalized(name)}
	for constraint := range strings.SplitSeq(constraints, "&") {
		words := strings.Fields(constraint)
		switch {
		case len(words) == 0, words[0] == "denyAfter":
		case strings.EqualFold(words[0], "jdkCA"):
			return r, false, nil
		case words[0] == "usage":
			if !slices.ContainsFunc(words[1:], func(usage string) bool { return !strings.EqualFold(usage, "SignedJAR") }) {
				return r, false, nil
			}
			if containsFold(words[1:], "HandshakeSignature") && len(words) == 2 && !handshakeSignature.MatchString(r.name) {
				return r, false, nil
			}
		case words[0] == "keySize" && len(words) == 3:
			r.sizes = keySizePredicate(words[1], words[2])
			if r.sizes == nil {
				return r, false, errors.New("has an invalid keySize; write it as in RSA keySize < 2048")
			}
		default:
			return r, false, errors.New("has an unknown constraint; keySize, jdkCA, denyAfter and usage are supported")
		}
	}
	if property == tlsDisabled && r.sizes == nil && handshakeSignature.MatchString(r.name) {
		return r, false, errors.New("cannot be disabled in handshakes; remove it, or move it to " + certPathDisabled + " to refuse it in certificates")
	}
	return r, true, nil
}

func keySizePredicate(operator, number string) func(int) bool {
	limit, err := strconv.Atoi(number)
	if err != nil || !slices.Contains([]string{"<", "<=", "==", "!=", ">=", ">"}, operator) {
		return nil
	}
	return func(bits int) bool {
		if operator == "!=" {
			return bits != limit
		}
		return strings.Contains(operator, []string{"<", "=", ">"}[cmp.Compare(bits, limit)+1])
	}
}

// findVersionOrGroup finds the entry that disables a TLS version, or a key exchange group with the
// given key size.
func (d disabledAlgorithmList) findVersionOrGroup(bits int, names ...string) (restriction, bool) {
	for _, r := range d {
		if r.property == tlsDisabled && containsFold(names, r.name) && (r.sizes == nil || r.sizes(bits)) {
			return r, true
		}
	}
	return restriction{}, false
}

// findSuite finds the entry that disables a cipher suite: by its name, a pattern, or one of its
// parts.
func (d disabledAlgorithmList) findSuite(name string) (restriction, bool) {
	parts := "_" + name + "_"
	if strings.HasSuffix(name, "_SHA") {
		parts += "SHA1_"
	}
	for _, r := range d {
		if r.property != tlsDisabled {
			continue
		}
		if r.sizes != nil {
			if r.name == "AES" && (strings.Contains(name, "AES_128") && r.sizes(128) || strings.Contains(name, "AES_256") && r.sizes(256)) {
				return r, true
			}
			continue
		}
		entry := strings.ReplaceAll(standardSuiteName(r.name), "/NOPADDING", "")
		if mode, ok := strings.CutPrefix(entry, "AES/"); ok {
			entry = mode
		}
		if matches, _ := path.Match(entry, name); matches || strings.Contains(parts, "_"+entry+"_") {
			return r, true
		}
	}
	return restriction{}, false
}

// signatureNames are the names under which Java disables the algorithm of a certificate's
// signature.
func signatureNames(algorithm x509.SignatureAlgorithm) []string {
	first, second, _ := strings.Cut(algorithm.String(), "-") // as in SHA256-RSA and ECDSA-SHA256
	digest := strings.ToUpper(first)
	switch {
	case second == "RSA":
		return []string{digest, "RSA", digest + "withRSA", "rsa_pkcs1_" + digest}
	case second == "RSAPSS":
		return []string{digest, "RSA", "RSASSA-PSS"}
	case first == "ECDSA":
		return []string{second, "ECDSA", second + "withECDSA", "ecdsa_" + second}
	}
	return []string{first, "EdDSA"}
}

var curveNames = map[int]string{256: "secp256r1", 384: "secp384r1", 521: "secp521r1"}

// checkCertificate checks the key of a certificate and, unless it is a trust anchor, its signature.
func (d disabledAlgorithmList) checkCertificate(c *x509.Certificate, anchor bool) error {
	names, bits := []string{"Ed25519", "EdDSA"}, 255
	switch key := c.PublicKey.(type) {
	case *rsa.PublicKey:
		names, bits = []string{"RSA"}, key.N.BitLen()
	case *ecdsa.PublicKey:
		bits = key.Params().BitSize
		if curveNames[bits] == "" {
			return fmt.Errorf("certificate %q has a key on the unsupported curve %s", c.Subject, key.Params().Name)
		}
		names = []string{"EC", curveNames[bits]}
	}
	for _, r := range d {
		if containsFold(names, r.name) && (r.sizes == nil || r.sizes(bits)) {
			return fmt.Errorf("certificate %q has an %s key of %d bits, which is disabled by %s", c.Subject, names[0], bits, r)
		}
		if !anchor && r.sizes == nil && containsFold(signatureNames(c.SignatureAlgorithm), r.name) {
			return fmt.Errorf("certificate %q is signed with %s, which is disabled by %s", c.Subject, c.SignatureAlgorithm, r)
		}
	}
	return nil
}
