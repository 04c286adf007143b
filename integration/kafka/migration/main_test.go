package migration

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/tools/workflow/migrate"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	patience = 3 * time.Minute
	pace     = 200 * time.Millisecond
	ibpKey   = "inter.broker.protocol.version"
)

// eachVersion runs a test on Kafka 2.8.2, or with lane.All on each version from oldest to newest.
func eachVersion(t *testing.T, oldest, newest string, test func(t *testing.T, version string)) {
	for _, version := range []string{"0.10.2.2", "1.1.1", "2.4.1", "2.8.2", "3.9.1"} {
		if version >= oldest && version <= newest && lane.Include(t, version == "2.8.2") {
			t.Run(version, func(t *testing.T) { test(t, version) })
		}
	}
}

// zooKeeper starts Apache ZooKeeper with lane.All, and otherwise the cheaper embedded one.
func zooKeeper(t *testing.T) string {
	if lane.All() {
		return zktest.Real(t).Addr()
	}
	return zktest.Embedded(t).Addr()
}

func noOverrides(int) map[string]string { return nil }

// configFile is where package cluster writes a broker's server.properties.
func configFile(b *cluster.Broker) string {
	return filepath.Join(filepath.Dir(b.Dir), "server.properties")
}

func run(t *testing.T, args ...string) (out string, code int) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(lane.Patience(t), cluster.Binary(t), args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); !errors.As(err, new(*exec.ExitError)) {
		require.NoError(t, err)
	}
	return stdout.String() + stderr.String(), cmd.ProcessState.ExitCode()
}

func runMigrateCheck(t *testing.T, bootstrap string, more ...string) (r migrate.Report, code int) {
	t.Helper()
	out, code := run(t, append([]string{"migrate", "check", "--bootstrap-server", bootstrap, "-o", "json"}, more...)...)
	require.NoError(t, json.Unmarshal([]byte(out), &r), out)
	return r, code
}

func awaitHealthy(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	cluster.Eventually(t, patience, func() error {
		if out, code := run(t, "health", "--bootstrap-server", c.Bootstrap()); code != 0 {
			return errors.New(out)
		}
		return nil
	})
}

func newClient(t *testing.T, c *cluster.Cluster, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(50 * time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(),
	}, options...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// znodes maps every path to the zxids of its last changes.
func znodes(t *testing.T, zk *zkstate.Client) map[string]string {
	all := map[string]string{}
	var walk func(string)
	walk = func(at string) {
		node, err := zk.One(lane.Patience(t), zkstate.Children(at))
		require.NoError(t, err)
		all[at] = fmt.Sprint(node.Stat.Mzxid, node.Stat.Pzxid)
		for _, child := range node.Children {
			walk(path.Join(at, child))
		}
	}
	walk("/")
	return all
}

// fileSizesAndTimes maps every file below dir with the suffix to its size and modification time.
func fileSizesAndTimes(t *testing.T, dir, suffix string) map[string]string {
	all := map[string]string{}
	require.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() && strings.HasSuffix(path, suffix) {
			all[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		if errors.Is(err, fs.ErrNotExist) { // a checkpoint's temporary file may be gone already
			return nil
		}
		return err
	}))
	return all
}
