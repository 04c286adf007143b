package limits

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/internal/heavyclients"
	"barnabas/zkstate/zktest"
)

// Half the clients of the benchmark memory-limit, with half its soft limit. What a container of 512 MiB
// has above that limit is for the binary's pages, which are no fewer here.
func TestHeavyClientsTogetherStayWithinTheMemoryLimit(t *testing.T) {
	const containerMiB = 230 + 52
	limited := func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(os.Environ(), "GOMEMLIMIT=230MiB", "GOMAXPROCS=64")
		return cmd
	}
	configs := map[string]string{"num.replica.fetchers": "15"}
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{limited, cluster.Barnabas}, configs)
	b := c.Brokers[0]
	result, err := heavyclients.Run(heavyclients.Config{
		Addr: b.Addr, ID: int32(b.ID), OtherID: int32(c.Brokers[1].ID), PID: b.PID(),
		Scale: 0.5, Duration: 5 * time.Second, Patience: waitTimeout,
	}, heavyclients.Together...)
	require.NoError(t, err)
	t.Logf("%+v", result)
	assert.Zero(t, result.Disconnects+result.Failures, result.FirstProblem)
	assert.Less(t, result.Peak, float64(containerMiB))
}

// The broker holds the record twice while it converts it, and an eighth for each of six old consumers.
// The soft limit is below that, so Go collects all the time, and its trace shows the live heap. But
// Go then stops returning freed pages at once, so the RSS can also have two buffers that were freed.
func TestHugeRecordsTakeWhatTheSizingPageSays(t *testing.T) {
	const recordMiB = 36e6 / (1 << 20)
	const heldMiB = (2 + 6.0/8) * recordMiB
	const otherHeapMiB, otherResidentMiB = 40, 52 // the heap's part is mostly the rounding of buffer sizes
	limited := func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(os.Environ(), "GOMEMLIMIT=64MiB", "GODEBUG=gctrace=1")
		return cmd
	}
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{limited, cluster.Barnabas}, nil)
	b := c.Brokers[0]
	result, err := heavyclients.Run(heavyclients.Config{
		Addr: b.Addr, ID: int32(b.ID), OtherID: int32(c.Brokers[1].ID), PID: b.PID(), Scale: 0.4, Patience: waitTimeout,
	}, "huge-records")
	require.NoError(t, err)
	t.Logf("%+v", result)
	assert.Zero(t, result.Disconnects+result.Failures, result.FirstProblem)
	live := peakLiveHeapMiB(t, b.LogTail(wholeLogBytes))
	t.Logf("the live heap peaked at %.0f MiB", live)
	assert.Greater(t, live, 2*recordMiB, "no collection ran during a conversion")
	assert.Less(t, live, heldMiB+otherHeapMiB)
	assert.Less(t, result.Peak, heldMiB+2*recordMiB+otherResidentMiB)
}

// A line of Go's gctrace has the heap at the start and the end of a collection, and the live heap.
var collection = regexp.MustCompile(`\d+->\d+->(\d+) MB`)

func peakLiveHeapMiB(t *testing.T, trace string) float64 {
	t.Helper()
	peak := 0.0
	for _, match := range collection.FindAllStringSubmatch(trace, -1) {
		live, err := strconv.ParseFloat(match[1], 64)
		require.NoError(t, err)
		peak = max(peak, live)
	}
	return peak
}
