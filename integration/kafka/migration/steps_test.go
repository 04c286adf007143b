package migration

import (
	"fmt"
	"maps"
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
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/tools/workflow/migrate"
)

func TestACleanClusterPassesMigrateCheckAndMigratesWithoutLoss(t *testing.T) {
	eachVersion(t, "2.4", "3.9.1", func(t *testing.T, version string) {
		configs := maps.Clone(variedConfigs)
		maps.Copy(configs, map[string]string{
			"min.insync.replicas": "2", "transaction.state.log.replication.factor": "3", "zookeeper.session.timeout.ms": "40000",
			"auto.leader.rebalance.enable": "false",
		})
		c := cluster.StartProgram(t, cluster.Kafka(version), zooKeeper(t), 3, configs, noOverrides)
		client := newClient(t, c)
		createVariedTopics(t, client, 3)
		cluster.CreateTopic(t, client, "load", 6, 3)
		produceVariedBatches(t, c, version)
		awaitHealthy(t, c)

		zk, first := cluster.ConnectZooKeeper(t, c.ZooKeeper), c.Brokers[0]
		tree, segments := znodes(t, zk), fileSizesAndTimes(t, first.Dir, "load-0/00000000000000000000.log")
		report, code := runMigrateCheck(t, c.Bootstrap())
		withFiles, codeWithFiles := runMigrateCheck(t, c.Bootstrap(), "--config", configFile(first), "--log-dir", first.Dir)
		text, _ := run(t, "migrate", "check", "--bootstrap-server", c.Bootstrap())
		t.Log(text)
		require.Equal(t, []any{0, migrate.Go, 0, migrate.Go}, []any{code, report.Decision, codeWithFiles, withFiles.Decision}, "%+v", withFiles.Findings)
		assert.Equal(t, tree, znodes(t, zk), "the check writes nothing")
		assert.Equal(t, segments, fileSizesAndTimes(t, first.Dir, "load-0/00000000000000000000.log"))
		for _, f := range withFiles.Findings {
			assert.Contains(t, []string{"protocol_version_not_set", "defaults_change"}, f.Rule, "%+v", f)
		}
		assert.Equal(t, version[:3], *report.Brokers[0].Release)
		require.Len(t, report.Steps, 4)
		assert.Contains(t, report.Steps[2].Title, "the controller")
		for _, step := range report.Steps {
			assert.Contains(t, text, strings.Join(step.Commands, " &&\n       "))
		}

		load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: "load", Producers: 2, PerSecond: 300, MaxValue: 200})
		shell := newShell(t)
		for _, step := range report.Steps {
			load.Progress(t, 300, "before: "+step.Title)
			shell.run(t, c, step)
		}
		load.Progress(t, 300, "at the end")
		assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
		assert.Empty(t, load.Refused())
		t.Logf("%d acknowledged records were read back", load.Acked())

		after, code := runMigrateCheck(t, c.Bootstrap())
		assert.Zero(t, code, "%+v", after.Findings)
		assert.Empty(t, after.Steps)
		for _, b := range after.Brokers {
			assert.Equal(t, []string{"barnabas", version[:3]}, []string{*b.Software, *b.Protocol})
		}
	})
}

// shell runs steps as an operator would, with barnabas on the path.
type shell struct{ bin, logs string }

func newShell(t *testing.T) shell {
	s := shell{t.TempDir(), t.TempDir()}
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(s.bin, "barnabas")))
	t.Cleanup(func() {
		// The pid file is missing if no step has started a broker.
		pids, _ := os.ReadFile(filepath.Join(s.logs, "kafkaServer.pid"))
		for line := range strings.FieldsSeq(string(pids)) {
			pid, err := strconv.Atoi(line)
			require.NoError(t, err)
			assert.NoError(t, syscall.Kill(pid, syscall.SIGKILL), "the broker has exited")
		}
		out, _ := os.ReadFile(filepath.Join(s.logs, "kafkaServer.out"))
		assert.NotContains(t, string(out), "Found damage")
		if t.Failed() {
			t.Logf("end of the Barnabas brokers' log:\n%s", out[max(0, len(out)-6000):])
		}
	})
	return s
}

func (s shell) run(t *testing.T, c *cluster.Cluster, step migrate.Step) {
	var b *cluster.Broker
	if step.Broker != nil {
		b = c.Brokers[*step.Broker-1]
	}
	out, err := s.script(t, b, strings.Join(step.Commands, " &&\n"))
	require.NoError(t, err, "%s:\n%s", step.Title, out)
}

// script runs commands with the variables of a broker's step, if b is not nil.
func (s shell) script(t *testing.T, b *cluster.Broker, commands string) (string, error) {
	cmd := exec.CommandContext(lane.Patience(t), "sh", "-xc", commands)
	cmd.Env, cmd.WaitDelay = append(os.Environ(), "PATH="+s.bin+":"+os.Getenv("PATH"), "LOG_DIR="+s.logs), time.Second
	if b != nil {
		cmd.Env = append(cmd.Env, "CONFIG="+configFile(b), fmt.Sprint("KAFKA_PID=", b.PID()))
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
