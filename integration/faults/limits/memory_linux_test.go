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

// Half the clients of the benchmark memory-limit, in half its container: 256 MiB, of which Go gets 90 %.
func TestHeavyClientsTogetherStayWithinTheMemoryLimit(t *testing.T) {
	const containerMiB = 256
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
