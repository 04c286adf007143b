package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPropertiesAreReadHoweverTheyWereSaved(t *testing.T) {
	for how, text := range map[string]string{
		"with a byte order mark":           "\ufefflog.dirs=/a,/ü\n",
		"continued over a line of Windows": "log.dirs=/a,\\\r\n  /ü\r\n",
		"in Latin-1, as Java reads them":   "log.dirs=/a,/\xfc\n",
		"continued at the very end":        "log.dirs=/a,/ü\\",
	} {
		v, err := Load(writeTempFile(t, "server.properties", text), nil)
		if assert.NoError(t, err, how) {
			assert.Equal(t, []string{"/a", "/ü"}, v.LogDirs(), how)
		}
	}
}

func TestAJAASFileMayBeginWithAByteOrderMark(t *testing.T) {
	f, err := Java{System: systemProperties(JavaOptions())}.readJAASFile(writeTempFile(t, "jaas.conf", "\ufeffClient {\r\n a.Module required;\r\n};\r\n"))
	require.NoError(t, err)
	assert.Contains(t, f, "Client")
}

func TestYAMLValuesAreTakenAsTheyAreWritten(t *testing.T) {
	set, err := readFile(writeTempFile(t, "server.yaml", "version: 3.0\nssl: &ssl\n  password: &word 012345\nother:\n  <<: *ssl\n  list: [1e3, *word]\nrack: 2024-01-02\nnone: ~\nzone:\n  1: a\n"))
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"version": "3.0", "ssl.password": "012345", "other.password": "012345", "other.list": "1e3,012345", "rack": "2024-01-02", "none": "", "zone.1": "a"}, set)
	for _, text := range []string{"a: [[1]]", "a: &a\n  b: *a", "words"} {
		_, err = readFile(writeTempFile(t, "server.yaml", text))
		assert.Error(t, err, text)
	}
}
