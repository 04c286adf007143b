package textfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestATextIsTheSameHoweverItWasSaved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "text")
	for saved, want := range map[string]string{
		"":                             "",
		"1":                            "1",
		"ü\n":                          "ü\n",
		"\xef\xbb\xbfü\r\n":            "ü\n",
		"\xff\xfe\xfc\x00\r\x00\n\x00": "ü\n",
		"\xfe\xff\x00\xfc\x00\n":       "ü\n",
		"a\rb\r\r\nc":                  "a\nb\n\nc",
		"\xfc\r\n":                     "\xfc\n",
	} {
		require.NoError(t, os.WriteFile(path, []byte(saved), 0o600))
		got, err := Read(path)
		require.NoError(t, err)
		assert.Equal(t, want, string(got), "%q", saved)
	}
}

func TestAFileWithANULIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "text")
	for how, saved := range map[string]string{
		"UTF-16LE without a byte order mark": "a\x00=\x001\x00",
		"UTF-16BE without a byte order mark": "\x00a\x00=\x001",
		"UTF-16 appended to UTF-8":           "a=1\nb\x00=\x002\x00",
		"UTF-32":                             "\xff\xfe\x00\x00a\x00\x00\x00",
	} {
		require.NoError(t, os.WriteFile(path, []byte(saved), 0o600))
		_, err := ReadProperties(path)
		assert.EqualError(t, err, path+": it has a NUL byte, so it is binary, or UTF-16 without a byte order mark; save it as UTF-8 text", how)
		data, err := Payloads.ReadBytes(path)
		require.NoError(t, err)
		assert.Equal(t, saved, string(data), how)
	}
}

func TestTruncatedUTF16IsRefused(t *testing.T) {
	_, err := decode([]byte("\xff\xfea\x00b"))
	assert.ErrorContains(t, err, "odd number of bytes (5)")
}

func TestStandardInputIsReadWithoutOpeningItsName(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	original := os.Stdin
	os.Stdin = r
	defer func() { os.Stdin = original }()
	_, err = w.WriteString("a plan\r\n")
	require.NoError(t, err)
	require.NoError(t, w.Close())
	text, err := Read("/dev/stdin")
	require.NoError(t, err)
	require.Equal(t, "a plan\n", string(text))
}
