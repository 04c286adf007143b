package ssl

// Certificates are verified by crypto/x509, and then by the rules in which Java's PKIX validator is
// stricter. Java is more lenient in two ways that private CAs rely on: it ignores the validity of a
// trust anchor, and it accepts SHA-1 signatures.

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/loginfailure"
)

const (
	oidKeyUsage          = "2.5.29.15"
	oidSubjectAltName    = "2.5.29.17"
	oidBasicConstraints  = "2.5.29.19"
	oidNameConstraints   = "2.5.29.30"
	oidPolicies          = "2.5.29.32"
	oidPolicyMappings    = "2.5.29.33"
	oidPolicyConstraints = "2.5.29.36"
	oidExtendedKeyUsage  = "2.5.29.37"
	oidInhibitAnyPolicy  = "2.5.29.54"
	oidNetscapeCertType  = "2.16.840.1.113730.1.1"
	oidEmailAddress      = "1.2.840.113549.1.9.1"
)

// mayBeCritical lists the certificate extensions that may be marked critical, because both Java and
// Go process them.
var mayBeCritical = []string{
	oidKeyUsage, oidSubjectAltName, oidBasicConstraints, oidNameConstraints, oidPolicies, oidPolicyMappings, oidPolicyConstraints,
	oidExtendedKeyUsage, oidInhibitAnyPolicy,
}

// verifier decides whether the certificates of a peer are trusted.
type verifier struct {
	anchors  []*x509.Certificate
	roots    *x509.CertPool // the anchors as a pool; nil means the system's CAs
	disabled disabledAlgorithmList
	maxChain int
}

// setTrustAnchors makes the certificates of a store the trust anchors.
func (v *verifier) setTrustAnchors(s *Store) {
	v.anchors, v.roots = s.anchors(), x509.NewCertPool()
	for _, c := range v.anchors {
		timeless := *c
		timeless.NotBefore, timeless.NotAfter = time.Time{}, time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)
		timeless.UnhandledCriticalExtensions = nil
		v.roots.AddCert(&timeless)
	}
}

// verify checks the certificates of a peer, whose key is used for keyUsage in this handshake.
func (v *verifier) verify(sent []*x509.Certificate, peer role, keyUsage x509.KeyUsage) error {
	if len(sent) == 0 {
		return fmt.Errorf("the %s sent no certificate", peer)
	}
	if len(sent) > v.maxChain {
		return fmt.Errorf("the %s sent %d certificates, more than the %d of -Djdk.tls.maxCertificateChainLength", peer, len(sent), v.maxChain)
	}
	leaf := sent[0]
	if slices.ContainsFunc(v.anchors, leaf.Equal) {
		return v.disabled.checkCertificate(leaf, true)
	}
	intermediates := x509.NewCertPool()
	for _, c := range sent[1:] {
		intermediates.AddCert(c)
	}
	chains, err := leaf.Verify(x509.VerifyOptions{Roots: v.roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	if chain := v.chainWithSHA1(sent, err); chain != nil {
		chains, err = [][]*x509.Certificate{chain}, checkChainWithSHA1(chain, time.Now())
	}
	if err != nil {
		return fmt.Errorf("certificate %q, issued by %q: %w", leaf.Subject, leaf.Issuer, err)
	}
	for _, chain := range chains {
		if err = v.checkChain(chain); err == nil {
			return checkUsage(leaf, peer, keyUsage)
		}
	}
	return err
}

func signedWithSHA1(c *x509.Certificate) bool {
	return c.SignatureAlgorithm == x509.SHA1WithRSA || c.SignatureAlgorithm == x509.ECDSAWithSHA1
}

// hasIssued reports whether issuer's key signed the certificate c. It accepts SHA-1 signatures.
func hasIssued(issuer, c *x509.Certificate) bool {
	return bytes.Equal(issuer.RawSubject, c.RawIssuer) && issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

// chainWithSHA1 follows the signatures from the leaf to an anchor, after crypto/x509 found no
// issuer. It returns nil unless there is such a chain and it contains a SHA-1 signature.
func (v *verifier) chainWithSHA1(sent []*x509.Certificate, failure error) []*x509.Certificate {
	if !errors.As(failure, &x509.UnknownAuthorityError{}) || !slices.ContainsFunc(sent, signedWithSHA1) {
		return nil
	}
	chain, rest := []*x509.Certificate{sent[0]}, slices.Clone(sent[1:])
	for {
		last := chain[len(chain)-1]
		isIssuer := func(c *x509.Certificate) bool { return hasIssued(c, last) }
		if at := slices.IndexFunc(v.anchors, isIssuer); at >= 0 {
			if !slices.ContainsFunc(chain, signedWithSHA1) {
				return nil
			}
			return append(chain, v.anchors[at])
		}
		at := slices.IndexFunc(rest, isIssuer)
		if at < 0 {
			return nil
		}
		chain = append(chain, rest[at])
		rest = slices.Delete(rest, at, at+1)
	}
}

// checkChainWithSHA1 does the checks that crypto/x509 does for other chains. It evaluates no name
// or policy constraints, and so refuses a chain that has any.
func checkChainWithSHA1(chain []*x509.Certificate, now time.Time) error {
	for i, c := range chain {
		anchor := i == len(chain)-1
		problem := ""
		switch {
		case !anchor && (now.Before(c.NotBefore) || now.After(c.NotAfter)):
			problem = "has " + loginfailure.Expired + " or is not yet valid"
		case !anchor && len(c.UnhandledCriticalExtensions) > 0:
			problem = "has an unsupported critical extension"
		case extension(c, oidNameConstraints) != nil || extension(c, oidPolicyConstraints) != nil:
			problem = "has name or policy constraints, which are not supported together with SHA-1; reissue the certificates with SHA-256"
		case i == 0 || anchor && c.Version < 3:
		case !c.BasicConstraintsValid || !c.IsCA:
			problem = "is not a CA"
		case !anchor && c.MaxPathLen >= 0 && i-1 > c.MaxPathLen:
			problem = "has a path length constraint that the chain exceeds"
		}
		if problem != "" {
			return fmt.Errorf("%q %s", c.Subject, problem)
		}
	}
	return nil
}

// checkChain checks the rules that Java enforces and crypto/x509 does not. The chain ends with its
// trust anchor.
func (v *verifier) checkChain(chain []*x509.Certificate) error {
	for i, c := range chain {
		anchor := i == len(chain)-1
		if err := v.disabled.checkCertificate(c, anchor); err != nil {
			return err
		}
		if i > 0 && !allowsUsage(c, x509.KeyUsageCertSign) {
			return fmt.Errorf("the keyUsage of CA certificate %q lacks keyCertSign", c.Subject)
		}
		if anchor {
			break
		}
		if err := cmp.Or(checkExtensions(c), checkSubjectConstraints(c, chain[0])); err != nil {
			return fmt.Errorf("certificate %q %w", c.Subject, err)
		}
	}
	return nil
}

func extension(c *x509.Certificate, oid string) *pkix.Extension {
	at := slices.IndexFunc(c.Extensions, func(e pkix.Extension) bool { return e.Id.String() == oid })
	if at < 0 {
		return nil
	}
	return &c.Extensions[at]
}

func checkExtensions(c *x509.Certificate) error {
	for _, e := range c.Extensions {
		if e.Critical && !slices.Contains(mayBeCritical, e.Id.String()) {
			return fmt.Errorf("has the unsupported critical extension %s", e.Id)
		}
	}
	if names := extension(c, oidSubjectAltName); len(c.Subject.Names) == 0 && (names == nil || !names.Critical) {
		return errors.New("has neither a subject nor a critical subjectAltName")
	}
	if e := extension(c, oidPolicies); e != nil && e.Critical {
		var policies []struct {
			ID         asn1.RawValue
			Qualifiers []asn1.RawValue `asn1:"optional"`
		}
		_, err := asn1.Unmarshal(e.Value, &policies)
		for _, p := range policies {
			if len(p.Qualifiers) > 0 {
				return errors.New("has qualifiers in a critical certificatePolicies extension")
			}
		}
		return err
	}
	return nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*$`)

// checkSubjectConstraints applies the name constraints of a CA to the leaf's subject, which becomes
// the principal. crypto/x509 applies them to alternative names only.
func checkSubjectConstraints(ca, leaf *x509.Certificate) error {
	e := extension(ca, oidNameConstraints)
	if e == nil || ca == leaf {
		return nil
	}
	type subtree struct{ Base asn1.RawValue }
	var constraints struct {
		Permitted []subtree `asn1:"optional,tag:0"`
		Excluded  []subtree `asn1:"optional,tag:1"`
	}
	if _, err := asn1.Unmarshal(e.Value, &constraints); err != nil {
		return fmt.Errorf("has invalid name constraints: %w", err)
	}
	const email, dns, uri, ip = 1, 2, 6, 7 // tags of GeneralName
	name := strings.ToLower(leaf.Subject.CommonName)
	emailInSubject := len(leaf.EmailAddresses) == 0 &&
		slices.ContainsFunc(leaf.Subject.Names, func(a pkix.AttributeTypeAndValue) bool { return a.Type.String() == oidEmailAddress })
	for _, s := range slices.Concat(constraints.Permitted, constraints.Excluded) {
		switch tag := s.Base.Tag; {
		case tag == email && emailInSubject,
			tag == ip && len(leaf.IPAddresses) == 0 && net.ParseIP(name) != nil,
			!slices.Contains([]int{email, dns, uri, ip}, tag):
			return errors.New("has name constraints on the subject, which are not supported; put that CA itself into the trust store")
		}
	}
	if len(leaf.DNSNames) > 0 || !hostName.MatchString(name) || net.ParseIP(name) != nil {
		return nil
	}
	within := func(domain string) bool {
		domain = strings.ToLower(domain)
		return domain == "" || name == domain || strings.HasSuffix(name, "."+strings.TrimPrefix(domain, "."))
	}
	if slices.ContainsFunc(ca.ExcludedDNSDomains, within) || len(ca.PermittedDNSDomains) > 0 && !slices.ContainsFunc(ca.PermittedDNSDomains, within) {
		return fmt.Errorf("has name constraints that exclude the common name %q", name)
	}
	return nil
}

func allowsUsage(c *x509.Certificate, usage x509.KeyUsage) bool {
	return c.KeyUsage&usage != 0 || extension(c, oidKeyUsage) == nil
}

// checkUsage checks that a peer's own certificate is meant for its side of TLS.
func checkUsage(c *x509.Certificate, peer role, keyUsage x509.KeyUsage) error {
	if !allowsUsage(c, keyUsage) {
		name := "digitalSignature"
		if keyUsage == x509.KeyUsageKeyEncipherment {
			name = "keyEncipherment"
		}
		return fmt.Errorf("the keyUsage of certificate %q lacks %s", c.Subject, name)
	}
	purpose, netscapeBit := x509.ExtKeyUsageClientAuth, 0
	if peer == asServer {
		purpose, netscapeBit = x509.ExtKeyUsageServerAuth, 1
	}
	if extension(c, oidExtendedKeyUsage) != nil && !slices.Contains(c.ExtKeyUsage, purpose) && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny) {
		return fmt.Errorf("the extendedKeyUsage of certificate %q lacks %sAuth", c.Subject, peer)
	}
	if e := extension(c, oidNetscapeCertType); e != nil {
		var types asn1.BitString
		if _, err := asn1.Unmarshal(e.Value, &types); err != nil || types.At(netscapeBit) == 0 {
			return fmt.Errorf("the nsCertType of certificate %q lacks %s", c.Subject, peer)
		}
	}
	return nil
}

// verifyHost checks that a server's certificate is for a host. Like Java, it uses the common name
// if the certificate has no alternative DNS names, which is keytool's default.
func verifyHost(leaf *x509.Certificate, host string) error {
	if len(leaf.DNSNames) == 0 && net.ParseIP(host) == nil && leaf.Subject.CommonName != "" {
		leaf = &x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}}
	}
	return leaf.VerifyHostname(host)
}
