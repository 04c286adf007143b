package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/host/vfs"
)

// watchedProcess is a running server, whose output the test reads line by line.
type watchedProcess struct {
	cmd    *exec.Cmd
	lines  chan string
	output strings.Builder
}

func startQuickstart(t *testing.T, args ...string) *watchedProcess {
	t.Helper()
	return startWatched(t, append([]string{"quickstart", "--console-port", "0"}, args...)...)
}

func startWatched(t *testing.T, args ...string) *watchedProcess {
	t.Helper()
	s := &watchedProcess{cmd: exec.Command(cluster.Binary(t), args...), lines: make(chan string, 1000)}
	out, err := s.cmd.StdoutPipe()
	require.NoError(t, err)
	s.cmd.Stderr = s.cmd.Stdout
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // under nohup the child would inherit that it is ignored
	require.NoError(t, s.cmd.Start())
	go func() {
		defer close(s.lines)
		for scan := bufio.NewScanner(out); scan.Scan(); {
			s.lines <- scan.Text()
		}
	}()
	t.Cleanup(func() { _ = s.cmd.Process.Kill() })
	return s
}

func (s *watchedProcess) until(t *testing.T, text string) {
	t.Helper()
	limit := time.After(3 * time.Minute)
	for {
		select {
		case line, open := <-s.lines:
			fmt.Fprintln(&s.output, line)
			if strings.Contains(line, text) {
				return
			}
			require.True(t, open, "exited without printing %q:\n%s", text, s.output.String())
		case <-limit:
			t.Fatalf("did not print %q:\n%s", text, s.output.String())
		}
	}
}

func (s *watchedProcess) interrupt(t *testing.T) {
	t.Helper()
	s.stop(t, os.Interrupt)
}

func (s *watchedProcess) stop(t *testing.T, by os.Signal) {
	t.Helper()
	require.NoError(t, s.cmd.Process.Signal(by))
	s.until(t, "everything is kept")
	require.NoError(t, s.cmd.Wait())
}

func tool(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	cmd := exec.Command(cluster.Binary(t), args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.Output()
	require.NoError(t, err, "%v: %s", args, out)
	return string(out)
}

// freePorts returns the first of n ports in a row that are freePorts now, and one more for
// ZooKeeper.
func freePorts(t *testing.T, n int) (first, zookeeper int) {
	t.Helper()
	return lane.Ports(t, n), lane.Port(t)
}

func TestQuickstartKeepsTieredStorageOn(t *testing.T) {
	port, zk := freePorts(t, 1)
	args := []string{"--data", filepath.Join(t.TempDir(), "data"), "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk)}
	for i, more := range [][]string{{"--tiered-storage"}, nil} {
		s := startQuickstart(t, append(args, more...)...)
		s.until(t, "Ctrl-C")
		assert.Contains(t, s.output.String(), filepath.Join(args[1], "remote"))
		tool(t, "", "topic", "create", fmt.Sprint("tiered", i), "--bootstrap-server", loopback(port), "--config", "remote.storage.enable=true")
		s.interrupt(t)
	}
}

func TestQuickstartKeepsEverythingBetweenRuns(t *testing.T) {
	port, zk := freePorts(t, 1)
	args := []string{"--data", filepath.Join(t.TempDir(), "data"), "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk)}
	s := startQuickstart(t, args...)
	s.until(t, "Ctrl-C")
	for _, tool := range []string{"kafka-topics", "kafka-console-producer", "kafka-console-consumer"} {
		assert.Contains(t, s.output.String(), filepath.Base(cluster.Binary(t))+" "+tool+" --bootstrap-server")
	}
	server := loopback(port)
	assert.Equal(t, "Created topic hello.\n", tool(t, "", "kafka-topics", "--bootstrap-server", server, "--create", "--topic", "hello"))
	tool(t, "one\ntwo\n", "kafka-console-producer", "--bootstrap-server", server, "--topic", "hello")
	s.interrupt(t)

	s = startQuickstart(t, args...)
	s.until(t, "Ctrl-C")
	assert.Equal(t, "one\ntwo\n", tool(t, "", "kafka-console-consumer", "--bootstrap-server", server, "--topic", "hello", "--partition", "0", "--offset", "earliest", "--max-messages", "2"))
	s.stop(t, syscall.SIGHUP) // as when the terminal is closed
	assert.FileExists(t, filepath.Join(args[1], "broker-1", ".kafka_cleanshutdown"))
}

func TestQuickstartWithSeveralBrokersRunsAProcessForEach(t *testing.T) {
	port, zk := freePorts(t, 3)
	s := startQuickstart(t, "--data", filepath.Join(t.TempDir(), "data"), "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk), "--brokers", "3")
	s.until(t, "broker 3 is process")
	described := func(as func(output string) bool) func() bool { // the metadata of a broker may be stale
		return func() bool {
			out, err := exec.Command(cluster.Binary(t), "kafka-topics", "--bootstrap-server", loopback(port)+","+loopback(port+1), "--describe", "--topic", "hello").Output()
			return err == nil && as(string(out))
		}
	}
	require.Eventually(t, func() bool {
		out, err := exec.Command(cluster.Binary(t), "kafka-topics", "--bootstrap-server", loopback(port), "--create", "--if-not-exists", "--topic", "hello", "--partitions", "3", "--replication-factor", "3").CombinedOutput()
		return err == nil || strings.Contains(string(out), "exists")
	}, time.Minute, 100*time.Millisecond)
	require.Eventually(t, described(func(output string) bool { return strings.Contains(output, "ReplicationFactor: 3") }), time.Minute, 100*time.Millisecond)

	line := s.output.String()[strings.Index(s.output.String(), "broker 3 is process")+len("broker 3 is process "):]
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	s.until(t, "Broker 3 exited (signal: killed)")
	require.Eventually(t, described(func(output string) bool { return !strings.Contains(output, "Leader: 3") }), time.Minute, 200*time.Millisecond, "the partitions of a killed broker get new leaders")
	s.interrupt(t)
}

func TestQuickstartThatIsStoppedWhileItStartsLeavesNoBroker(t *testing.T) {
	port, zk := freePorts(t, 3)
	data := filepath.Join(t.TempDir(), "data")
	s := startQuickstart(t, "--data", data, "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk), "--brokers", "3")
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(data, "broker-1.log"))
		return err == nil
	}, time.Minute, time.Millisecond)
	s.stop(t, syscall.SIGTERM)
	running, err := exec.Command("ps", "-A", "-o", "args=").Output()
	require.NoError(t, err)
	assert.NotContains(t, string(running), data)
}

func TestQuickstartRefusesInOneLineAndWritesNothing(t *testing.T) {
	refused := func(t *testing.T, args ...string) string {
		t.Helper()
		out, err := exec.Command(cluster.Binary(t), append([]string{"quickstart", "--console-port", "0"}, args...)...).CombinedOutput()
		var exit *exec.ExitError
		require.ErrorAs(t, err, &exit, "%s", out)
		assert.NotZero(t, exit.ExitCode())
		assert.Equal(t, 1, strings.Count(string(out), "\n"), "one line: %s", out)
		return string(out)
	}
	port, zk := freePorts(t, 1)
	ports := []string{"--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk)}

	t.Run("a busy port", func(t *testing.T) {
		data := filepath.Join(t.TempDir(), "data")
		l, err := net.Listen("tcp", loopback(port))
		require.NoError(t, err)
		defer l.Close()
		output := refused(t, append(ports, "--data", data)...)
		assert.Contains(t, output, fmt.Sprintf("port %d", port))
		assert.Contains(t, output, "--port")
		assert.NoDirExists(t, data)
	})
	t.Run("a busy ZooKeeper port", func(t *testing.T) {
		l, err := net.Listen("tcp", loopback(zk))
		require.NoError(t, err)
		defer l.Close()
		assert.Contains(t, refused(t, append(ports, "--data", filepath.Join(t.TempDir(), "data"))...), "--zookeeper-port")
	})
	t.Run("one port used twice", func(t *testing.T) {
		data := filepath.Join(t.TempDir(), "data")
		output := refused(t, "--data", data, "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(port+1), "--brokers", "2")
		assert.Contains(t, output, fmt.Sprintf("port %d is assigned to both ZooKeeper and broker 2", port+1))
		assert.NoDirExists(t, data)
	})
	t.Run("a comma in the directory", func(t *testing.T) {
		dir := t.TempDir()
		assert.Contains(t, refused(t, append(ports, "--data", filepath.Join(dir, "a,b"))...), "comma")
		entries, _ := os.ReadDir(dir)
		assert.Empty(t, entries)
	})
	t.Run("no directory, and an extra argument", func(t *testing.T) {
		assert.Contains(t, refused(t, append(ports, "--data", "")...), "--data")
		assert.Contains(t, refused(t, append(ports, "there")...), "there")
	})
	t.Run("a file in place of the directory", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(file, []byte("x"), 0o600))
		assert.Contains(t, refused(t, append(ports, "--data", file)...), "is a file")
	})
	t.Run("a directory with other files", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "thesis.txt"), []byte("x"), 0o600))
		assert.Contains(t, refused(t, append(ports, "--data", dir)...), "neither empty nor")
		entries, _ := os.ReadDir(dir)
		assert.Len(t, entries, 1)
	})
	t.Run("logs whose ZooKeeper is missing", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "broker-1"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "broker-1", "meta.properties"), []byte("version=0\nbroker.id=1\ncluster.id=abcdefghijklmnopqrstuv\n"), 0o600))
		assert.Contains(t, refused(t, append(ports, "--data", dir)...), "abcdefghijklmnopqrstuv")
		assert.NoDirExists(t, filepath.Join(dir, "zookeeper"))
	})
	t.Run("logs of another cluster", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "data")
		port, zk := freePorts(t, 1) // a connection may have taken the earlier ports
		ports := []string{"--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk)}
		s := startQuickstart(t, append(ports, "--data", dir)...)
		s.until(t, "Ctrl-C")
		s.interrupt(t)
		meta := filepath.Join(dir, "broker-1", "meta.properties")
		text, err := os.ReadFile(meta)
		require.NoError(t, err)
		foreign := strings.Replace(string(text), "cluster.id=", "cluster.id=Z", 1)
		require.NoError(t, os.WriteFile(meta, []byte(foreign), 0o600))
		output := refused(t, append(ports, "--data", dir)...)
		assert.Contains(t, output, "belongs to cluster Z")
		after, err := os.ReadFile(meta)
		require.NoError(t, err)
		assert.Equal(t, foreign, string(after))
	})
	t.Run("the logs of one of several brokers of another cluster", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "data")
		port, zk := freePorts(t, 2)
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "zookeeper"), 0o755))
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "broker-2"), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "broker-2", "meta.properties"), []byte("version=0\nbroker.id=9\n"), 0o600))
		output := refused(t, "--data", dir, "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk), "--brokers", "2")
		assert.Contains(t, output, "broker 2 did not start (exit status 1)")
	})
	t.Run("a directory that may not be written", func(t *testing.T) {
		dir, err := os.MkdirTemp("", "barnabas-read-only-") // t.TempDir lies below a directory that only this user may enter
		require.NoError(t, err)
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		require.NoError(t, os.Chmod(dir, 0o555))
		refusedIn := func(home string, args ...string) string {
			cmd := exec.Command(cluster.Binary(t), slices.Concat([]string{"quickstart", "--console-port", "0"}, ports, args)...)
			cmd.Dir = dir
			cmd.Env = append(os.Environ(), "HOME="+home)
			if os.Getuid() == 0 { // root may write everywhere
				cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
			}
			out, err := cmd.CombinedOutput()
			var exit *exec.ExitError
			require.Error(t, err)
			lane.Need(t, errors.As(err, &exit), "a directory for temporary files that other users may enter")
			return string(out)
		}
		assert.Contains(t, refusedIn(dir, "--data", dir), "cannot be written")
		assert.Regexp(t, "barnabas-data cannot be written .* with --data\n", refusedIn(dir))
		assert.Contains(t, refusedIn("/tmp"), "such as --data /tmp/barnabas-data\n", "only HOME is writable in the minimal image")
	})
}

func TestQuickstartServesTheConsole(t *testing.T) {
	port, zk := freePorts(t, 1)
	console := cluster.Port(t)
	s := startQuickstart(t, "--data", filepath.Join(t.TempDir(), "data"), "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk), "--console-port", strconv.Itoa(console))
	s.until(t, "Ctrl-C stops it")
	assert.Contains(t, s.output.String(), "web console           http://"+loopback(console)+"/")
	tool(t, "", "topic", "create", "orders", "--partitions", "2", "--bootstrap-server", loopback(port))
	tool(t, "<script>alert(1)</script>\n", "kafka-console-producer", "--topic", "orders", "--bootstrap-server", loopback(port))

	client := &http.Client{Timeout: time.Minute}
	defer client.CloseIdleConnections()
	get := func(path string) (int, string) {
		resp, err := client.Get("http://" + loopback(console) + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.StatusCode, string(body)
	}
	overview, doctor := "Healthy: 1 broker responding", "Nothing is wrong"
	if total, usable, err := vfs.OS.Space(t.TempDir()); err == nil && usable*100 < total*15 {
		overview, doctor = "a full disk stops the writes", "a full disk stops the writes"
	}
	for path, want := range map[string]string{
		"/": overview, "/brokers": "127.0.0.1:" + strconv.Itoa(port), "/topics": `id="topic-orders"`, "/topic?name=orders": "Every replica is in sync.",
		"/topic/config?name=orders": "retention.ms", "/topic/messages?name=orders": "&lt;script&gt;alert(1)&lt;/script&gt;", "/groups": "There are no groups.", "/moves": "No reassignment is running.", "/doctor": doctor,
		"/readyz": "ready", "/api/v1/health": `"healthy": true`,
	} {
		code, body := get(path)
		for deadline := time.Now().Add(time.Minute); !strings.Contains(body, want) && time.Now().Before(deadline); {
			time.Sleep(100 * time.Millisecond) // a page does not wait for a slow reading
			code, body = get(path)
		}
		assert.Equal(t, http.StatusOK, code, path)
		assert.Contains(t, body, want, path)
	}
	s.interrupt(t)
}

func TestStopContextEndsOnAnyFailure(t *testing.T) {
	for at := range 2 {
		failures := []chan struct{}{make(chan struct{}), make(chan struct{})}
		stopped, restore := stopContext(failures[0], failures[1])
		require.NoError(t, stopped.Err())
		close(failures[at])
		select {
		case <-stopped.Done():
		case <-time.After(time.Minute):
			t.Fatalf("failure %d did not end the context", at)
		}
		restore()
	}
}

func TestAServerReportsItsStartToSystemdAndSurvivesAThreadDump(t *testing.T) {
	dir, err := os.MkdirTemp("", "notify") // the path of a socket must be short
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	systemd, err := net.ListenPacket("unixgram", filepath.Join(dir, "socket"))
	require.NoError(t, err)
	defer systemd.Close()
	require.NoError(t, systemd.SetDeadline(time.Now().Add(3*time.Minute)))
	t.Setenv("NOTIFY_SOCKET", systemd.LocalAddr().String())
	awaitReport := func() {
		message := make([]byte, 100)
		n, _, err := systemd.ReadFrom(message)
		require.NoError(t, err)
		require.Equal(t, "READY=1", string(message[:n]))
	}
	port, zk := freePorts(t, 2)
	s := startQuickstart(t, "--data", filepath.Join(dir, "data"), "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zk))
	awaitReport()
	require.NoError(t, s.cmd.Process.Signal(syscall.SIGQUIT))
	s.until(t, "goroutine 1 ")

	broker := exec.CommandContext(t.Context(), cluster.Binary(t), "broker", "--override", "broker.id=2", "--override", "zookeeper.connect="+loopback(zk),
		"--override", "listeners=PLAINTEXT://"+loopback(port+1), "--override", "log.dirs="+filepath.Join(dir, "second"))
	require.NoError(t, broker.Start())
	awaitReport()
	require.NoError(t, broker.Process.Signal(syscall.SIGQUIT))
	tool(t, "", "topic", "create", "t", "--replication-factor", "2", "--bootstrap-server", loopback(port+1))
	require.NoError(t, broker.Process.Signal(syscall.SIGTERM))
	require.NoError(t, broker.Wait())
	s.interrupt(t)
}
