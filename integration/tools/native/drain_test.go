package native

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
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
	assert.Contains(t, m.mustRun("broker drain 2").stderr, "do not remove it yet")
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
