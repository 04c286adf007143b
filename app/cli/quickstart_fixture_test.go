package cli

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/app/faultcontrol"
	"barnabas/integration/cluster"
)

type quickstartFixture struct {
	readyDocument
	cmd    *exec.Cmd
	stdin  io.Closer
	stdout *bufio.Reader
}

// startFixture starts a quickstart with dir as its working and temporary directory, and points the
// tools at it.
func startFixture(t *testing.T, dir, args string) (f quickstartFixture) {
	f.cmd = exec.Command(cluster.Binary(t), strings.Fields("quickstart -o json --stop-with-stdin "+args)...)
	f.cmd.Dir, f.cmd.Env, f.cmd.Stderr = dir, append(os.Environ(), "TMPDIR="+dir), t.Output()
	stdout, err := f.cmd.StdoutPipe()
	require.NoError(t, err)
	f.stdin, err = f.cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, f.cmd.Start())
	t.Cleanup(func() { _, _ = f.stdin.Close(), f.cmd.Wait() })
	f.stdout = bufio.NewReader(stdout)
	line, err := f.stdout.ReadBytes('\n')
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(line, &f.readyDocument), "%s", line)
	t.Setenv("BARNABAS_BOOTSTRAP", f.Bootstrap)
	t.Setenv("BARNABAS_CONTROL", f.Control)
	return f
}

// liveProcesses returns the parent of each process that is not a zombie.
func liveProcesses(t *testing.T) map[string]string {
	out, err := exec.Command("ps", "-A", "-o", "pid=,ppid=,stat=").Output()
	assert.NoError(t, err)
	parents := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); f[2][0] != 'Z' {
			parents[f[0]] = f[1]
		}
	}
	return parents
}

func TestAKilledQuickstartLeavesNoProcess(t *testing.T) {
	for args, kept := range map[string]int{"--temporary --tiered-storage": 0, "--port 0 --zookeeper-port 0 --console-port 0": 1} {
		dir := t.TempDir()
		f := startFixture(t, dir, args+" --brokers 3 --override num.partitions=4 --topic a --topic b:2:1:cleanup.policy=compact,delete")
		assert.Empty(t, f.Control)
		assert.Regexp(t, `(?s)PartitionCount: 4\sReplicationFactor: 3.*PartitionCount: 2\sReplicationFactor: 1.*compact,delete`,
			tool(t, "", "kafka-topics", "--bootstrap-server", f.Brokers[2].Address, "--describe", "--topic", "a|b"))
		before, root := liveProcesses(t), strconv.Itoa(f.cmd.Process.Pid)
		require.NoError(t, f.cmd.Process.Kill())
		require.Eventually(t, func() bool {
			for id := range liveProcesses(t) {
				if before[id] == root || before[before[id]] == root {
					return false
				}
			}
			return true
		}, time.Minute, 200*time.Millisecond, args)
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		assert.Len(t, entries, kept, args)
	}
}

func TestQuickstartLeavesAnExistingTopicAsItIs(t *testing.T) {
	dir := t.TempDir()
	for _, topic := range []string{"a:2", "a:5"} {
		f := startFixture(t, dir, "--port 0 --zookeeper-port 0 --console-port 0 --topic "+topic)
		assert.Contains(t, tool(t, "", "kafka-topics", "--bootstrap-server", f.Bootstrap, "--describe"), "PartitionCount: 2")
		require.NoError(t, f.stdin.Close())
		rest, _ := io.ReadAll(f.stdout)
		assert.Empty(t, string(rest), "the ready line is the only output")
		require.NoError(t, f.cmd.Wait())
	}
}

func TestQuickstartBreaksItsClusterByCommand(t *testing.T) {
	f := startFixture(t, t.TempDir(), "--temporary --faults --brokers 3 --topic orders")
	address, token, _ := strings.Cut(f.Control, "/")
	crash := faultcontrol.Request{Token: token, Action: faultcontrol.CrashBroker, ID: 2}
	body, err := json.Marshal(crash)
	require.NoError(t, err)
	_, err = http.Post("http://"+f.Control, "text/plain", strings.NewReader(string(body)))
	require.Error(t, err, "a web page gets no response, and broker 2 still runs below")
	_, err = faultcontrol.Send(address+"/other", crash)
	require.ErrorContains(t, err, "token")

	for _, step := range [][2]string{
		{"quickstart leader orders:0 --move-to 2", "^2\n$"},
		{"quickstart coordinator g --move-to 3", "^3\n$"},
		{"quickstart coordinator g", "^3\n$"},
		{"quickstart crash-broker 2", "^$"},
		{"quickstart leader orders:0", "^[13]\n$"},
		{"quickstart stop-broker 2", "broker 2 is not running"},
		{"quickstart restart-broker 2", "^$"},
		{"quickstart add-broker --port " + f.ZooKeeper[len("127.0.0.1:"):], "address already in use"},
		{"quickstart add-broker", "^4\n$"},
		{"quickstart leader orders:0 --move-to 4", "^4\n$"},
		{"quickstart add-fault Produce --broker 4 --topic orders --delay 1ms --error INVALID_RECORD", "^1\n$"},
		{"produce orders", "INVALID_RECORD"},
		{"quickstart fault-hits 1", `^[1-9]\n$`},
		{"quickstart clear-faults", "^$"},
		{"produce orders", "Produced 1 record"},
		{"quickstart add-fault Produse --lose-response", "unknown API"},
		{"quickstart fault-hits 2", "there is no fault 2"},
		{"quickstart leader orders", "expected TOPIC:PARTITION"},
	} {
		cmd := exec.Command(cluster.Binary(t), strings.Fields(step[0])...)
		cmd.Stdin = strings.NewReader("record\n")
		out, _ := cmd.CombinedOutput()
		assert.Regexp(t, step[1], string(out), step[0])
	}
	require.NoError(t, f.stdin.Close())
	require.NoError(t, f.cmd.Wait())
	assert.NoDirExists(t, f.Data)
}

func TestQuickstartNamesTheWrongOptionOfAFixture(t *testing.T) {
	dir := t.TempDir()
	for args, want := range map[string]string{
		"--faults":                   "needs --temporary",
		"--temporary --data d":       "cannot be combined",
		"start-broker 1":             "(did you mean restart-broker?)",
		"kill-broker 1":              "(did you mean crash-broker?)",
		"crash-brokr 1":              "(did you mean crash-broker?)",
		"there":                      `"there"; the subcommands of quickstart are add-fault, fault-hits, clear-faults, stop-broker,`,
		"--topic a:0":                "expected NAME",
		"--topic a:1:2":              "need --brokers 2",
		"--topic a --topic a:2":      "given twice",
		"--temporary --topic a/b":    `cannot create topic "a/b"`,
		"--override log.dirs=d":      "the quickstart chooses",
		"--override num.partition=1": "num.partition is not a broker config",
		"--temporary --override num.partitions=x": "num.partitions",
	} {
		cmd := exec.Command(cluster.Binary(t), strings.Fields("quickstart --port 0 --zookeeper-port 0 --console-port 0 "+args)...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "TMPDIR="+dir)
		out, err := cmd.CombinedOutput()
		assert.Error(t, err, args)
		assert.Contains(t, string(out), want)
		entries, _ := os.ReadDir(dir)
		assert.Empty(t, entries, args)
	}
}
