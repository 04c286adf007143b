package damage

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// librdkafka checks no CRC by default, so it delivers whatever the broker sends.
func TestLibrdkafkaNeverGetsAFlippedValue(t *testing.T) {
	kcat := lane.Program(t, "kcat")
	t.Parallel()
	s := newTestCluster(t, []testCase{{running, leader, plain, "middle.log", flipValue, ""}}, false)
	s.writeInitialData(t)
	p := s.partitions[len(s.partitions)-1]
	logs := s.captureBrokerLogs()
	s.damagePartition(t, p)

	var want strings.Builder
	for offset := p.start; offset < p.end; offset++ {
		if e := p.records[offset]; !e.aborted && !e.marker {
			fmt.Fprintf(&want, "%d %s\n", offset, e.value)
		}
	}
	got, err := exec.CommandContext(lane.Patience(t), kcat, "-C", "-e", "-q", "-b", s.Bootstrap(), "-t", plain, "-p", fmt.Sprint(p.index), "-o", "beginning", "-f", `%o %s\n`).Output()
	require.NoError(t, err)
	assert.Equal(t, want.String(), string(got))
	require.Eventually(t, func() bool { return strings.Contains(logs()[0], "Repaired") }, *patience, pollInterval)
	assert.Contains(t, logs()[0], "Found damage")
}
