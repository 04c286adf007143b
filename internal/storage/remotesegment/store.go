package remotesegment

import (
	"crypto/cipher"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/host/objectstore"
)

// Store is an object store with its encryption keys, for objects that are not remote segments.
type Store struct {
	objectstore.Store
	Prefix string
	keys   *keyRing
}

// ParseStore is like ParseConfig for properties without a prefix. It accepts only key.prefix, storage.*
// and encryption.*.
func ParseStore(properties map[string]string) (*Store, error) {
	p := &parser{unread: map[string]string{}}
	for name, value := range properties {
		p.unread[name] = strings.TrimSpace(value)
	}
	c := &Config{prefix: p.text("key.prefix")}
	p.encryption(c)
	p.backEnd(c)
	for _, name := range slices.Sorted(maps.Keys(p.unread)) {
		p.refuse(name, "this key is unknown, or has no effect with the others (docs/backup.md#the-store)")
	}
	if p.err != nil {
		return nil, p.err
	}
	return &Store{c.store, c.prefix, c.keys}, nil
}

// Encrypts reports whether the store has keys.
func (s *Store) Encrypts() bool { return s.keys != nil }

// NewDataKey returns a cipher with a random key, and that key wrapped by the active key pair.
func (s *Store) NewDataKey() (_ cipher.AEAD, wrapped string, err error) {
	var c codec
	e, err := s.keys.newDataKey(&c)
	if err != nil {
		return nil, "", err
	}
	return c.aead, e.DataKey, nil
}

// OpenDataKey returns the cipher of a wrapped key.
func (s *Store) OpenDataKey(wrapped string) (cipher.AEAD, error) {
	var c codec
	err := s.keys.openDataKey(&encryptionJSON{DataKey: wrapped}, &c)
	return c.aead, err
}
