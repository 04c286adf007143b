package ssl

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	pkcs12 "software.sslmate.com/src/go-pkcs12"
)

// parsePKCS12 reads a store of keys, of trusted certificates, or of both.
func parsePKCS12(file []byte, password, keyPassword string) (*Store, error) {
	if keyPassword != password {
		return nil, errors.New("a PKCS12 key store whose key password differs from the store password is not supported")
	}
	trusted, err := pkcs12.DecodeTrustStore(file, password)
	if err == nil {
		return &Store{Trusted: trusted}, nil
	}
	if errors.Is(err, pkcs12.ErrIncorrectPassword) || errors.Is(err, pkcs12.ErrDecryption) {
		return nil, ErrPassword
	}
	s := &Store{}
	for i, part := range splitByKey(file, password) {
		private, first, others, err := pkcs12.DecodeChain(part, password)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
		}
		all := append([]*x509.Certificate{first}, others...)
		if i == 0 {
			s.Trusted = slices.Clone(all)
		}
		// The pkcs12 library does not report which certificates are trusted. A trusted certificate
		// that is also in a key's chain appears in the file twice, so the certificates that remain
		// after removing the chain are the candidates.
		key := Key{private, chainOf(private, all)}
		for _, link := range key.Chain {
			if at := slices.IndexFunc(s.Trusted, link.Equal); at >= 0 {
				s.Trusted = slices.Delete(s.Trusted, at, at+1)
			}
		}
		s.Keys = append(s.Keys, key)
	}
	// Java trusts only certificates that carry Java's trust attribute, which openssl's -certfile
	// does not add. The pkcs12 library exposes attributes only through ToPEM, which fails on that
	// attribute. So if ToPEM succeeds, no certificate is trusted.
	//lint:ignore SA1019 the PEM blocks are not used
	if _, err := pkcs12.ToPEM(file, password); err == nil {
		s.Trusted = nil
	}
	return s, nil
}

// chainOf finds a key's certificate and its issuers, which keytool does not write in chain order.
// It modifies the certificates slice.
func chainOf(private any, certificates []*x509.Certificate) (chain []*x509.Certificate) {
	take := func(fits func(*x509.Certificate) bool) bool {
		i := slices.IndexFunc(certificates, fits)
		if i >= 0 {
			chain = append(chain, certificates[i])
			certificates = slices.Delete(certificates, i, i+1)
		}
		return i >= 0
	}
	for more := take(func(c *x509.Certificate) bool { return Key{private, []*x509.Certificate{c}}.matchesCertificate() }); more; {
		last := chain[len(chain)-1]
		more = !bytes.Equal(last.RawIssuer, last.RawSubject) && take(func(c *x509.Certificate) bool { return hasIssued(c, last) })
	}
	return chain
}

// The structures of RFC 7292, as far as splitByKey needs them.
type (
	pfx struct {
		Version  int
		AuthSafe typedValue
		MAC      macData `asn1:"optional"`
	}
	// typedValue is a ContentInfo or a SafeBag.
	typedValue struct {
		Type       asn1.ObjectIdentifier
		Value      asn1.RawValue `asn1:"tag:0,explicit"`
		Attributes asn1.RawValue `asn1:"optional"`
	}
	macData struct {
		Digest struct {
			Algorithm pkix.AlgorithmIdentifier
			Sum       []byte
		}
		Salt       []byte
		Iterations int `asn1:"optional,default:1"`
	}
)

var (
	oidData           = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidKeyBag         = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 1}
	oidShroudedKeyBag = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidSHA1           = asn1.ObjectIdentifier{1, 3, 14, 3, 2, 26}
)

func (v typedValue) isKey() bool { return v.Type.Equal(oidKeyBag) || v.Type.Equal(oidShroudedKeyBag) }

// list returns the elements of an unencrypted ContentInfo, and nil for any other value.
func (v typedValue) list() (elements []typedValue) {
	var der []byte
	if _, err := asn1.Unmarshal(v.Value.Bytes, &der); err != nil || !v.Type.Equal(oidData) {
		return nil
	}
	if _, err := asn1.Unmarshal(der, &elements); err != nil {
		return nil
	}
	return elements
}

// wrapInContentInfo wraps elements in an unencrypted ContentInfo, and so is the inverse of
// typedValue.list. It also returns the encoded elements, over which a MAC is computed.
func wrapInContentInfo(elements []typedValue) (typedValue, []byte) {
	der, _ := asn1.Marshal(elements) // cannot fail: the elements were parsed into the same types
	octets, _ := asn1.Marshal(der)
	return typedValue{Type: oidData, Value: asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: octets}}, der
}

// splitByKey splits a PKCS#12 file into one file for each private key, each with all the
// certificates, because the pkcs12 library reads only files with one key. A file that needs no
// splitting, or cannot be split, is returned unchanged.
func splitByKey(file []byte, password string) (parts [][]byte) {
	// The new files get new MACs, so the original file's MAC must be verified first. DecodeChain
	// has verified it by the time it complains about a second key.
	if _, _, _, err := pkcs12.DecodeChain(file, password); err == nil || !strings.Contains(err.Error(), "exactly one key bag") {
		return [][]byte{file}
	}
	var store pfx
	if _, err := asn1.Unmarshal(file, &store); err != nil {
		return [][]byte{file}
	}
	contents := store.AuthSafe.list()
	at := slices.IndexFunc(contents, func(c typedValue) bool { return slices.ContainsFunc(c.list(), typedValue.isKey) })
	if at < 0 {
		return [][]byte{file}
	}
	bags := contents[at].list()
	others := slices.DeleteFunc(slices.Clone(bags), typedValue.isKey)
	for _, bag := range bags {
		if !bag.isKey() {
			continue
		}
		contents[at], _ = wrapInContentInfo(append(slices.Clone(others), bag))
		part, covered := pfx{Version: store.Version, MAC: macData{Salt: []byte{0}, Iterations: 1}}, []byte(nil)
		part.AuthSafe, covered = wrapInContentInfo(contents)
		mac := hmac.New(sha1.New, derivePKCS12Key(3, password, part.MAC.Salt, 1, sha1.Size))
		mac.Write(covered)
		part.MAC.Digest.Algorithm.Algorithm, part.MAC.Digest.Sum = oidSHA1, mac.Sum(nil)
		der, _ := asn1.Marshal(part)
		parts = append(parts, der)
	}
	return parts
}
