package brokers

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/tooltest"
)

func metadataQuorumTool(args []string, out, errs *bytes.Buffer) int {
	return MetadataQuorum(args, nil, out, errs)
}
func storageTool(args []string, out, errs *bytes.Buffer) int { return Storage(args, nil, out, errs) }
func jmxTool(args []string, out, errs *bytes.Buffer) int     { return JMX(args, nil, out, errs) }

func TestMetadataQuorumUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"", "kafka-metadata-quorum: error: too few arguments\n"},
		{"describe --status", "kafka-metadata-quorum: error: one of the arguments --bootstrap-server --bootstrap-controller is required\n"},
		{"--bootstrap-controller c describe --status", "This cluster runs in ZooKeeper mode and has no KRaft controllers"},
		{"--bootstrap-server b describe", "One of --status or --replication must be specified with describe sub-command\n"},
		{"--bootstrap-server b describe --status --replication", "Only one of --status or --replication should be specified with describe sub-command\n"},
		{"--bootstrap-server b describe --status --human-readable", "The option --human-readable is only supported along with --replication\n"},
		{"--bootstrap-server b --command-config /nosuch describe --status", "Properties file /nosuch does not exists!\n"},
		{"--bootstrap-server b add-controller", "You must supply the configuration file of the controller you are adding when using add-controller.\n"},
		{"--bootstrap-server b remove-controller -i -1 -d x", "Invalid negative --controller-id: -1\n"},
		{"--bootstrap-server b remove-controller -i 1", "kafka-metadata-quorum: error: argument --controller-directory-id/-d is required\n"},
	} {
		got := tooltest.RunLine(metadataQuorumTool, c.args)
		assert.Equal(t, 1, got.Code, c.args)
		assert.Contains(t, got.Stderr, c.want, c.args)
	}
	help := tooltest.RunLine(metadataQuorumTool, "--help")
	assert.Zero(t, help.Code, "of this one help is no failure")
	assert.Contains(t, help.Stdout, "add-controller")
	assert.Contains(t, help.Stdout, "is a stub")
}

func TestLogDirectoriesAreShown(t *testing.T) {
	dir := t.TempDir()
	at := func(name, meta string) {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name, "meta.properties"), []byte(meta), 0o600))
	}
	info := func(dirs string) tooltest.Result {
		file := filepath.Join(dir, "server.properties")
		require.NoError(t, os.WriteFile(file, []byte("broker.id=1\nzookeeper.connect=127.0.0.1:1\nlog.dirs="+strings.ReplaceAll(dirs, "DIR", dir)+"\n"), 0o600))
		got := tooltest.RunLine(storageTool, "info --config "+file)
		got.Stdout = strings.ReplaceAll(got.Stdout, dir, "DIR")
		return got
	}
	at("a", "#\nversion=0\nbroker.id=1\ncluster.id=abc\n")
	at("b", "version=0\nbroker.id=1\ncluster.id=abc\n")
	at("c", "version=0\nbroker.id=1\ncluster.id=other\n")
	at("d", "version=0\nbroker.id=2\ncluster.id=abc\n")
	at("k", "version=1\nnode.id=1\ncluster.id=abc\n")
	at("v", "version=7\n")
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bare"), 0o755))
	const metadata = "Found metadata: {broker.id=1, cluster.id=abc, version=0}\n\n"
	assert.Equal(t, tooltest.Result{Code: 0, Stdout: "Found log directories:\n  DIR/a\n  DIR/b\n\n" + metadata, Stderr: ""}, info("DIR/b,DIR/a"))
	assert.Equal(t, tooltest.Result{Code: 0, Stdout: "Found log directory:\n  DIR/a\n\n" + metadata, Stderr: ""}, info("DIR/a"))
	for dirs, problem := range map[string]string{
		"DIR/a,DIR/bare":              "DIR/bare is not formatted.",
		"DIR/a,DIR/none":              "DIR/none does not exist",
		"DIR/a,DIR/server.properties": "DIR/server.properties is not a directory",
		"DIR/a,DIR/c":                 "Mismatched cluster IDs between storage directories.",
		"DIR/a,DIR/d":                 "Mismatched node IDs between storage directories.",
		"DIR/k":                       "The kafka configuration file appears to be for a legacy cluster, but the directories are formatted for a cluster in KRaft mode.",
		"DIR/v":                       "Unsupported version for DIR/v/meta.properties: 7",
	} {
		got := info(dirs)
		assert.Equal(t, 1, got.Code, dirs)
		assert.Contains(t, got.Stdout, "Found problem:\n  "+problem+"\n\n")
	}
	assert.Contains(t, info("DIR/none,DIR/bare").Stdout, "Found problems:\n  DIR/bare is not formatted.\n  DIR/none does not exist\n")
}

func TestADirectoryIsNotFormattedByATool(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	require.NoError(t, os.WriteFile(file, []byte("broker.id=1\nzookeeper.connect=127.0.0.1:1\n"), 0o600))
	got := tooltest.RunLine(storageTool, "format -t MkU3OEVBNTcwNTJENDM2Qk -c "+file)
	assert.Equal(t, tooltest.Result{Code: 1, Stdout: "", Stderr: "The kafka configuration file appears to be for a legacy cluster. Formatting is only supported for clusters in KRaft mode.\n"}, got)
	got = tooltest.RunLine(storageTool, "format -c "+file)
	assert.Contains(t, got.Stderr, "kafka-storage: error: argument --cluster-id/-t is required\n")
	assert.Contains(t, tooltest.RunLine(storageTool, "info -c /nosuch").Stderr, "/nosuch")
	assert.Len(t, tooltest.RunLine(storageTool, "random-uuid").Stdout, 23)
	assert.Equal(t, 1, tooltest.RunLine(storageTool, "--help").Code)
	t.Setenv("BARNABAS_COMPAT", "3.9.1")
	assert.Equal(t, 0, tooltest.RunLine(storageTool, "--help").Code)
}

func TestJMXPointsToTheMetricsEndpoint(t *testing.T) {
	got := tooltest.RunLine(jmxTool, "--object-name kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec")
	assert.Equal(t, 1, got.Code)
	assert.Contains(t, got.Stderr, "/metrics")
	assert.Equal(t, "bogus is not a recognized option", tooltest.FirstLine(tooltest.RunLine(jmxTool, "--bogus").Stderr))
	assert.Zero(t, tooltest.RunLine(jmxTool, "--help").Code)
	assert.Contains(t, tooltest.RunLine(jmxTool, "--help").Stdout, "--object-name")
	assert.Contains(t, tooltest.RunLine(jmxTool, "--help").Stdout, "is a stub")
	assert.Equal(t, 1, tooltest.RunLine(jmxTool, "").Code)
	t.Setenv("BARNABAS_COMPAT", "3.9.1")
	assert.Equal(t, 1, tooltest.RunLine(jmxTool, "--help").Code)
	assert.Contains(t, tooltest.RunLine(jmxTool, "--help").Stderr, "--object-name")
	assert.Contains(t, tooltest.RunLine(jmxTool, "--help").Stderr, "is a stub")
}
