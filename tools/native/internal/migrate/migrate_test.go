package migrate

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/urfave/cli/v2"

	"barnabas/config"
	"barnabas/internal/base/preflight"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/workflow/migrate"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { commandtest.Main(m) }

func start(t *testing.T, check migrate.Preflight) (c *commandtest.Cluster, logDir string) {
	c = commandtest.Of(func() *cli.Command { return Command(check) }).Start(t, commandtest.Config{})
	c.CreateTopic("orders", 1)
	return c, filepath.Join(c.Servers().Dir(), "broker-1")
}

func TestTheVerdictSetsTheExitCode(t *testing.T) {
	t.Parallel()
	c, logDir := start(t, nil)
	other, othersLogDir := start(t, nil)

	assert.Regexp(t, `^GO: cluster \S+; 0 blockers, 0 unknown, .* 1 `+other.Bootstrap+` barnabas - \S+ yes .*All brokers run Barnabas`,
		other.Must(0, "migrate check --log-dir", othersLogDir).Text())
	assert.Regexp(t, `^UNKNOWN: .*0 blockers, 1 unknown, .*logs_not_read`,
		c.Must(command.Incomplete, "migrate check --log-dir", filepath.Join(logDir, "absent")).Text())
	assert.Regexp(t, `^NO-GO: .*1 blocker, 0 unknown, .*logs_of_other_cluster`,
		c.Must(command.Unhealthy, "migrate check --log-dir", logDir, "--log-dir", othersLogDir).Text())
	assert.NotZero(t, c.Run("migrate check --zookeeper", zktest.Embedded(t).Addr()).Code, "it is not this cluster's")
	c.Must(command.WrongUsage, "migrate check --override broker.id=1")
	c.Must(command.WrongUsage, "migrate check --env-file", tooltest.TempFile(t, ""))
}

// This test is not parallel, because --env-file replaces the process's environment.
func TestAHostIsCheckedWithItsOverridesAndEnvironment(t *testing.T) {
	var seen []any
	report := &preflight.Report{BrokerID: 1}
	c, logDir := start(t, func(_ context.Context, v *config.Values, _ func(*zkstate.Client)) *preflight.Report {
		seen = []any{v.LogDirs(), os.Getenv("SITE")}
		return report
	})
	file := tooltest.TempFile(t, fmt.Sprintf("broker.id=1\nlog.dirs=%s\nlisteners=PLAINTEXT://%s\nzookeeper.connect=%s\n", t.TempDir(), c.Bootstrap, c.ZooKeeper))
	line := "migrate check --override log.dirs=" + logDir + " --env-file " + tooltest.TempFile(t, "SITE=east\nLOG_DIR="+t.TempDir()+"\n") + " --config "

	report.Add(preflight.Config, preflight.Refused, "a key store is missing")
	got := c.Must(command.Unhealthy, line+file)
	assert.Contains(t, got.Stdout, "(broker 1): Barnabas would not start: a key store is missing")
	assert.Equal(t, []any{[]string{logDir}, "east"}, seen)
	c.Must(command.Failed, line+filepath.Join(t.TempDir(), "absent"))
}

func TestAPastedStepEndsAtItsFirstFailure(t *testing.T) {
	swap := migrate.Step{Title: "Replace broker 1", Broker: new(int32(1)), Commands: []string{"check", "stop", "start"}, Rollback: []string{"kill", "restart"}}
	again := swap
	again.Title, again.Broker = "Replace broker 2", new(int32(2))
	var out strings.Builder
	(&migration{Report: &migrate.Report{Steps: []migrate.Step{swap, again}}}).Show(&out)

	assert.Regexp(t, `1\. Replace broker 1\.\n +check &&\n +stop &&\n +start\n.*bring Kafka back.*\n +kill &&\n +restart\n\n`+
		`2\. Replace broker 2\.\n +Run the commands of step 1 on its host\.\n$`, out.String())
}

// severities returns the severity of each rule that a check finds.
func severities(r commandtest.Result) map[string]string {
	var d struct {
		Findings []struct{ Rule, Severity string }
	}
	r.Decode(&d)
	found := map[string]string{}
	for _, f := range d.Findings {
		found[f.Rule] = f.Severity
	}
	return found
}

func TestAllowDowntimeAcceptsOfflinePartitionsAlsoInTheSteps(t *testing.T) {
	t.Parallel()
	s := commandtest.Of(func() *cli.Command { return Command(nil) }).At(t, startKafka(t, nil))

	assert.Equal(t, "blocker", severities(s.Run("migrate check -o json"))["offline_during_swap"])
	assert.Equal(t, "warning", severities(s.Run("migrate check --allow-downtime -o json"))["offline_during_swap"])
	const checkOfAStep = `migrate check .*--allow-downtime`
	assert.NotRegexp(t, checkOfAStep, s.Run("migrate check").Stdout)
	assert.Regexp(t, checkOfAStep, s.Run("migrate check --allow-downtime").Stdout)
}

// This test is not parallel, because --env-file replaces the process's environment.
func TestAssumeUnchangedAcceptsOnlyWhatCannotBeCompared(t *testing.T) {
	broker := startKafka(t, map[string]*string{"ssl.key.password": nil, "num.partitions": new("3")})
	check := func(context.Context, *config.Values, func(*zkstate.Client)) *preflight.Report {
		return &preflight.Report{}
	}
	s := commandtest.Of(func() *cli.Command { return Command(check) }).At(t, broker)
	file := tooltest.TempFile(t, fmt.Sprintf("broker.id=0\nlog.dirs=%s\nlisteners=PLAINTEXT://%s\nzookeeper.connect=%s\n"+
		"ssl.key.password=secret\nnum.partitions=4\n", t.TempDir(), broker, s.ZooKeeper))
	line := "migrate check -o json --env-file " + tooltest.TempFile(t, "LOG_DIR="+t.TempDir()+"\n") + " --config " + file

	found := severities(s.Run(line))
	assert.Equal(t, "unknown", found["config_not_compared"])
	found = severities(s.Run(line + " --assume-unchanged"))
	assert.Equal(t, "warning", found["config_not_compared"])
	assert.Equal(t, "blocker", found["config_file_differs"])
}
