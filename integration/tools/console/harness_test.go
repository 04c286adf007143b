package console

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const (
	patience     = 2 * time.Minute
	pollInterval = 100 * time.Millisecond

	// The session timeout is long: no test waits for an expiry, and a short session can expire on a
	// loaded machine.
	sessionTimeout, longSession = "zookeeper.session.timeout.ms", "40000"
)

// suite holds what the tests share. Only the incidents run in parallel.
var suite struct {
	cleanups []func()
	cluster  *cluster.Cluster
	browser  context.Context

	kafka     *cluster.Cluster
	kafkaSASL string
}

func TestMain(m *testing.M) {
	lane.LongSuite(m)
	for _, cleanup := range slices.Backward(suite.cleanups) {
		cleanup()
	}
}

// suiteT is a test whose cleanups and directories last until all tests have run.
type suiteT struct{ testing.TB }

func (suiteT) Cleanup(f func()) { suite.cleanups = append(suite.cleanups, f) }

func (suiteT) Failed() bool { return false }

func (suiteT) Logf(format string, args ...any) { fmt.Printf(format+"\n", args...) }

func (t suiteT) TempDir() string {
	dir, err := os.MkdirTemp("", "barnabas-console-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// sharedCluster returns brokers 1 to 3, in the racks a, b and c.
func sharedCluster(t *testing.T) *cluster.Cluster {
	t.Helper()
	if suite.cluster == nil {
		settings := map[string]string{"offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0", sessionTimeout: longSession}
		suite.cluster = cluster.StartEach(suiteT{t}, zktest.Embedded(suiteT{t}).Addr(), 3, settings, func(id int) map[string]string {
			return map[string]string{"broker.rack": string(rune('a' + id - 1))}
		})
	}
	return suite.cluster
}

// connect returns clients that are closed when the test ends.
func connect(t *testing.T, c *cluster.Cluster, opts ...kgo.Opt) (*kgo.Client, *kadm.Client) {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(50*time.Millisecond))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	return client, admin
}

// consoleProcess is a `barnabas console` with its own port and data directory.
type consoleProcess struct {
	URL     string // for browsers, without a slash at the end
	Direct  string // the console's own listener
	DataDir string
	args    []string
	logFile string
	cmd     *exec.Cmd
}

// startConsole starts a console for c, named "test", with access to ZooKeeper.
func startConsole(t *testing.T, c *cluster.Cluster, args ...string) *consoleProcess {
	t.Helper()
	return startConsoleWith(t, append([]string{"--name", "test", "--bootstrap-server", c.Bootstrap(), "--zookeeper", c.ZooKeeper}, args...)...)
}

// startConsoleWith starts a console behind nginx, under pathPrefix, with proxyUser as an operator.
// With BARNABAS_CONSOLE_DIRECT=1 there is no proxy.
func startConsoleWith(t *testing.T, args ...string) *consoleProcess {
	t.Helper()
	if os.Getenv("BARNABAS_CONSOLE_DIRECT") != "" {
		return startDirectConsole(t, args...)
	}
	p := startDirectConsole(t, slices.Concat(signInFlags, args)...)
	p.URL = "http://" + startNginx(t, "", nginxLocation(pathPrefix+"/", p.Direct, nginxAuthHeaders(proxyUser, "staff,kafka-admins"))) + pathPrefix
	return p
}

// startDirectConsole adds only --listen and --data-dir. The console is killed when the test ends.
func startDirectConsole(t *testing.T, args ...string) *consoleProcess {
	t.Helper()
	address, dir := "127.0.0.1:"+strconv.Itoa(lane.Port(t)), t.TempDir()
	p := &consoleProcess{URL: "http://" + address, Direct: "http://" + address, DataDir: filepath.Join(dir, "data"), logFile: filepath.Join(dir, "console.log")}
	p.args = append([]string{"console", "--listen", address, "--data-dir", p.DataDir}, args...)
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			text, _ := os.ReadFile(p.logFile)
			t.Logf("the console's log:\n%s", text)
		}
	})
	p.start(t)
	return p
}

// start starts the process, also again after kill, and waits until it responds.
func (p *consoleProcess) start(t *testing.T) {
	t.Helper()
	out, err := os.OpenFile(p.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer out.Close()
	cmd := exec.Command(cluster.Binary(t), p.args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, &syscall.SysProcAttr{}
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	p.cmd = cmd
	require.Eventually(t, func() bool {
		resp, err := http.Get(p.Direct + "/healthz")
		return err == nil && resp.Body.Close() == nil
	}, patience, pollInterval, "the console does not respond")
}

// kill sends SIGKILL and waits for the process to end.
func (p *consoleProcess) kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
		p.cmd = nil
	}
}
