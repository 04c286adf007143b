package interop

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// ZooKeeper is lost twice: Kafka starts on what was recovered from the logs of Barnabas, and Barnabas on
// what was recovered from those of a killed Kafka.
func TestBothBrokersStartOnARecoveredZooKeeper(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{"auto.create.topics.enable": "false"})
	b := c.Brokers[0]
	var topicID kadm.TopicID
	appendOne := func(offset int64) {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.UnknownTopicRetries(-1))
		require.NoError(t, err)
		defer client.Close()
		if offset == 0 {
			created, err := kadm.NewClient(client).CreateTopic(lane.Patience(t), 1, 1, nil, "kept")
			require.NoError(t, err)
			topicID = created.ID
		}
		c.WaitWhole(t, "kept", 1, 1)
		r, err := client.ProduceSync(lane.Patience(t), &kgo.Record{Topic: "kept"}).First()
		require.NoError(t, err)
		require.Equal(t, offset, r.Offset, "a new producer is not taken for the previous one")
		topics, err := kadm.NewClient(client).ListTopics(lane.Patience(t), "kept")
		require.NoError(t, err)
		require.Equal(t, topicID, topics["kept"].ID)
	}
	appendOne(0)
	for i, program := range []cluster.Program{cluster.Kafka("3.9.1"), cluster.Barnabas} {
		b.Kill(t)
		empty, report := zktest.Embedded(t).Addr(), filepath.Join(t.TempDir(), "report.json")
		for _, args := range [][]string{
			{"recover", "scan", "--config", filepath.Join(filepath.Dir(b.Dir), "server.properties"), "--save", report},
			{"recover", "zookeeper", "--zookeeper", empty + "/kafka", "--brokers", "1", "--yes", report},
		} {
			out, err := exec.Command(cluster.Binary(t), args...).CombinedOutput()
			require.NoError(t, err, "%s", out)
		}
		b.Set("zookeeper.connect", empty+"/kafka")
		b.Become(program)
		b.Start(t)
		b.WaitReady(t)
		appendOne(int64(i + 1))
	}
}
