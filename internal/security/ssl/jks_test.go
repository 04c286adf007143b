package ssl

import (
	"crypto/ecdsa"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// read returns a file from testdata. The key stores there were written by keytool (JDK 17). They
// hold a key named "server" with its certificate, and that certificate as a trusted entry.
func read(t testing.TB, name string) []byte {
	file, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	return file
}

func TestWhatKeytoolWroteIsRead(t *testing.T) {
	keys, err := parseJKS(read(t, "key.jks"), "sesame", "sesame")
	require.NoError(t, err)
	require.Len(t, keys.Keys, 1)
	private, ok := keys.Keys[0].Private.(*ecdsa.PrivateKey)
	require.True(t, ok)
	require.Len(t, keys.Keys[0].Chain, 1)
	require.True(t, private.PublicKey.Equal(keys.Keys[0].Chain[0].PublicKey))
	trust, err := parseJKS(read(t, "trust.jks"), "sesame", "")
	require.NoError(t, err)
	require.True(t, trust.Trusted[0].Equal(keys.Keys[0].Chain[0]))
}

func TestAWrongPasswordAndDamageAreReported(t *testing.T) {
	file := read(t, "key.jks")
	_, err := parseJKS(file, "simsim", "sesame")
	require.ErrorIs(t, err, ErrPassword)
	file[40] ^= 1
	_, err = parseJKS(file, "sesame", "sesame")
	require.ErrorIs(t, err, ErrPassword)
	_, err = parseJKS([]byte("PK"), "sesame", "sesame")
	require.ErrorIs(t, err, ErrMalformed)
	_, err = parseJKS(make([]byte, 100), "sesame", "sesame")
	require.ErrorIs(t, err, ErrMalformed)
}

// FuzzJKS fuzzes the parser without the checksum check, which would reject nearly every input.
func FuzzJKS(f *testing.F) {
	for _, name := range []string{"key.jks", "trust.jks"} {
		f.Add(read(f, name)[12:])
	}
	f.Fuzz(func(t *testing.T, entries []byte) {
		r, s := &jksReader{buf: entries}, &Store{}
		for s.readJKSEntry(r, utf16BE("sesame")) == nil {
			require.Less(t, len(r.buf), len(entries))
			entries = r.buf
		}
	})
}
