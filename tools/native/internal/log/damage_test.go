package log

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/connect"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/health"
	"barnabas/zkstate"
	"barnabas/zkstate/zkaccess"
)

// refusal stops the commands to a broker's scrubber, which this API carries.
var refusal = commandtest.Requests{API: "AlterReplicaLogDirs"}

// corrupt changes the value of one of the records that Produce has written to partition 0.
func corrupt(t *testing.T, c *commandtest.Cluster, broker int, topic string) {
	path := filepath.Join(c.Servers().Dir(), fmt.Sprint("broker-", broker), topic+"-0", "00000000000000000000.log")
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("w"), int64(bytes.Index(data, []byte("v0"))))
	require.NoError(t, err)
}

func withRecords(t *testing.T, brokers int) *commandtest.Cluster {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: brokers, Configs: map[string]string{"barnabas.scrub.enable": "false"}})
	for _, topic := range []string{"orders", "orders-eu"} {
		c.CreateTopic(topic, 2)
		c.Produce(topic, 0, 1)
		c.Produce(topic, 0, 1)
	}
	return c
}

func TestAScrubChecksOnlyTheSelectedReplicas(t *testing.T) {
	c := withRecords(t, 2)
	corrupt(t, c, 2, "orders")
	for _, missing := range []string{"--topic order", "--topic orders:2", "--broker 7"} {
		c.Must(command.NotFound, "log scrub "+missing)
	}
	assert.Equal(t, []string{"not done", "not done"}, c.Must(0, "log scrub --dry-run -o json").Outcomes())
	for _, healthy := range []string{"--broker 1", "--topic orders-eu", "--topic orders:1"} {
		var d scrubDocument
		c.Must(0, "log scrub -o json "+healthy).Decode(&d)
		for _, b := range d.Brokers {
			assert.Zero(t, *b.Found, healthy)
		}
	}
	assert.Regexp(t, `LEFT 2 2 \d+ B 1 1 \d+ 0$`, c.Must(0, "log scrub --broker 2 --topic orders --repair-wait 1m").Text())

	require.NoError(t, c.Servers().Stop(c.Context(), 2))
	c.Must(command.Incomplete, "log scrub --topic orders --dry-run")
	assert.Contains(t, c.Must(command.Incomplete, "log scrub --topic orders").Stdout, "Not checked on broker 2")
}

func TestAScrubRepairsDamageAndHealthTellsOfIt(t *testing.T) {
	c := withRecords(t, 2)
	other := commandtest.Of(health.Command).At(t, c.Bootstrap)
	scrub := func(code command.Exit, flags string) (d scrubDocument) {
		c.Must(code, "log scrub -o json --repair-wait 1m "+flags).Decode(&d)
		return d
	}
	other.Await(`Last complete scrub: never \(brokers 1,2\)`, "health")
	assert.Equal(t, new(true), scrub(0, "").Sound)
	other.Await(`Last complete scrub: \d`, "health")
	assert.NotContains(t, other.Run("health").Stdout, "never")
	c.Must(command.NotFound, "log scrub --topic orders --partition 2")

	corrupt(t, c, 2, "orders")
	d := scrub(0, "--broker 2 --topic orders --rate 1MB/s")
	require.Len(t, d.Brokers, 1)
	assert.Equal(t, "2 1 1", fmt.Sprint(*d.Brokers[0].Replicas, *d.Brokers[0].Found, *d.Brokers[0].Repaired))
	other.Await("^HEALTHY: .*damage_repaired", "health")

	c.StopBroker(2)
	d = scrub(command.Incomplete, "--topic orders")
	assert.Nil(t, d.Sound)
	assert.Nil(t, d.Brokers[1].Found)
}

func TestSkipFailsIfOneReplicaRefuses(t *testing.T) {
	c := withRecords(t, 2)
	c.AwaitISRs("orders", "1,2 1,2")
	corrupt(t, c, 1, "orders")
	corrupt(t, c, 2, "orders")
	c.Await("orders-0 0-0 no good copy .* orders-0 0-0 no good copy", "log scrub --topic orders")
	c.Fail(commandtest.Requests{API: refusal.API, Broker: 2}, "CLUSTER_AUTHORIZATION_FAILED")

	assert.Equal(t, []string{"done", "failed"}, c.Must(command.Failed, "log skip --topic orders:0 --offsets 0 --force --yes -o json").Outcomes())
}

func TestSkipGivesUpOnlyTheNamedRange(t *testing.T) {
	c := withRecords(t, 1)
	corrupt(t, c, 1, "orders")
	corrupt(t, c, 1, "orders-eu")
	c.Await("orders-0 0-0 no good copy .* orders-eu-0 0-0 no good copy|orders-eu-0 0-0 no good copy .* orders-0 0-0 no good copy", "log scrub")
	const skip = "log skip --topic orders:0 --offsets 0 "
	c.Must(command.WrongUsage, skip)
	c.Must(command.WrongUsage, "log skip --topic orders:0 --offsets 0,000 --yes")
	c.Must(command.NotFound, "log skip --topic orders:0 --offsets 0-1 --yes --force")
	c.Must(command.NotFound, "log skip --topic orders:1 --offsets 0 --yes")
	c.Must(0, skip+"--dry-run")
	refused := c.Fail(refusal, "CLUSTER_AUTHORIZATION_FAILED")
	assert.Equal(t, []string{"failed"}, c.Must(command.Failed, skip+"--yes -o json").Outcomes())
	refused.Remove()
	c.Must(command.Unhealthy, "log scrub --topic orders")

	assert.Equal(t, []string{"done"}, c.Must(0, skip+"--yes -o json").Outcomes())
	c.Must(0, "log scrub --topic orders")
	assert.Equal(t, []string{"v0"}, c.Values("orders", 0))
	c.Must(command.Unhealthy, "log scrub --topic orders-eu")
}

func TestClearLossClearsOnlyTheNamedTopic(t *testing.T) {
	c := withRecords(t, 1)
	c.CreateTopic("payments", 2)
	zk, err := connect.OpenZooKeeper(c.ZooKeeper, zkaccess.Access{}, false, time.Minute, time.Minute)
	require.NoError(t, err)
	defer zk.Close()
	const path = "/cluster/barnabas_losses"
	const loss = `{"version":1,"elections":[{"partition":1,"time":1796000000000,"cause":"timed","leader":1,"leader_epoch":7,"end":20,"committed":25}]}`
	_, _ = zk.One(c.Context(), zkstate.Create(path, nil)) // the controller may have created it
	for _, topic := range c.Topics() {
		_, err := zk.One(c.Context(), zkstate.Create(path+"/"+topic, []byte(loss)))
		require.NoError(t, err)
	}
	left := func() []string {
		r, err := zk.One(c.Context(), zkstate.Children(path))
		require.NoError(t, err)
		return r.Children
	}
	for _, flags := range []string{"--yes", "--all --topic orders --yes", "--all"} {
		c.Must(command.WrongUsage, "log clear-loss "+flags)
	}
	c.Must(command.NotFound, "log clear-loss --topic order --yes")
	assert.Regexp(t, "^orders-1 clear 2026-11-30T00:53:20Z: ", c.Must(0, "log clear-loss --topic orders --dry-run -o json").Changes()[0])
	c.Must(0, "log clear-loss --all --dry-run")
	require.Len(t, left(), 3)

	c.Must(0, "log clear-loss --topic orders --yes")
	assert.ElementsMatch(t, []string{"orders-eu", "payments"}, left())
	refused := c.Fail(commandtest.Requests{API: refusal.API, After: 1}, "CLUSTER_AUTHORIZATION_FAILED")
	assert.Equal(t, []string{"done", "failed"}, c.Must(command.Failed, "log clear-loss --all --yes -o json").Outcomes())
	assert.Equal(t, []string{"payments"}, left())
	refused.Remove()
	c.Must(0, "log clear-loss --all --yes")
	assert.Empty(t, left())
}
