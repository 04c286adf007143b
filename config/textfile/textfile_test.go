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
		"a\x00b\x00":                   "ab",
		"\x00a\x00b":                   "ab",
		"\xfc\r\n":                     "\xfc\n",
	} {
		require.NoError(t, os.WriteFile(path, []byte(saved), 0o600))
		got, err := Read(path)
		require.NoError(t, err)
		assert.Equal(t, want, string(got), "%q", saved)
	}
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
