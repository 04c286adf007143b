package native

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

// startThrottled runs a command until it has started its reassignments, and interrupts it.
func (m *reassigner) startThrottled(call string) {
	cmd := exec.CommandContext(m.t.Context(), cluster.Binary(m.t), append(strings.Fields(call), "--bootstrap-server", m.server)...)
	require.NoError(m.t, cmd.Start())
	require.Eventually(m.t, func() bool { return strings.Contains(m.run("reassign list").stdout, "PARTITION") }, settle, pace)
	require.NoError(m.t, cmd.Process.Signal(os.Interrupt))
	require.Error(m.t, cmd.Wait())
}

func TestARepeatedDrainEndsOnlyWhenTheBrokerIsEmpty(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	m := newReassigner(t, cluster.Barnabas, 2)
	rollback := " --rollback " + filepath.Join(m.dir, "back.json")
	m.startThrottled("broker drain 2 --throttle 1kB/s" + rollback)
	assert.Contains(t, m.mustRun("broker drain 2").stderr, "do not stop it yet")
	timedOut := m.run("broker drain 2 --wait --timeout 2s")
	assert.Equal(t, 1, timedOut.code)
	assert.Contains(t, timedOut.stderr, "Still marked as drained: broker 2.")

	// A topic that is created after the command has made its plan is drained too.
	waiting := exec.CommandContext(t.Context(), cluster.Binary(t), "broker", "drain", "2", "--wait", "--bootstrap-server", m.server)
	pipe, err := waiting.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, waiting.Start())
	stderr := bufio.NewReader(pipe)
	first, err := stderr.ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, first, "Already being reassigned")
	m.mustRun("kafka-topics --create --topic late --replica-assignment 2 --bootstrap-server " + m.server)
	m.c.WaitWhole(t, "late", 1, 1)
	m.mustRun("reassign throttle 100MB/s")
	rest, err := io.ReadAll(stderr)
	require.NoError(t, err)
	require.NoError(t, waiting.Wait(), "%s", rest)
	assert.Regexp(t, `(?s)1 partition were added meanwhile.*Broker 2 has no replicas left`, string(rest))
	assert.Regexp(t, `(?m)^2 +\S+ +- +\S+ +0 +0 +0 .*; drained$`, m.mustRun("broker list").stdout)
	assert.Zero(t, m.throttleConfigCount())
	m.mustRun("broker drain 2 --wait" + rollback)

	assert.Contains(t, m.mustRun("plan spread").stdout, "no reassignment is needed")
	assert.Contains(t, m.mustRun("topic rf orders 2 --dry-run").stderr, "added to broker 2, in spite of the drain")
	m.mustRun("broker undrain 2")
	assert.NotContains(t, m.mustRun("plan spread").stdout, "no reassignment is needed")
	assert.Equal(t, 3, m.run("broker undrain 9").code)

	m.startThrottled("topic rf orders 2 --throttle 1kB/s")
	assert.Equal(t, 1, m.run("topic rf orders 2 --wait --timeout 2s").code)
	m.mustRun("topic rf orders 2 --throttle 100MB/s")
	assert.Contains(t, m.mustRun("reassign list").stdout, "No reassignment is running")
}

func TestADrainThatIsRepeatedAfterItsEndRemovesItsThrottle(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	m := newReassigner(t, cluster.Barnabas, 2)
	m.startThrottled("broker drain 2 --throttle 1kB/s")
	m.mustRun("reassign throttle 100MB/s")
	m.mustRun("reassign watch --keep-throttles --interval 100ms")
	require.NotZero(t, m.throttleConfigCount())
	assert.Contains(t, m.mustRun("broker drain 2 --throttle 1kB/s").stderr, "it can be stopped")
	assert.Zero(t, m.throttleConfigCount())
}

func TestACancelledDrainNamesItsMark(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	m := newReassigner(t, cluster.Barnabas, 2)
	m.startThrottled("broker drain 2 --throttle 1kB/s")
	assert.Contains(t, m.mustRun("reassign cancel --all").stderr, "Still marked as drained: broker 2.")
}

func TestLostBrokersAreDrainedTogether(t *testing.T) {
	settings := map[string]string{"zookeeper.session.timeout.ms": "30000"}
	c := cluster.StartProgram(t, cluster.Barnabas, zktest.Embedded(t).Addr(), 5, settings, func(id int) map[string]string {
		return map[string]string{"broker.rack": string("abcbc"[id-1])}
	})
	m := &reassigner{t, c, c.Brokers[0].Addr, t.TempDir()}
	m.mustRun("kafka-topics --create --topic orders --replica-assignment 1:4:5,1:5:4 --bootstrap-server " + m.server)
	c.WaitWhole(t, "orders", 2, 3)
	c.Brokers[3].Stop(t)
	c.Brokers[4].Stop(t)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		assert.Regexp(t, `(?m)^4 +- +b .* down: .*\n5 +- +c .* down: `, m.run("broker list").stdout)
		assert.Contains(t, m.run("plan spread").stdout, "down: brokers 4, 5")
	}, settle, pace)

	var spread struct{ Moves []struct{ To []int32 } }
	require.NoError(t, json.Unmarshal([]byte(m.mustRun("plan spread -o json").stdout), &spread))
	for _, move := range spread.Moves {
		assert.Subset(t, move.To, []int32{4, 5})
	}

	assert.Contains(t, m.mustRun("broker drain 4").stderr, "Down: broker 5. If a broker is lost, drain it too.")
	assert.Contains(t, m.mustRun("reassign list").stdout, "waiting for offline replicas on broker 5")
	assert.Contains(t, m.mustRun("broker drain 4 5 --wait").stderr, "Broker 5 has no replicas left")
	m.awaitReplicas(forAllPartitions(func(replicas []int32, _ int32) bool {
		return slices.Equal([]int32{1, 2, 3}, slices.Sorted(slices.Values(replicas)))
	}), "on the remaining brokers")
	m.mustRun("broker drain 4 5 --wait")
}

func TestAPlanWithLogDirectoriesIsShown(t *testing.T) {
	m := newReassigner(t, cluster.Barnabas, 2)
	replicas, _ := m.replicas()
	file, err := json.Marshal(map[string]any{"partitions": []any{
		map[string]any{"topic": "orders", "partition": 0, "replicas": replicas[0], "log_dirs": []string{"/other"}},
	}})
	require.NoError(t, err)
	assert.Regexp(t, `\d kB copied between log directories`, m.mustRun("plan show "+inputFile(t, string(file))).stdout)
}
