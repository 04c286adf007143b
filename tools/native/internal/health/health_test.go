package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/diagnose/finding"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestTheStatusSetsTheExitCode(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 2, Configs: map[string]string{"min.insync.replicas": "1"}})
	c.CreateAssigned("orders", "1,2 1,2", "min.insync.replicas=2")
	c.CreateAssigned("single", "2")
	assert.Regexp(t, `^HEALTHY: controller [12], brokers 1,2 registered, 1,2 answering, 4 topics, 6 partitions \(0 offline, 0 under-replicated, 0 under min ISR\)`,
		c.Must(0, "health --wait --timeout 1m").Text())
	for _, line := range []string{"health --wait --watch 1s", "doctor --stall-time 0s", "doctor --stall-time 1m --timeout 1m"} {
		c.Must(command.WrongUsage, line)
	}

	refusal := c.Fail(commandtest.Requests{API: "DescribeConfigs"}, "TOPIC_AUTHORIZATION_FAILED")
	assert.Regexp(t, "^UNKNOWN: ", c.Must(command.Incomplete, "health").Stdout)
	c.Must(command.Incomplete, "doctor")
	refusal.Remove()

	c.StopBroker(2)
	c.Await(`^UNHEALTHY: controller 1, broker 1 registered, broker 1 answering, broker 2 down, 4 topics, 6 partitions \(1 offline, 5 under-replicated, 2 under min ISR\)`, "health")
	assert.Contains(t, c.Must(command.Unhealthy, "health -o json").Stdout, `"healthy": false`)
	c.Must(command.Unhealthy, "doctor")

	checks := c.Count(commandtest.Requests{API: "DescribeLogDirs"})
	waiting := c.Begin("health --wait")
	checks.Await()
	c.StartBroker(2)
	assert.Regexp(t, "^HEALTHY: ", waiting.Wait().Must(0).Stdout)
}

func TestOnlyDoctorReportsARiskAndItsCommandRemovesIt(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 2, Configs: map[string]string{"min.insync.replicas": "1"}})
	c.CreateAssigned("orders", "1")
	assert.NotContains(t, c.Must(0, "health --wait").Stdout, "single_replica")

	var d healthDocument
	c.Must(0, "doctor -o json").Decode(&d)
	at := slices.IndexFunc(d.Findings, func(f finding.Finding) bool { return f.Rule == "single_replica" })
	require.GreaterOrEqual(t, at, 0, "%+v", d.Findings)
	fix := d.Findings[at].Commands[0]
	require.Contains(t, fix, "--bootstrap-server "+c.Bootstrap)
	c.Must(0, strings.TrimPrefix(fix, "barnabas "))
	c.AwaitISRs("orders", "1,2")
	assert.NotContains(t, c.Run("doctor").Stdout, "single_replica")
}

func TestDoctorNamesTheConfigThatAGroupsRecordExceeds(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Configs: map[string]string{"message.max.bytes": "200"}})
	topic := strings.Repeat("t", 200)
	c.CreateTopic(topic, 1)
	c.Connect(kgo.ConsumerGroup("big"), kgo.ConsumeTopics(topic))
	c.Await(`group_rebalancing.*group big cannot complete a rebalance, because .* a batch of \d+ bytes is too large for max.message.bytes of topic __consumer_offsets`,
		"doctor")

	c.Must(0, "topic alter __consumer_offsets --config max.message.bytes=100000 --yes")
	c.Await("big", "group list --state stable")
	assert.NotContains(t, c.Run("doctor").Stdout, "cannot complete a rebalance")
}
