package ssl

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"barnabas/config/textfile"
)

// Key is a private key and its certificate chain. The chain begins with the key's own certificate.
type Key struct {
	Private any
	Chain   []*x509.Certificate
}

// Certificate converts the key and its chain to a tls.Certificate.
func (k Key) Certificate() tls.Certificate {
	cert := tls.Certificate{PrivateKey: k.Private}
	for _, link := range k.Chain {
		cert.Certificate = append(cert.Certificate, link.Raw)
	}
	return cert
}

// Store holds the private keys and trusted certificates of a key store or trust store.
type Store struct {
	Keys    []Key
	Trusted []*x509.Certificate
}

// Trust returns the store's trust anchors: its trusted certificates and, as in Java, the
// certificates of its own keys.
func (s *Store) Trust() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range s.anchors() {
		pool.AddCert(cert)
	}
	return pool
}

func (s *Store) anchors() []*x509.Certificate {
	anchors := slices.Clone(s.Trusted)
	for _, key := range s.Keys {
		if len(key.Chain) > 0 {
			anchors = append(anchors, key.Chain[0])
		}
	}
	return anchors
}

// Load reads a key store. kind is JKS, PKCS12 or PEM, case-insensitive; as in Java, JKS and PKCS12
// each accept both formats. keyPassword decrypts the keys. If it is empty, the store's password is
// used, or for PEM the keys are not encrypted.
func Load(kind, file, password, keyPassword string) (*Store, error) {
	read := textfile.KeyStore.ReadBytes
	if strings.EqualFold(kind, "PEM") { // PEM is text, which Windows may have saved as UTF-16
		read = textfile.KeyStore.Read
	}
	text, err := read(file)
	if err != nil {
		return nil, err
	}
	var s *Store
	switch strings.ToUpper(kind) {
	case "PEM":
		s, err = parsePEM(text, text, keyPassword)
	case "JKS", "PKCS12":
		if keyPassword == "" {
			keyPassword = password
		}
		if len(text) >= 4 && binary.BigEndian.Uint32(text) == jksMagic {
			s, err = parseJKS(text, password, keyPassword)
		} else {
			s, err = parsePKCS12(text, password, keyPassword)
		}
		if err != nil && pemBoundary.Match(text) {
			err = fmt.Errorf("the file is in PEM format, but the store's type is %s; set ssl.truststore.type or ssl.keystore.type to PEM", kind)
		}
	default:
		return nil, fmt.Errorf("key store type %s is not supported; use JKS, PKCS12 or PEM", kind)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return s, nil
}

// parsePEM reads PEM certificates and at most one private key. The certificates serve both as the
// key's chain and as trusted certificates.
func parsePEM(certificates, keys []byte, keyPassword string) (*Store, error) {
	certificates, keys = pemLines(certificates), pemLines(keys)
	s := &Store{}
	for block, rest := pem.Decode(certificates); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		s.Trusted = append(s.Trusted, cert)
	}
	if len(s.Trusted) == 0 {
		return nil, errors.New("no certificate in PEM")
	}
	for block, rest := pem.Decode(keys); block != nil; block, rest = pem.Decode(rest) {
		if !strings.HasSuffix(block.Type, "PRIVATE KEY") {
			continue
		}
		if len(s.Keys) > 0 {
			return nil, errors.New("more than one private key in PEM")
		}
		private, err := privateKey(block, keyPassword)
		if err != nil {
			return nil, err
		}
		s.Keys = []Key{{Private: private, Chain: s.Trusted}}
	}
	return s, nil
}

var pemBoundary = regexp.MustCompile(`\s*(-----(?:BEGIN|END) [A-Z0-9 ]+-----)\s*`)

// pemLines puts the BEGIN and END markers on lines of their own, as encoding/pem requires. Kafka
// accepts PEM without line breaks, and a properties value that is continued with backslashes has
// none.
func pemLines(text []byte) []byte { return pemBoundary.ReplaceAll(text, []byte("\n$1\n")) }

// CheckWhole returns an error if a PEM store has a block that is cut off or malformed. Loading skips such
// a block, as Kafka does. A reload that nobody has requested must not, since the file may be half written.
func (of Settings) CheckWhole() error {
	for _, store := range []struct{ prefix, inline string }{{"ssl.keystore.", "certificate.chain"}, {"ssl.truststore.", "certificates"}} {
		if !strings.EqualFold(of(store.prefix+"type"), "PEM") {
			continue
		}
		name := store.prefix + store.inline
		text := []byte(of(name))
		if len(text) == 0 {
			name = store.prefix + "location"
			text = regularFile(of(name), textfile.KeyStore.Read)
		}
		if !isWholePEM(text) {
			return invalid(name, errors.New("a PEM block is cut off or malformed"))
		}
	}
	return nil
}

func isWholePEM(text []byte) bool {
	const begin = "-----BEGIN "
	rest, blocks := pemLines(text), 0
	for block, after := pem.Decode(rest); block != nil; block, after = pem.Decode(rest) {
		rest = after
		blocks++
	}
	last := string(bytes.TrimSpace(rest[bytes.LastIndexByte(bytes.TrimRight(rest, " \r\n"), '\n')+1:]))
	endsInMarker := last != "" && strings.HasPrefix(begin, last)
	return blocks == bytes.Count(text, []byte(begin)) && !endsInMarker
}

func privateKey(block *pem.Block, password string) (any, error) {
	switch block.Type {
	case "ENCRYPTED PRIVATE KEY":
		return decryptKey(block.Bytes, password)
	case "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(block.Bytes)
	case "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(block.Bytes)
	}
	return x509.ParsePKCS8PrivateKey(block.Bytes)
}

// matchesCertificate tells whether the first certificate of a key is the key's own.
func (k Key) matchesCertificate() bool {
	private, ok := k.Private.(crypto.Signer)
	if !ok || len(k.Chain) == 0 {
		return false
	}
	public, ok := private.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(k.Chain[0].PublicKey)
}
