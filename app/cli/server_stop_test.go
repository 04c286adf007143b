package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func writeIn(t *testing.T, dir, name, format string, args ...any) string {
	path := filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o755))
	return path
}

// ps is made up, so that no server of this machine is stopped. Each broker is a sleep process.
func TestAStopByNodeIDStopsOnlyThatBroker(t *testing.T) {
	dir := t.TempDir()
	const zk = "zookeeper.connect=127.0.0.1:1\n"
	one := writeIn(t, dir, "one.properties", "#broker.id=2\nbroker.id=1\n"+zk)
	writeIn(t, dir, "generated/meta.properties", "version=0\nbroker.id=1001\n")
	commandLines := map[int]string{
		1:    "--config " + one,
		2:    "--config " + one + " --override broker.id=2",
		3:    writeIn(t, dir, "three.properties", "node.id : 3\nconfig.providers=env\nconfig.providers.env.class=none\nssl.key.password=${env:X}\n"),
		4:    "--config=" + writeIn(t, dir, "four.yaml", "broker.id: 4\nzookeeper.connect: 127.0.0.1:1\n"),
		21:   "--override=broker.id=21 --override " + zk,
		1001: writeIn(t, dir, "generated.properties", zk+"log.dirs=%s/generated\n", dir),
	}
	brokers := map[int]*exec.Cmd{}
	for id := range commandLines {
		cmd := exec.Command("sleep", "1000")
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		brokers[id] = cmd
	}
	// stop gives each call a signal of its own, so that a broker's end tells which call stopped it.
	stop := func(signal syscall.Signal, args ...string) (string, int) {
		var ps strings.Builder
		for id, cmd := range brokers {
			fmt.Fprintf(&ps, "echo '%d /opt/barnabas broker %s'\n", cmd.Process.Pid, strings.TrimSpace(commandLines[id]))
		}
		writeIn(t, dir, "ps", "#!/bin/sh\n%s", ps.String())
		env := []string{"LOG_DIR=" + dir, "PATH=" + dir + ":" + os.Getenv("PATH"), fmt.Sprint("SIGNAL=", int(signal))}
		return script(t, env, "kafka-server-stop.sh", args...)
	}
	endedBy := func(id int) syscall.Signal {
		_ = brokers[id].Wait()
		defer delete(brokers, id)
		return brokers[id].ProcessState.Sys().(syscall.WaitStatus).Signal()
	}
	for args, want := range map[string]int{
		"--node-id=9": 1, "--process-role=controller": 1, "--help": 1, "--nodeid=2": 2, "--node-id=": 2, "--node-id": 2, "--node-id=two": 2,
	} {
		out, code := stop(syscall.SIGKILL, args)
		assert.Equal(t, want, code, "%s: %s", args, out)
	}
	for _, c := range []struct {
		id     int
		signal syscall.Signal
		args   string
	}{
		{2, syscall.SIGTERM, "--node-id=2"}, {3, syscall.SIGUSR1, "--node-id 3"}, {4, syscall.SIGUSR2, "--process-role=broker --node-id=4"},
		{1001, syscall.SIGALRM, "--node-id=1001"}, {21, syscall.SIGVTALRM, "--node-id=21"}, {1, syscall.SIGPROF, "--process-role=broker server.properties"},
	} {
		out, code := stop(c.signal, strings.Fields(c.args)...)
		require.Zero(t, code, "%s: %s", c.args, out)
		assert.Equal(t, c.signal, endedBy(c.id), c.args)
	}
}

func TestServersStartByTheirMainClassesAndByLinks(t *testing.T) {
	ps := lane.Program(t, "ps")
	dir := t.TempDir()
	bin := filepath.Join(dir, "bin")
	writeIn(t, bin, "ps", "#!/bin/sh\n'%s' \"$@\" | grep -F '%s'\nexit 0\n", ps, dir) // hides the machine's other servers
	env := []string{"LOG_DIR=" + filepath.Join(dir, "logs"), "PATH=" + bin + ":" + os.Getenv("PATH")}
	t.Cleanup(func() {
		for _, name := range []string{"kafka-server-stop.sh", "zookeeper-server-stop.sh"} {
			script(t, append(env, "SIGNAL=KILL"), name)
		}
	})
	succeeds := func(out string, code int) { require.Zero(t, code, out) }
	zk, ports := cluster.Port(t), []int{cluster.Port(t), cluster.Port(t)}
	zooCfg := writeIn(t, dir, "zoo.cfg", "dataDir=%s/zookeeper\nclientPort=%d\nclientPortAddress=127.0.0.1\n", dir, zk)
	succeeds(script(t, env, "kafka-run-class.sh", "-daemon", "-name", "zk", "-Dzookeeper.forceSync=no", "org.apache.zookeeper.server.quorum.QuorumPeerMain", zooCfg))
	await(t, zk)
	var files []string
	for i, port := range ports {
		files = append(files, writeIn(t, dir, "with space/"+strconv.Itoa(i), "broker.id=%d\nlisteners=PLAINTEXT://127.0.0.1:%d\nlog.dirs=%s/data%[1]d\nzookeeper.connect=127.0.0.1:%[4]d\n", i, port, dir, zk))
	}
	succeeds(script(t, env, "kafka-run-class.sh", "-name", "kafkaServer", "-loggc", "-daemon", "kafka.Kafka", files[0]))
	foreground := exec.Command(link(t, bin, "kafka-server-start"), files[1])
	require.NoError(t, foreground.Start())
	registered := func(ids string) {
		require.Eventually(t, func() bool {
			out, _ := script(t, env, "zookeeper-shell.sh", loopback(zk), "ls", "/brokers/ids")
			return strings.Contains(out, ids)
		}, 2*time.Minute, 100*time.Millisecond, ids)
	}
	registered("[0, 1]")

	succeeds(call(t, env, link(t, bin, "kafka-server-stop"), "--node-id=1"))
	_ = foreground.Wait()
	registered("[0]")
	assert.FileExists(t, filepath.Join(dir, "logs", "kafkaServer.pid"), "broker 0 is still in it")
	succeeds(script(t, env, "kafka-server-stop.sh"))
	awaitGone(t, ports[0])
	succeeds(script(t, env, "zookeeper-server-stop.sh"))
	awaitGone(t, zk)
	log, err := os.ReadFile(filepath.Join(dir, "logs", "zk.out"))
	require.NoError(t, err)
	assert.Contains(t, string(log), "no effect on the embedded ZooKeeper: -Dzookeeper.forceSync")
}
