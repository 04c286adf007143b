package consumergroups

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func TestGroupConfigsApplyOnEveryCoordinator(t *testing.T) {
	c := start(t, 2)
	at, cl, ctx := clusterTools(c.Bootstrap()), connect(t, c), testContext(t)
	const group = "a/b"                       // the slash must be escaped in a znode name
	joinByHeartbeat(t, cl, "other", "m", nil) // creates __consumer_offsets
	// expect asks every running broker directly, because the client would keep a stopped
	// coordinator in its cache.
	expect := func(intervalMs int32) {
		t.Helper()
		cluster.Eventually(t, patience, func(t *assert.CollectT) {
			got := map[string]int32{}
			for i, b := range c.Brokers {
				for _, name := range []string{group, "other"} {
					if !b.Running() {
						continue
					}
					resp, err := firstHeartbeat(name, "m").RequestWith(ctx, cl.Broker(i+1))
					if err == nil && resp.ErrorCode == 0 {
						got[name] = resp.HeartbeatIntervalMillis
					}
				}
			}
			require.Equal(t, map[string]int32{group: intervalMs, "other": 200}, got)
		})
	}
	alter := func(change string) {
		t.Helper()
		out, code := at.run(t, "kafka-configs --alter --group "+group+" "+change)
		require.Zero(t, code, out)
	}
	c.WaitWhole(t, "__consumer_offsets", 2, 2)
	expect(200)
	alter("--add-config consumer.heartbeat.interval.ms=700")
	expect(700)
	// Restart both brokers in turn, so that each is the coordinator while the other is down.
	for _, b := range c.Brokers {
		b.Stop(t)
		expect(700)
		b.Start(t)
		b.WaitReady(t)
		c.WaitWhole(t, "__consumer_offsets", 2, 2)
	}
	alter("--delete-config consumer.heartbeat.interval.ms")
	expect(200)
}

func TestConsumingToolsMetricsAndTheHandbackCheck(t *testing.T) {
	c := start(t, 1)
	at, b, metrics := clusterTools(c.Bootstrap()), c.Brokers[0], fmt.Sprint("127.0.0.1:", lane.Port(t))
	reconfigure := func(name, value string) {
		b.Stop(t)
		b.Set(name, value)
		b.Start(t)
		b.WaitReady(t)
		c.WaitWhole(t, "in", partitions, 1)
	}
	b.Set("group.consumer.min.session.timeout.ms", "500")
	reconfigure("barnabas.metrics.listener", metrics)
	adm, ctx := kadm.NewClient(connect(t, c)), testContext(t)
	verifiable := fmt.Sprint("kafka-verifiable-consumer --topic in --group-protocol consumer --group-remote-assignor range --max-messages ", records, " --group-id ")
	console := fmt.Sprint("kafka-console-consumer --topic in --from-beginning --command-property group.protocol=consumer --max-messages ", records, " --group ")

	assert.NotContains(t, at.output(t, "doctor"), "consumer_protocol_")
	assert.NotContains(t, at.output(t, console+"console"), "classic protocol")
	assert.Regexp(t, `(?s)startup_complete.*partitions_assigned.*"success":true.*partitions_revoked.*shutdown_complete`, at.output(t, verifiable+"verifiable"))
	awaitCommitted(t, c, "verifiable")
	assert.Regexp(t, `console +Consumer *\nverifiable +Consumer`, at.output(t, "kafka-consumer-groups --list --type"))

	assert.Contains(t, at.output(t, "kafka-configs --alter --group brief --add-config consumer.session.timeout.ms=500,consumer.heartbeat.interval.ms=500"), "must be greater than")
	assert.Contains(t, at.output(t, "kafka-configs --alter --group brief --add-config consumer.session.timeout.ms=500"), "Completed")
	cluster.Eventually(t, patience, func(t *assert.CollectT) { require.Contains(t, b.LogTail(1<<20), `consumer.session.timeout.ms=500\"`) })
	joinByHeartbeat(t, connect(t, c), "brief", "silent", nil)
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		resp, err := http.Get("http://" + metrics + "/metrics")
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		for _, series := range []string{`group_count{protocol="consumer"} 3`, `group_count{protocol="classic"} 0`, `consumer_group_count{state="Empty"} 3`} {
			require.Contains(t, string(text), "\nkafka_server_group_coordinator_metrics_"+series+"\n")
		}
		require.Regexp(t, `_consumer_group_rebalance_count ([6-9]|\d\d)\n`, string(text), "a join and a leave in each group")
	})

	deleted, err := adm.DeleteGroups(ctx, "console", "verifiable", "brief")
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	at.awaitFinding(t, "consumer_protocol_records")

	reconfigure(protocols, "classic")
	c.WaitWhole(t, "__consumer_offsets", 2, 1)
	at.awaitFinding(t, "consumer_protocol_records")
	assert.Contains(t, at.output(t, "kafka-configs --describe --group brief"), "does not support group configs")
	refused := at.output(t, verifiable+"refused")
	assert.Contains(t, refused, "UnsupportedVersionException")
	assert.NotContains(t, refused, "partitions_assigned")
	assert.Contains(t, at.output(t, console+"fallback"), "using the classic protocol")
	awaitCommitted(t, c, "fallback")
	assert.Contains(t, at.output(t, "group describe fallback --output json"), `"type": "classic"`)
	b.Stop(t)
	out, _ := run(t, cluster.Binary(t), "log", "verify", "--no-start", b.Dir)
	assert.Contains(t, out, "prepare-handback")
}
