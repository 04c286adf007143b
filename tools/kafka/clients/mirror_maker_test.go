package clients

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/tooltest"
)

func mirrorTool(args []string, out, errs *bytes.Buffer) int { return MirrorMaker(args, nil, out, errs) }

func TestMirrorMakerUsageErrors(t *testing.T) {
	dir := t.TempDir()
	source, target, noServers := filepath.Join(dir, "source"), filepath.Join(dir, "target"), filepath.Join(dir, "no-servers")
	require.NoError(t, os.WriteFile(source, []byte("bootstrap.servers=127.0.0.1:1\ngroup.id=g\npartition.assignment.strategy=org.apache.kafka.clients.consumer.RoundRobinAssignor\n"), 0o600))
	require.NoError(t, os.WriteFile(noServers, []byte("bootstrap.servers=127.0.0.1:1\n"), 0o600))
	require.NoError(t, os.WriteFile(target, []byte("bootstrap.servers=127.0.0.1:1\n"), 0o600))
	files := "--consumer.config " + source + " --producer.config " + target
	for _, c := range []struct{ args, want string }{
		{"", "This tool helps to copy data from one Kafka cluster to another as it comes in.\n"},
		{"--bogus", "Exception when starting mirror maker. (kafka.tools.MirrorMaker$)\njoptsimple.OptionException: bogus is not a recognized option\n"},
		{"--producer.config p", `Missing required argument "[consumer.config]"`},
		{"--consumer.config c", `Missing required argument "[producer.config]"`},
		{files, "ERROR whitelist must be specified (kafka.tools.MirrorMaker$)\n"},
		{files + " --whitelist (", "( is an invalid regex.\n"},
		{files + " --whitelist a --num.streams 0", "--num.streams must be between 1 and 1000\n"},
		{files + " --whitelist a --abort.on.send.failure maybe", `For input string: "maybe"`},
		{files + " --whitelist a --message.handler com.example.Handler", "--message.handler names a Java class that handles each record, and Java classes cannot be loaded.\n"},
		{files + " --whitelist a --consumer.rebalance.listener com.example.Listener", "--consumer.rebalance.listener names a Java class"},
		{"--consumer.config /nosuch --producer.config " + target + " --whitelist a", "/nosuch"},
		{"--consumer.config " + noServers + " --producer.config " + target + " --whitelist a", "InvalidGroupIdException"},
	} {
		got := tooltest.RunLine(mirrorTool, c.args)
		assert.Equal(t, 1, got.Code, c.args)
		assert.Contains(t, got.Stderr, c.want, c.args)
		assert.Empty(t, got.Stdout, c.args)
	}
	t.Setenv("BARNABAS_COMPAT", "3.9.1")
	got := tooltest.RunLine(mirrorTool, files)
	assert.Contains(t, got.Stderr, "ERROR include list must be specified (kafka.tools.MirrorMaker$)\n")
	assert.Contains(t, got.Stderr, "WARN This tool is deprecated")
}

func TestAMirrorStopsWhateverTheTargetDoes(t *testing.T) {
	var errs bytes.Buffer
	m := &mirror{cmd: cli.Command{Stderr: &errs}}
	failure := errors.New("the group is gone")
	assert.NoError(t, m.outcome([]error{nil, nil}))
	assert.Equal(t, failure, m.outcome([]error{errAbandoned, nil, failure}), "what was given up is a consequence")
	assert.Empty(t, errs.String())
	assert.NoError(t, m.outcome([]error{nil, errAbandoned}))
	assert.Contains(t, errs.String(), "WARN "+errAbandoned.Error())
}
