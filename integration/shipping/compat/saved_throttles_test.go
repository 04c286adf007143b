package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

const (
	leaderReplicas = "leader.replication.throttled.replicas"
	// This is version 1 of a throttle config that 1.4.0 saves. Every later release must read it.
	savedThrottleV1 = "barnabas.throttle.earlier.v1/" + leaderReplicas + "/orders/0/0:1+7:2"
)

func TestVersion1OfASavedThrottleIsRead(t *testing.T) {
	t.Parallel()
	p := preparePinned(t, nil)
	p.put("/config/brokers/<default>", `{"version":1,"config":{"`+savedThrottleV1+`":"1"}}`)
	p.put("/config/topics/orders", `{"version":1,"config":{"`+leaderReplicas+`":"*"}}`)
	p.put("/brokers/topics/orders", `{"version":3,"topic_id":"AAAAAAAAAAAAAAAAAAAABw","partitions":{"0":[1]}}`)
	p.start()
	cluster.Produce(t, newClient(t, []string{p.Addr}), cluster.Records("orders", 0, 1, []byte("v"))...)
	p.succeed("reassign", "watch")
	assert.Contains(t, p.get("/config/topics/orders"), `"`+leaderReplicas+`":"0:1,7:2"`)
	assert.NotContains(t, p.get("/config/brokers/<default>"), "barnabas.throttle.earlier")
}

// The commands have no home directory, so only the cluster knows the earlier list.
func TestEachVersionRestoresTheThrottleThatTheOtherHasSaved(t *testing.T) {
	newestRelease(t, func(t *testing.T, old *release, current tree) {
		// Any further entry makes this list too long for the protocol.
		var entries []string
		for id := 10000; id < 14096; id++ {
			entries = append(entries, fmt.Sprintf("%d:1", id))
		}
		earlier := strings.Join(entries, ",")
		require.Len(t, earlier, 32767)

		c := startSmallClusterWith(t, old.tree, 2, map[string]string{"replica.fetch.max.bytes": "1000"})
		c.restartAs(t, c.Brokers[1], current)
		c.createOn(t, "orders", nil, c.Brokers[0])
		for batch := range 10 { // each batch needs its own fetch, which the throttle delays
			c.produce(t, "orders", 10*batch, 10*batch+10)
		}
		plan := filepath.Join(t.TempDir(), "plan.json")
		require.NoError(t, os.WriteFile(plan, []byte(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2]}]}`), 0o644))
		expect := func(want string, s swap) {
			cluster.Eventually(t, patience, func(try *assert.CollectT) {
				described, err := c.admin().DescribeTopicConfigs(t.Context(), "orders")
				require.NoError(try, err)
				configs := map[string]string{}
				for _, config := range described[0].Configs {
					configs[config.Key] = config.MaybeValue()
				}
				assert.True(try, configs[leaderReplicas] == want, "%s: the list has %d bytes", s, len(configs[leaderReplicas]))
			})
		}
		for _, s := range old.swaps(current) {
			c.must(t, s.from, "kafka-reassign-partitions", "--bootstrap-server", c.Bootstrap(), "--execute", "--throttle", "1", "--reassignment-json-file", plan)
			c.must(t, s.from, "config", "set", "topic", "orders", leaderReplicas+"="+earlier)
			expect(earlier, s)
			c.must(t, s.from, "reassign", "throttle", "2")
			expect("*", s)
			c.must(t, s.to, "reassign", "cancel", "--all", "--yes")
			expect(earlier, s)
		}
	})
}
