package acl

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The file has the results of CidrUtils.validate and isInRange in kafka-clients 4.4.0: for each
// range, whether it is valid, and a 1 for each of the hosts in the first line that it contains.
func TestRangesAreReadAsKafkaReadsThem(t *testing.T) {
	text, err := os.ReadFile("testdata/kafka-4.4.0.tsv")
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	hosts := strings.Fields(lines[0])[1:]
	onlyInKafka := []string{"2001:00db8::/32", "::010.0.0.0/104"} // not IPv6 addresses by RFC 4291
	for _, line := range lines[1:] {
		f := strings.Split(line, "\t")
		r, err := ParseRange(f[0])
		if slices.Contains(onlyInKafka, f[0]) {
			assert.Error(t, err, line)
			continue
		}
		assert.Equal(t, f[1] == "valid", err == nil, "%s: %v", line, err)
		for i, host := range hosts {
			if host != "0.0.0.0" { // no client has it, and Kafka leaves it out of 0.0.0.0/0
				assert.Equal(t, f[2][i] == '1', RangeContains(r, host), "%s in %s", host, f[0])
			}
		}
	}
}
