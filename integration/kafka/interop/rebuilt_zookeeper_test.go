package interop

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/zkstamp"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// ZooKeeper's data is lost, and an operator re-creates the topics over the existing logs. Leader
// epochs then restart in the middle of a segment.
func TestLogsAreReusedAfterZooKeepersDataIsLost(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]cluster.Program{"barnabas": cluster.Barnabas, "kafka": cluster.Kafka("3.9.1")} {
		t.Run(name, func(t *testing.T) {
			c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{program}, map[string]string{"zookeeper.session.timeout.ms": shortSession, "auto.create.topics.enable": "false"})
			b := c.Brokers[0]
			appendOne := func(create bool) int64 {
				b.WaitReady(t)
				opts := []kgo.Opt{kgo.SeedBrokers(b.Addr)}
				if name == "kafka" { // it allocates the old producer ids again
					opts = append(opts, kgo.DisableIdempotentWrite())
				}
				client, err := kgo.NewClient(append(opts, kgo.UnknownTopicRetries(-1))...)
				require.NoError(t, err)
				defer client.Close()
				if create {
					_, err = kadm.NewClient(client).CreateTopic(lane.Patience(t), 1, 1, nil, "kept")
					require.NoError(t, err)
				}
				c.WaitWhole(t, "kept", 1, 1)
				r, err := client.ProduceSync(lane.Patience(t), &kgo.Record{Topic: "kept"}).First()
				require.NoError(t, err)
				return r.Offset
			}
			require.EqualValues(t, 0, appendOne(true))
			b.Stop(t)
			zk := connect(t, c.ZooKeeper)
			defer zk.Close()
			_, err := zk.One(lane.Patience(t), zkstate.Set(zkstate.PartitionStatePath("kept", 0), []byte(`{"controller_epoch":1,"leader":1,"version":1,"leader_epoch":7,"isr":[1]}`), -1))
			require.NoError(t, err)
			b.Start(t)
			require.EqualValues(t, 1, appendOne(false))
			b.Stop(t)

			rebuilt := zktest.Embedded(t).Addr()
			b.Set("zookeeper.connect", rebuilt)
			require.NoError(t, os.Remove(filepath.Join(b.Dir, "meta.properties")))
			require.NoError(t, os.RemoveAll(filepath.Join(b.Dir, zkstamp.File)))
			require.NoError(t, os.Remove(filepath.Join(b.Dir, "kept-0", "partition.metadata")))
			b.Start(t)
			require.EqualValues(t, 2, appendOne(true))
			b.Kill(t)
			waitUnregistered(t, rebuilt, b.ID)
			b.Start(t)
			require.EqualValues(t, 3, appendOne(false), "recovery keeps what the lower epoch wrote")
		})
	}
}
