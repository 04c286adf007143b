package limits

import (
	"os"
	"os/exec"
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
func TestHugeRecordsTakeWhatTheSizingPageSays(t *testing.T) {
	const recordMiB, restMiB = 36e6 / (1 << 20), 52
	limited := func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(os.Environ(), "GOMEMLIMIT=64MiB")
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
	assert.Less(t, result.Peak, (2+6.0/8)*recordMiB+restMiB)
}
