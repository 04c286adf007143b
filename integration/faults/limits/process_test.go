package limits

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	cgroup "github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// closedPipe returns a pipe whose reader has gone, like a program's output after `| head -1` has
// exited.
func closedPipe(t *testing.T) *os.File {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	require.NoError(t, r.Close())
	t.Cleanup(func() { _ = w.Close() })
	return w
}

func signalOf(cmd *exec.Cmd) syscall.Signal {
	return cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
}

func TestServersOutliveTheReaderOfTheirOutput(t *testing.T) {
	zk := zktest.Embedded(t).Addr()
	bootstrap := cluster.Start(t, zk, 1, nil).Bootstrap()
	for name, arguments := range map[string]func(t *testing.T, port string) []string{
		"broker": func(t *testing.T, port string) []string {
			return []string{"--override", "broker.id=2", "--override", "zookeeper.connect=" + zk + "/other",
				"--override", "log.dirs=" + t.TempDir(), "--override", "listeners=PLAINTEXT://127.0.0.1:" + port}
		},
		"zookeeper": func(t *testing.T, port string) []string {
			file := filepath.Join(t.TempDir(), "zookeeper.properties")
			require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "dataDir=%s\nclientPort=%s\nclientPortAddress=127.0.0.1\n", t.TempDir(), port), 0o600))
			return []string{file}
		},
		"console": func(_ *testing.T, port string) []string {
			return []string{"--bootstrap-server", bootstrap, "--listen", "127.0.0.1:" + port}
		},
		"quickstart": func(t *testing.T, port string) []string {
			return []string{"--data", t.TempDir(), "--port", port, "--zookeeper-port", strconv.Itoa(lane.Port(t)), "--console-port", "0"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			port := strconv.Itoa(lane.Port(t))
			cmd := exec.Command(cluster.Binary(t), append([]string{name}, arguments(t, port)...)...)
			// At level info, every server writes to the closed pipe before it listens.
			cmd.Env = append(os.Environ(), "BARNABAS_LOG_LEVEL=info")
			cmd.Stdout, cmd.Stderr = closedPipe(t), closedPipe(t)
			lane.Bind(cmd)
			require.NoError(t, cmd.Start())
			ended := make(chan error, 1)
			go func() { ended <- cmd.Wait() }()
			defer cmd.Process.Kill()
			require.Eventually(t, func() bool {
				conn, err := net.Dial("tcp", "127.0.0.1:"+port)
				return err == nil && conn.Close() == nil || len(ended) > 0
			}, waitTimeout, poll)
			_ = cmd.Process.Signal(syscall.SIGTERM)
			if err := <-ended; err != nil { // SIGTERM may come before the server handles it
				require.Equal(t, syscall.SIGTERM, signalOf(cmd), "%v", err)
			}
		})
	}
}

func TestToolsEndQuietlyInAPipe(t *testing.T) {
	bootstrap := cluster.Start(t, zktest.Embedded(t).Addr(), 1, nil).Bootstrap()
	for _, arguments := range [][]string{{"broker", "--help-config"}, {"broker", "list", "--bootstrap-server", bootstrap}} {
		var stderr strings.Builder
		cmd := exec.Command(cluster.Binary(t), arguments...)
		cmd.Stdout, cmd.Stderr = closedPipe(t), &stderr
		require.Error(t, cmd.Run())
		require.Equal(t, syscall.SIGPIPE, signalOf(cmd), arguments)
		require.Empty(t, stderr.String(), arguments)
	}
}

func TestABrokerLogsItsMemoryLimit(t *testing.T) {
	logWith := func(limit string) string {
		t.Setenv("GOMEMLIMIT", limit)
		return cluster.Start(t, zktest.Embedded(t).Addr(), 1, nil).Brokers[0].LogTail(wholeLogBytes)
	}
	want := "No soft memory limit"
	if limit, err := cgroup.FromCgroup(); err == nil {
		want = fmt.Sprintf("90%% of the cgroup's %d MiB", limit>>20)
	} else if !errors.Is(err, cgroup.ErrNoLimit) {
		want = "memory limit" // no cgroups here, or none that can be read
	}
	t.Log(want)
	require.Contains(t, logWith(""), want)

	log := logWith("200MiB")
	require.Contains(t, log, "Soft memory limit is 200MiB, from GOMEMLIMIT")
	require.Contains(t, log, "queued.max.request.bytes=41943040, log.cleaner.dedupe.buffer.size=20971520")
}
