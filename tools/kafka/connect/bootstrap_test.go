package connect

import (
	"cmp"
	"encoding/json"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBootstrapServersMayBeWrittenAsListeners(t *testing.T) {
	for list, want := range map[string]string{
		"PLAINTEXT://a:1,SASL_SSL://[::1]:2,": "a:1 [::1]:2",
		"a:1 b:2;c:3":                         "a:1 b:2 c:3",
		"a,SSL://b,[::1],::1,:1":              "a:9092 b:9092 [::1]:9092 [::1]:9092 localhost:1",
	} {
		got, err := ParseBootstrap(list)
		require.NoError(t, err, list)
		assert.Equal(t, strings.Fields(want), got)
	}
	for list, want := range map[string]string{
		",": "no bootstrap servers", "a:70000": "Invalid port in bootstrap.servers: a:70000",
		"a:2181/kafka": "Invalid url in bootstrap.servers: a:2181/kafka", `"a:1"`: "Invalid url",
	} {
		_, err := ParseBootstrap(list)
		assert.ErrorContains(t, err, want, list)
	}
}

// integration/kafka/parsers makes the recording.
func TestBootstrapServersAreParsedAsRecordedOfKafka(t *testing.T) {
	recording, err := os.ReadFile("testdata/kafka-bootstrap.jsonl")
	require.NoError(t, err)
	compared := 0
	for line := range strings.Lines(string(recording)) {
		var c struct {
			Input string
			Java  []string
		}
		require.NoError(t, json.Unmarshal([]byte(line), &c))
		got, err := ParseBootstrap(c.Input)
		// Kafka drops whatever precedes a character that no host name has, and reads ::1 as the
		// host ":". Barnabas refuses the former or uses all addresses, and gives the latter port
		// 9092.
		several := slices.ContainsFunc(strings.Split(c.Input, ","), func(url string) bool { return strings.ContainsAny(strings.TrimSpace(url), " ;") })
		if c.Java == nil || slices.Contains(c.Java, ": 1") || err != nil && (several || strings.ContainsAny(c.Input, `@é"`)) {
			continue
		}
		require.NoError(t, err, "%q", c.Input)
		var want []string
		for _, address := range c.Java {
			host, port, _ := strings.Cut(address, " ")
			want = append(want, net.JoinHostPort(cmp.Or(host, "localhost"), port))
		}
		compared++
		if several {
			require.Subset(t, got, want, "%q", c.Input)
		} else {
			require.Equal(t, want, got, "%q", c.Input)
		}
	}
	assert.Greater(t, compared, 300)
}
