package manual

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zkstamp"
	"barnabas/zkstate/zktest"
)

// Broker 2 has acknowledged records alone, and is killed before it checkpoints their high watermark.
// ZooKeeper is recovered without it, and new records get the same offsets.
func TestABrokerThatARecoveryHasLeftOutKeepsItsLastRecords(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	for _, recoveredAgain := range []bool{true, false} {
		t.Run(map[bool]string{true: "recovered again", false: "started anyway"}[recoveredAgain], func(t *testing.T) {
			t.Parallel()
			c := cluster.Start(t, zktest.Embedded(t).Addr(), 2, map[string]string{
				"replica.high.watermark.checkpoint.interval.ms": "3600000", "controlled.shutdown.retry.backoff.ms": "50", "zookeeper.session.timeout.ms": "18000",
			})
			s := siteOf(t, c, c.Seeds(), "")
			kept, forgotten := c.Brokers[0], c.Brokers[1]
			scan := func(b *cluster.Broker, report string) {
				s.shell("barnabas recover scan --config " + filepath.Join(filepath.Dir(b.Dir), "server.properties") + " --save " + report)
			}
			produce := func(value string) {
				client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.UnknownTopicRetries(-1))
				require.NoError(t, err)
				defer client.Close()
				cluster.Produce(t, client, &kgo.Record{Topic: "orders", Value: []byte(value)})
			}
			cluster.CreateTopicOn(t, c, "orders", [][]int32{{2, 1}})
			c.WaitWhole(t, "orders", 1, 2)
			produce("on-both")
			kept.Stop(t)
			produce("only-on-2")
			forgotten.Kill(t)

			c.ZooKeeper = zktest.Embedded(t).Addr()
			kept.Set("zookeeper.connect", c.ZooKeeper)
			forgotten.Set("zookeeper.connect", c.ZooKeeper)
			scan(kept, "first.json")
			s.shell("barnabas recover zookeeper --brokers 1 first.json --yes")
			kept.Start(t)
			kept.WaitReady(t)
			produce("after-the-recovery")
			forgotten.Start(t)
			require.NotZero(t, forgotten.ExitCode(t, patience))
			require.Contains(t, forgotten.LogTail(4000), "barnabas recover")

			if recoveredAgain {
				kept.Stop(t)
				scan(kept, "broker-1.json")
				scan(forgotten, "broker-2.json")
				assert.Contains(t, s.shell("barnabas recover zookeeper --brokers 1,2 broker-*.json --leader orders-0=1 --yes"), "Broker 2 has offsets 1 to 1 of orders-0")
				kept.Start(t)
			} else {
				require.NoError(t, os.Remove(filepath.Join(forgotten.Dir, zkstamp.File)))
			}
			forgotten.Start(t)
			c.WaitTogether(t)
			if recoveredAgain {
				s.shell("until barnabas health -o json | grep 'orders-0 (records from offset 1 on may be lost.*after barnabas recover'; do sleep 0.1; done")
			} else {
				s.shell(`echo '{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2]}]}' >plan.json
				barnabas reassign run plan.json --wait`)
			}
			c.WaitWhole(t, "orders", 1, 2)
			quarantine := filepath.Join(forgotten.Dir, "orders-0", "quarantine")
			assert.Contains(t, s.shell("barnabas log dump --records "+quarantine), "only-on-2")
			assert.Contains(t, forgotten.LogTail(1<<20), "that the leader does not have in "+quarantine)
			s.shell("until barnabas doctor --stall-time 1s -o json | grep -q quarantine_not_empty; do sleep 0.1; done")
		})
	}
}
