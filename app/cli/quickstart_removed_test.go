package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyADrainedBrokerLeavesTheQuickstartWithItsDirectory(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	f := startFixture(t, dir, "--data data --port 0 --zookeeper-port 0 --console-port 0 --brokers 5")
	// Broker 2 has no replicas and is not drained. Broker 3 gets a replica after its drain.
	for _, id := range []string{"3", "4", "5"} {
		tool(t, "", "broker", "drain", id, "--wait", "--yes")
	}
	tool(t, "", "kafka-topics", "--bootstrap-server", f.Bootstrap, "--create", "--topic", "late", "--replica-assignment", "1:3")
	require.NoError(t, f.stdin.Close())
	require.NoError(t, f.cmd.Wait())
	for _, id := range []int{2, 3, 5} { // broker 4 keeps its directory
		require.NoError(t, os.RemoveAll(brokerDir(data, id)))
	}

	f = startFixture(t, dir, "--data data")
	assert.Len(t, f.Brokers, 4)
	stored, err := readLayout(data)
	require.NoError(t, err)
	assert.Equal(t, []int{1, 2, 3, 4}, stored.ids())
	assert.NotRegexp(t, `(?m)^5\s`, tool(t, "", "broker", "list"), "the drained mark would apply to the next new broker")
}

func TestTheReplicationFactorFallsWithTheLastBrokers(t *testing.T) {
	four := newLayout(100, 50, 60).resize(4, nil)
	assert.Equal(t, 3, four.without(4).ReplicationFactor)
	assert.Equal(t, 2, four.without(4).without(3).ReplicationFactor)
}
