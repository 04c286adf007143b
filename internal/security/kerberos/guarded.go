package kerberos

import (
	"fmt"
	"slices"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/types"
)

// withPanicAsError runs library code that parses untrusted bytes, and turns a panic into an error.
// The library lacks some bounds checks.
func withPanicAsError(read func() error) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("malformed: %v", fault)
		}
	}()
	return read()
}

// supportedTypes are the supported encryption types: AES of RFC 3962 and RFC 8009. DES and RC4 are
// deprecated (RFC 6649, RFC 8429).
var supportedTypes = []int32{etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96,
	etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128}

func isSupportedType(keyType int32) bool { return slices.Contains(supportedTypes, keyType) }

// checkKey tells whether a key from a message can be used.
func checkKey(key types.EncryptionKey) error {
	if !isSupportedType(key.KeyType) {
		return fmt.Errorf("encryption type %d is not supported; use AES", key.KeyType)
	}
	if size := keySize(key.KeyType); len(key.KeyValue) != size {
		return fmt.Errorf("a key of encryption type %d has %d bytes, not %d", key.KeyType, size, len(key.KeyValue))
	}
	return nil
}

// keySize is how many bytes a key has.
func keySize(keyType int32) int {
	switch keyType {
	case etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192:
		return 32
	}
	return 16
}

// decrypt decrypts untrusted data with a key that has passed checkKey.
func decrypt(sealed types.EncryptedData, key types.EncryptionKey, usage uint32) ([]byte, error) {
	cipher, err := crypto.GetEtype(key.KeyType)
	if err != nil {
		return nil, err
	}
	if len(sealed.Cipher) < cipher.GetConfounderByteSize()+cipher.GetHMACBitLength()/8 {
		return nil, fmt.Errorf("ciphertext of %d bytes is too short", len(sealed.Cipher))
	}
	return crypto.DecryptEncPart(sealed, key, usage)
}
