package textfile

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The tests in integration/kafka/parsers record Java's results in the file that this test reads.
func TestPropertiesAreReadAsRecordedOfJava(t *testing.T) {
	recording, err := os.ReadFile("testdata/java-properties.jsonl")
	require.NoError(t, err)
	require.NotEmpty(t, recording)
	for line := range strings.Lines(string(recording)) {
		var c struct {
			Input string
			Java  map[string]string
		}
		require.NoError(t, json.Unmarshal([]byte(line), &c))
		got, err := parseProperties(string(unixLineEnds([]byte(c.Input))))
		if strings.HasSuffix(strings.TrimRight(c.Input, "\r\n"), `\`) { // Java may make an empty key of it
			delete(got, "")
			delete(c.Java, "")
		}
		require.Equal(t, c.Java, got, "%q: %v", c.Input, err)
	}
}

func TestAMalformedEscapeIsNamedByItsLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "server.properties")
	require.NoError(t, os.WriteFile(path, []byte("a=\\\n 1\n\nlog.dirs=C:\\users\n"), 0o600))
	_, err := ReadProperties(path)
	assert.EqualError(t, err, path+`, line 4: Malformed \uxxxx encoding; write a backslash as \\`)
}
