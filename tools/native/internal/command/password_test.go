package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config/textfile"
)

func TestAPasswordIsNotTruncatedOrMisread(t *testing.T) {
	read := func(input string) (string, error) { return oneLine(textfile.Password.Lines(strings.NewReader(input))) }
	got, err := read("\ufeffsecret\r\n")
	require.NoError(t, err)
	assert.Equal(t, "secret", got)
	_, err = read(strings.Repeat("x", 1025))
	assert.ErrorContains(t, err, "larger than 1 KiB")
	_, err = read("\xff\xfes\x00\r\x00\n\x00")
	assert.ErrorContains(t, err, "not UTF-8")
}

func TestAPasswordIsOneLine(t *testing.T) {
	for input, want := range map[string]string{"secret\nrest\n": "secret", "with space \r\n": "with space ", "no end": "no end"} {
		got, err := oneLine(textfile.Password.Lines(strings.NewReader(input)))
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
	_, err := oneLine(textfile.Password.Lines(strings.NewReader("\n")))
	assert.EqualError(t, err, "there is no password on standard input")
}
