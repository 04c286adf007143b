package remotesegment

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha3"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"

	"barnabas/config/textfile"
)

// keyRing has the RSA keys that wrap the AES key of each segment. New segments use the active one.
type keyRing struct {
	active string
	keys   map[string]*rsa.PrivateKey
}

type encryptionJSON struct {
	DataKey string `json:"dataKey"` // It has the form "KEY-PAIR-ID:BASE64".
	AAD     []byte `json:"aad"`
}

// newDataKey gives the codec a random key, and returns the wrapped key for the manifest.
func (k *keyRing) newDataKey(c *codec) (*encryptionJSON, error) {
	key, aad := make([]byte, 32), make([]byte, 32)
	rand.Read(key)
	rand.Read(aad)
	wrapped, err := rsa.EncryptOAEP(sha3.New512(), rand.Reader, &k.keys[k.active].PublicKey, key, nil)
	if err != nil {
		return nil, err
	}
	return &encryptionJSON{k.active + ":" + base64.StdEncoding.EncodeToString(wrapped), aad}, c.useKey(key, aad)
}

// openDataKey gives the codec the key from a manifest. The key ring may be nil.
func (k *keyRing) openDataKey(e *encryptionJSON, c *codec) error {
	id, text, found := strings.Cut(e.DataKey, ":")
	wrapped, err := base64.StdEncoding.DecodeString(text)
	if !found || err != nil {
		return fmt.Errorf("%w: its data key is malformed", ErrCorrupt)
	}
	if k == nil || k.keys[id] == nil {
		return fmt.Errorf("the segment is encrypted with key pair %q, which needs encryption.enabled and encryption.key.pairs", id)
	}
	key, err := rsa.DecryptOAEP(sha3.New512(), nil, k.keys[id], wrapped, nil)
	if err != nil {
		return fmt.Errorf("key pair %q does not decrypt the segment's data key: %w", id, err)
	}
	return c.useKey(key, e.AAD)
}

func (c *codec) useKey(key, aad []byte) error {
	block, err := aes.NewCipher(key)
	if err == nil {
		c.aad = aad
		c.aead, err = cipher.NewGCMWithRandomNonce(block)
	}
	return err
}

// minKeyBits is the smallest RSA key in which OAEP with SHA3-512 can wrap 32 bytes.
const minKeyBits = 8 * (32 + 2*64 + 2)

// readKey reads a PEM file with an RSA key of type K.
func readKey[K any](path, format string, parse func([]byte) (any, error)) (key K, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return key, err
	}
	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := parse(block.Bytes)
		if key, ok := parsed.(K); ok {
			return key, nil
		}
	}
	return key, fmt.Errorf("%s does not have an RSA key in a PEM block of type %q", path, format)
}

func (p *parser) keyRing() *keyRing {
	ring := &keyRing{active: p.required("encryption.key.pair.id"), keys: map[string]*rsa.PrivateKey{}}
	ids := p.list("encryption.key.pairs")
	for _, id := range ids {
		publicName, privateName := "encryption.key.pairs."+id+".public.key.file", "encryption.key.pairs."+id+".private.key.file"
		public, err := readKey[*rsa.PublicKey](p.required(publicName), "PUBLIC KEY", x509.ParsePKIXPublicKey)
		p.check(publicName, err)
		private, err := readKey[*rsa.PrivateKey](p.required(privateName), "PRIVATE KEY", x509.ParsePKCS8PrivateKey)
		p.check(privateName, err)
		switch {
		case strings.Contains(id, ":"):
			p.refuse("encryption.key.pairs", "the id %q has a colon", id)
		case public == nil || private == nil:
		case !public.Equal(&private.PublicKey):
			p.refuse(publicName, "the key does not belong to the private key, so segments could not be decrypted")
		case public.N.BitLen() < minKeyBits:
			p.refuse(publicName, "a key of %d bits is too short; use 2048 or more", public.N.BitLen())
		}
		ring.keys[id] = private
	}
	if _, ok := ring.keys[ring.active]; !ok {
		p.refuse("encryption.key.pairs", "the list must include the active key pair %q", ring.active)
	}
	return ring
}
