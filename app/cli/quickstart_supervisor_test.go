package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// step is a command, and a pattern for its output. The output of one that fails ends with its exit status.
type step struct{ command, output string }

func runSteps(t *testing.T, dir string, steps ...step) {
	t.Helper()
	for _, s := range steps {
		cmd := exec.Command(cluster.Binary(t), strings.Fields(s.command)...)
		cmd.Dir = dir
		cmd.Stdin = strings.NewReader("record\n")
		out, err := cmd.CombinedOutput()
		if err != nil {
			out = fmt.Append(out, err)
		}
		require.Regexp(t, "(?s)"+s.output, string(out), s.command)
	}
}

// startKept starts a quickstart whose subcommands must find it by its data directory.
func startKept(t *testing.T, dir, args string) quickstartFixture {
	f := startFixture(t, dir, args)
	require.NoError(t, os.Unsetenv("BARNABAS_CONTROL")) // the fixture restores it
	return f
}

func (f quickstartFixture) stop(t *testing.T) {
	require.NoError(t, f.stdin.Close())
	require.NoError(t, f.cmd.Wait())
}

func awaitPage(t *testing.T, url, text string) {
	t.Helper()
	client := &http.Client{Timeout: time.Minute}
	defer client.CloseIdleConnections()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		resp, err := client.Get(url)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		assert.Regexp(t, text, string(body))
	}, time.Minute, 100*time.Millisecond)
}

func TestQuickstartRemembersItsCluster(t *testing.T) {
	dir := t.TempDir()
	first := startKept(t, dir, fmt.Sprintf("--brokers 2 --port %d --zookeeper-port %d --console-port 0 --override num.partitions=4 --topic a:2:1",
		lane.Ports(t, 2), lane.Port(t)))
	runSteps(t, dir, step{"produce a:0", "Produced 1"}, step{"produce a:1", "Produced 1"},
		step{"quickstart", "a quickstart is already running in barnabas-data.*exit status 1"})
	first.stop(t)

	// An override that the brokers refuse is not remembered.
	runSteps(t, dir, step{"quickstart --override barnabas.console.users=missing", "broker 1 did not start.*barnabas.console.users.*exit status 1"})

	again := startKept(t, dir, "--topic b")
	assert.Equal(t, first.Bootstrap, again.Bootstrap)
	assert.Equal(t, first.ZooKeeper, again.ZooKeeper)
	assert.Empty(t, again.Console)
	assert.Empty(t, again.Warning)
	runSteps(t, dir, step{"consume a", "record.*record"},
		step{"kafka-topics --describe --topic b --bootstrap-server " + again.Bootstrap, `PartitionCount: 4\sReplicationFactor: 2`})
}

func TestTheFirstCommandLineBringsBackAnAddedBroker(t *testing.T) {
	dir := t.TempDir()
	const args = "--brokers 2 --port 0 --zookeeper-port 0 --console-port 0"
	first := startKept(t, dir, args)
	runSteps(t, dir, step{"quickstart add-broker", "^3\n"}, step{"topic create u --partitions 3 --replication-factor 1", "done"})
	first.stop(t)

	again := startKept(t, dir, args)
	assert.Len(t, again.Brokers, 3)
	assert.Empty(t, again.Warning)
	runSteps(t, dir, step{"produce u:0", "Produced 1"}, step{"produce u:1", "Produced 1"}, step{"produce u:2", "Produced 1"})
	again.stop(t)

	require.NoError(t, os.RemoveAll(filepath.Join(dir, "barnabas-data/broker-3")))
	assert.Len(t, startKept(t, dir, args).Brokers, 2)
}

func TestStoppingABrokerWarnsOfPartitionsBelowMinISR(t *testing.T) {
	dir := t.TempDir()
	startKept(t, dir, "--brokers 3 --port 0 --zookeeper-port 0 --console-port 0 --topic a:2 --topic lax:1:3:min.insync.replicas=1")
	runSteps(t, dir,
		step{"quickstart stop-broker 1", "^Broker 1 has shut down.\n$"},
		step{"quickstart stop-broker 2", "^Broker 2 has shut down. Warning: 2 of 3 partitions are below min.insync.replicas.*restart-broker 1 --data"},
		step{"quickstart restart-broker 1", `^Broker 1 is running at \S+\n$`},
		step{"produce a", "Produced 1"},
	)
}

func TestQuickstartStopsKillsAndAddsBrokersByCommand(t *testing.T) {
	dir := t.TempDir()
	port, console := lane.Ports(t, 2), lane.Port(t)
	f := startKept(t, dir, fmt.Sprintf("--data d --port %d --zookeeper-port 0 --console-port %d --topic a", port, console))
	runSteps(t, dir,
		step{"quickstart stop-broker 1 --data other", "no quickstart of this user is running in other.*exit status 1"},
		step{"quickstart stop-broker 1 --data d --control x", "not both"},
		step{"quickstart stop-broker 2 --data d", "there is no broker 2; the ids are 1\nexit status 1"},
		step{"quickstart --data d crash-broker 1", "broker 1 is the last running broker.*exit status 1"},
		step{"quickstart --data d leader a:0", "leader needs a quickstart with --temporary --faults"},
		step{fmt.Sprint("quickstart add-broker --data d --port ", console), "cannot listen on port .* for broker 2 .*--port\nexit status 1"},
		step{fmt.Sprint("quickstart add-broker --data d --port ", port), "belongs to broker 1"},
		step{"quickstart add-broker --data d", "^2\nBroker 2 is running at " + loopback(port+1)},
		step{"quickstart crash-broker 1 --data d", "^Broker 1 was killed. Warning: 1 of 1 partition is offline.*restart-broker 1 --data /.*/d\n$"},
		step{"quickstart stop-broker 1 --data d", "broker 1 is not running.*exit status 1"},
	)
	assert.NoFileExists(t, filepath.Join(dir, "d/broker-1/.kafka_cleanshutdown"))
	awaitPage(t, f.Console+"api/v1/health", `"brokers_down": \[\s*1\s*\]`)
	runSteps(t, dir,
		step{"quickstart restart-broker 1 --data d", "^Broker 1 is running at " + loopback(port) + ".\n$"},
		step{"quickstart stop-broker 2 --data d", "^Broker 2 has shut down.\n$"},
		step{"quickstart restart-broker 1 --data d", "^Broker 1 is running"},
		step{"produce a", "Produced 1"},
	)
	assert.FileExists(t, filepath.Join(dir, "d/broker-2/.kafka_cleanshutdown"))
	f.stop(t)
	runSteps(t, dir, step{"quickstart restart-broker 2 --data d", "no quickstart of this user is running in d"})
	assert.Equal(t, loopback(port)+","+loopback(port+1), startKept(t, dir, "--data d").Bootstrap)
}

func TestAnAddedBrokerDoesNotTakeTheIDOfAnAbsentOne(t *testing.T) {
	dir := t.TempDir()
	f := startKept(t, dir, "--port 0 --zookeeper-port 0 --console-port 0")
	runSteps(t, dir, step{"kafka-topics --create --topic a --replica-assignment 1:2 --bootstrap-server " + f.Bootstrap, "Created topic a"},
		step{"quickstart add-broker", "^3\n"})
}

func TestTheConsoleOfATemporaryClusterOutlivesBroker1(t *testing.T) {
	dir := t.TempDir()
	f := startFixture(t, dir, fmt.Sprint("--temporary --faults --brokers 2 --console-port ", lane.Port(t)))
	runSteps(t, dir, step{"quickstart crash-broker 1", "^$"})
	awaitPage(t, f.Console+"api/v1/health", `"brokers_down": \[\s*1\s*\]`)
}
