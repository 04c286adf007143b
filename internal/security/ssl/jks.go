package ssl

// This file reads Java key stores (JKS). It reads only what is needed: private keys with their
// chains, and trusted certificates.
//
// A file is big endian, and begins with a magic number, a version and the number of entries. Each
// entry has a tag, an alias and a time, followed by either an encrypted PKCS#8 key and its chain,
// or a trusted certificate. The file ends with a SHA-1 hash over the password, a constant and all
// preceding bytes. Keys are encrypted with Sun's own cipher, a stream of SHA-1 hashes chained from
// a salt. That cipher is weak, but the format requires it.

import (
	"crypto/sha1"
	"crypto/subtle"
	"crypto/x509"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf16"
)

const (
	jksMagic      = 0xfeedfeed
	tagKey        = 1
	tagTrust      = 2
	jksDigestSalt = "Mighty Aphrodite"
)

// ErrMalformed means that a file is damaged or is not a key store of the expected type. ErrPassword
// means that the password is wrong or the file is damaged.
var (
	ErrMalformed = errors.New("not a key store, or a damaged one")
	ErrPassword  = errors.New("wrong password, or a damaged key store")
)

var sunKeyProtector = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 42, 2, 17, 1, 1}

// jksReader reads the fields of a JKS file. After the first read past the end, bad is set and all
// reads fail.
type jksReader struct {
	buf []byte
	bad bool
}

func (r *jksReader) take(n int) []byte {
	if r.bad || n < 0 || n > len(r.buf) {
		r.bad = true
		return nil
	}
	out := r.buf[:n]
	r.buf = r.buf[n:]
	return out
}

func (r *jksReader) uint32() uint32 {
	if b := r.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *jksReader) skipString() {
	if b := r.take(2); b != nil {
		r.take(int(binary.BigEndian.Uint16(b)))
	}
}

func (r *jksReader) blob() []byte { return r.take(int(int32(r.uint32()))) }

func (r *jksReader) certificate() (*x509.Certificate, error) {
	r.skipString() // skip the certificate's type, which is always X.509
	der := r.blob()
	if r.bad {
		return nil, ErrMalformed
	}
	return x509.ParseCertificate(der)
}

// parseJKS reads a key store. Without a password its integrity is not checked, as in Java.
// keyPassword decrypts the keys.
func parseJKS(file []byte, password, keyPassword string) (*Store, error) {
	if len(file) < 12+sha1.Size {
		return nil, ErrMalformed
	}
	body, sum := file[:len(file)-sha1.Size], file[len(file)-sha1.Size:]
	r := &jksReader{buf: body}
	if m, v := r.uint32(), r.uint32(); m != jksMagic || v != 1 && v != 2 {
		return nil, ErrMalformed
	}
	if password != "" {
		h := sha1.New()
		h.Write(utf16BE(password))
		h.Write([]byte(jksDigestSalt))
		h.Write(body)
		if subtle.ConstantTimeCompare(h.Sum(nil), sum) != 1 {
			return nil, ErrPassword
		}
	}
	s := &Store{}
	for n := r.uint32(); n > 0; n-- {
		if err := s.readJKSEntry(r, utf16BE(keyPassword)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// readJKSEntry reads one entry of a JKS file, a private key or a trusted certificate, into the
// store.
func (s *Store) readJKSEntry(r *jksReader, secret []byte) error {
	tag := r.uint32()
	r.skipString()
	r.take(8)
	switch tag {
	case tagTrust:
		cert, err := r.certificate()
		if err != nil {
			return err
		}
		s.Trusted = append(s.Trusted, cert)
	case tagKey:
		sealed := r.blob()
		if r.bad {
			return ErrMalformed
		}
		key := Key{}
		var err error
		if key.Private, err = decryptJKSKey(sealed, secret); err != nil {
			return err
		}
		for n := r.uint32(); n > 0; n-- {
			cert, err := r.certificate()
			if err != nil {
				return err
			}
			key.Chain = append(key.Chain, cert)
		}
		s.Keys = append(s.Keys, key)
	default:
		return fmt.Errorf("%w: unknown entry type %d", ErrMalformed, tag)
	}
	if r.bad {
		return ErrMalformed
	}
	return nil
}

// utf16BE is a password as Java hashes it: UTF-16, big endian.
func utf16BE(password string) []byte {
	var out []byte
	for _, u := range utf16.Encode([]rune(password)) {
		out = binary.BigEndian.AppendUint16(out, u)
	}
	return out
}

// decryptJKSKey decrypts a private key.
func decryptJKSKey(sealed, secret []byte) (any, error) {
	var info struct {
		Algorithm struct {
			ID         asn1.ObjectIdentifier
			Parameters asn1.RawValue `asn1:"optional"`
		}
		Data []byte
	}
	if rest, err := asn1.Unmarshal(sealed, &info); err != nil || len(rest) != 0 {
		return nil, fmt.Errorf("%w: private key", ErrMalformed)
	}
	if !info.Algorithm.ID.Equal(sunKeyProtector) || len(info.Data) < 2*sha1.Size {
		return nil, fmt.Errorf("%w: the private key is encrypted with an unknown cipher", ErrMalformed)
	}
	chain, plain := info.Data[:sha1.Size], append([]byte(nil), info.Data[sha1.Size:len(info.Data)-sha1.Size]...)
	for at := 0; at < len(plain); at += sha1.Size {
		sum := sha1.Sum(append(append([]byte(nil), secret...), chain...))
		chain = sum[:]
		n := min(sha1.Size, len(plain)-at)
		subtle.XORBytes(plain[at:at+n], plain[at:at+n], chain[:n])
	}
	check := sha1.Sum(append(append([]byte(nil), secret...), plain...))
	if subtle.ConstantTimeCompare(check[:], info.Data[len(info.Data)-sha1.Size:]) != 1 {
		return nil, ErrPassword
	}
	return x509.ParsePKCS8PrivateKey(plain)
}
