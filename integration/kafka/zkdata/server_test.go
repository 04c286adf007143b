package zkdata

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	patience = 3 * time.Minute
	poll     = 50 * time.Millisecond
	// The timeout is so long that no session expires during a test.
	sessionTimeout = 10 * time.Minute
)

func intFromEnv(t *testing.T, variable string, standard int) int {
	text := os.Getenv(variable)
	if text == "" {
		return standard
	}
	n, err := strconv.Atoi(text)
	require.NoError(t, err, variable)
	return n
}

// server is one zoo.cfg with its directories, which Apache ZooKeeper or the embedded server runs
// on.
type server struct {
	t         *testing.T
	home      string
	addr, cfg string
	process   *exec.Cmd
}

func newServer(t *testing.T, lines ...string) *server {
	home, port := t.TempDir(), lane.Port(t)
	s := &server{t: t, home: home, addr: fmt.Sprintf("127.0.0.1:%d", port), cfg: filepath.Join(home, "zoo.cfg")}
	require.NoError(t, os.Mkdir(s.dataDir(), 0o755))
	s.configure(fmt.Sprintf("dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\nadmin.enableServer=false\n"+
		"tickTime=1000\ninitLimit=120\nsyncLimit=120\nmaxSessionTimeout=%d\nmaxClientCnxns=0\nskipACL=yes\npreAllocSize=8",
		s.dataDir(), port, sessionTimeout.Milliseconds()))
	for _, line := range lines {
		s.configure(strings.ReplaceAll(line, "$HOME", home))
	}
	t.Cleanup(func() {
		last := s.process
		if s.stop(syscall.SIGKILL); last != nil && t.Failed() {
			t.Logf("the last process of %s ended with %v", s.addr, last.ProcessState)
		}
		if out, _ := os.ReadFile(filepath.Join(home, "output")); t.Failed() {
			t.Logf("end of the output of %s:\n%s", s.addr, out[max(0, len(out)-3000):])
		}
	})
	return s
}

// newEnsemble returns a standalone server if n is 1.
func newEnsemble(t *testing.T, n int, lines ...string) (servers []*server) {
	for id := 1; n > 1 && id <= n; id++ {
		lines = append(lines, fmt.Sprintf("server.%d=127.0.0.1:%d:%d", id, lane.Port(t), lane.Port(t)))
	}
	for id := 1; id <= n; id++ {
		s := newServer(t, lines...)
		require.NoError(t, os.WriteFile(filepath.Join(s.dataDir(), "myid"), []byte(strconv.Itoa(id)), 0o644))
		servers = append(servers, s)
	}
	return servers
}

func (s *server) dataDir() string { return filepath.Join(s.home, "data") }

func (s *server) configure(line string) {
	text, _ := os.ReadFile(s.cfg) // the file does not exist on the first call
	require.NoError(s.t, os.WriteFile(s.cfg, append(text, line+"\n"...), 0o600))
}

// copyTo copies Apache ZooKeeper's directories.
func (s *server) copyTo(home string) {
	for _, dir := range []string{"data", "log"} {
		if _, err := os.Stat(filepath.Join(s.home, dir)); err == nil {
			require.NoError(s.t, os.CopyFS(filepath.Join(home, dir), os.DirFS(filepath.Join(s.home, dir))))
		}
	}
}

// removeEmptyLogs removes the log that a kill during a roll leaves. Apache ZooKeeper exits at its
// start if that file has no header.
func (s *server) removeEmptyLogs() {
	logs, _ := filepath.Glob(filepath.Join(s.home, "*", "version-2", "log.*"))
	for _, path := range logs {
		if info, err := os.Stat(path); err == nil && info.Size() == 0 {
			require.NoError(s.t, os.Remove(path))
		}
	}
}

// javaOptions keep ZooKeeper from removing container and TTL nodes while trees are compared.
var javaOptions = []string{"-Dzookeeper.extendedTypesEnabled=true", "-Dznode.container.checkIntervalMs=3600000"}

// Without a config, Apache ZooKeeper logs nothing, not even why it exits.
const log4jConfig = `log4j.rootLogger=WARN, out
log4j.logger.org.apache.zookeeper.server.quorum=INFO
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d %p %c{1}: %m%n
`

func (s *server) apache(jars string) *exec.Cmd {
	logging := filepath.Join(s.home, "log4j.properties")
	require.NoError(s.t, os.WriteFile(logging, []byte(log4jConfig), 0o644))
	args := append([]string{
		"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.io.tmpdir=" + s.home, "-Dzookeeper.jmx.log4j.disable=true",
		"-Dlog4j.configuration=file:" + logging,
	}, javaOptions...)
	return exec.Command(lane.Java(s.t), append(args, "-cp", jars+"/*", "org.apache.zookeeper.server.quorum.QuorumPeerMain", s.cfg)...)
}

func (s *server) barnabas(args ...string) *exec.Cmd {
	return s.command(append(args, "--config", s.cfg)...)
}

func (s *server) command(args ...string) *exec.Cmd {
	cmd := exec.Command(cluster.Binary(s.t), append([]string{"zookeeper"}, args...)...)
	cmd.Env = append(os.Environ(), "JVMFLAGS="+strings.Join(javaOptions, " "))
	return cmd
}

// run runs a command to its end.
func (s *server) run(cmd *exec.Cmd) (string, error) {
	lane.Bind(cmd)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(s.t, cmd.Start())
	timer := time.AfterFunc(patience, func() { _ = cmd.Process.Kill() })
	err := cmd.Wait()
	require.True(s.t, timer.Stop(), "%s does not end: %s", cmd, &out)
	return out.String(), err
}

func (s *server) convert(args ...string) string {
	s.t.Helper()
	out, err := s.run(s.barnabas(args...))
	require.NoError(s.t, err, out)
	return out
}

// requireApacheRefusesStart checks that Apache ZooKeeper refuses to start on its own files after an
// import has made them outdated.
func (s *server) requireApacheRefusesStart(jars string) {
	s.t.Helper()
	out, err := s.run(s.apache(jars))
	require.Error(s.t, err, out)
}

func (s *server) start(cmd *exec.Cmd) *server {
	out, err := os.OpenFile(filepath.Join(s.home, "output"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(s.t, err)
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	lane.Bind(cmd)
	require.NoError(s.t, cmd.Start())
	s.process = cmd
	return s
}

func (s *server) stop(signal syscall.Signal) {
	if s.process != nil {
		_ = s.process.Process.Signal(signal)
		_ = s.process.Wait()
		s.process = nil
	}
}

// status waits until the server serves, and returns its last zxid and its mode.
func (s *server) status() (zxid int64, mode string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		conn, err := net.DialTimeout("tcp", s.addr, time.Second)
		if err != nil {
			return false
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		_, _ = io.WriteString(conn, "srvr")
		response, _ := io.ReadAll(conn)
		_, rest, _ := strings.Cut(string(response), "Zxid: ")
		_, err = fmt.Sscanf(rest, "0x%x\nMode: %s", &zxid, &mode)
		return err == nil
	}, patience, poll, "%s serves", s.addr)
	return zxid, mode
}

func (s *server) dial() (c *client.Conn) {
	s.t.Helper()
	s.status()
	require.Eventually(s.t, func() bool {
		var err error
		c, err = client.Dial(s.addr, sessionTimeout, client.Session{}, nil)
		return err == nil
	}, patience, poll)
	s.t.Cleanup(c.Drop)
	return c
}

func (s *server) tree() map[string]zktest.Znode {
	s.t.Helper()
	c := s.dial()
	defer c.Close()
	return zktest.Tree(s.t, c)
}

// canResumeSession tells whether the server knows a session and accepts its password.
func (s *server) canResumeSession(session client.Session) bool {
	s.t.Helper()
	c, err := client.Dial(s.addr, sessionTimeout, session, nil)
	if err != nil {
		require.ErrorIs(s.t, err, client.ErrExpired)
		return false
	}
	defer c.Drop()
	require.Equal(s.t, session.Password, c.Session().Password)
	return true
}
