package field

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// startWithTopic starts one broker with a record in the topics "tiered" and "plain".
func startWithTopic(t *testing.T) (*cluster.Broker, *zkstate.Client) {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		"log.retention.ms": "-1", "log.retention.check.interval.ms": "50", "zookeeper.session.timeout.ms": "60000",
	})
	b := c.Brokers[0]
	for _, topic := range []string{"tiered", "plain"} {
		createWritableTopic(t, b.Addr, topic, 1, 1)
		c.WaitWhole(t, topic, 1, 1)
		mustProduce(dial(t, b.Addr), topic, 0, batch{records: recordsAt(1, "record")})
	}
	return b, cluster.ConnectZooKeeper(t, c.ZooKeeper)
}

// setOverrides writes a topic's config as a Kafka broker with tiered storage would.
func setOverrides(t *testing.T, zk *zkstate.Client, topic string, c zkstate.EntityConfig) {
	require.NoError(t, zk.SetEntityConfig(lane.Patience(t), zkstate.TopicEntity, topic, c))
}

func filesBelow(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	}))
	return files
}

func fetchError(t *testing.T, b *cluster.Broker, topic string) error {
	resp := roundTrip[*kmsg.FetchResponse](dial(t, b.Addr), fetchRequest(11, topic, 0, 0, 1<<20))
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func TestAReplicaOfATieredTopicPreventsStartup(t *testing.T) {
	b, zk := startWithTopic(t)
	b.Stop(t)
	require.NoError(t, os.Mkdir(filepath.Join(b.Dir, "remote-log-index-cache"), 0o755))
	before := filesBelow(t, b.Dir)
	for _, copyDisabled := range []string{"true", "false"} {
		setOverrides(t, zk, "tiered", zkstate.EntityConfig{"remote.storage.enable": "true", "remote.log.copy.disable": copyDisabled})
		assert.Contains(t, failedStartLog(t, b), "topics with remote.storage.enable=true (tiered)")
		assert.Equal(t, before, filesBelow(t, b.Dir))
	}

	t.Run("as with Kafka", func(t *testing.T) {
		needApache(t)
		b.Become(cluster.Kafka(apacheVersion))
		defer b.Become(cluster.Barnabas)
		b.Start(t)
		assert.NotZero(t, b.ExitCode(t, 5*time.Minute))
		assert.Contains(t, b.LogTail(1<<20), "delete all topics with the property remote.storage.enable=true")
	})

	_, err := zk.One(lane.Patience(t), zkstate.Create(zkstate.DeleteTopicPath("tiered"), nil))
	require.NoError(t, err)
	b.Start(t)
	b.WaitReady(t)
	cluster.Eventually(t, patience, func() bool {
		node, _ := zk.One(lane.Patience(t), zkstate.Children(zkstate.TopicsPath))
		return slices.Equal(node.Children, []string{"plain"}) && fetchError(t, b, "plain") == nil
	}, "the tiered topic is deleted, and the other is served")
}

func TestAReplicaGoesOfflineWhenItsTopicBecomesTiered(t *testing.T) {
	b, zk := startWithTopic(t)
	setOverrides(t, zk, "tiered", zkstate.EntityConfig{"remote.storage.enable": "true", "retention.ms": "1"})
	cluster.Eventually(t, patience, func() bool {
		return describe(dial(t, b.Addr), "tiered").Topics[0].Partitions[0].Leader == -1
	}, "the partition has no leader")
	assert.ErrorIs(t, fetchError(t, b, "tiered"), kerr.KafkaStorageError)

	// Once the topic "plain" loses its first segment, retention is known to have run.
	const first = "00000000000000000000.log"
	setOverrides(t, zk, "plain", zkstate.EntityConfig{"retention.ms": "1"})
	cluster.Eventually(t, patience, func() bool {
		_, err := os.Stat(filepath.Join(b.Dir, "plain-0", first))
		return err != nil
	}, "retention runs")

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	require.NoError(t, err)
	defer client.Close()
	for _, change := range []kadm.AlterConfig{{Op: kadm.DeleteConfig}, {Op: kadm.SetConfig, Value: new("false")}} {
		change.Name = "remote.storage.enable"
		altered, err := kadm.NewClient(client).AlterTopicConfigs(lane.Patience(t), []kadm.AlterConfig{change}, "tiered")
		require.NoError(t, err)
		assert.ErrorIs(t, altered[0].Err, kerr.InvalidConfig)
	}
	b.Stop(t)
	assert.FileExists(t, filepath.Join(b.Dir, "tiered-0", first))
}

func TestANewReplicaOfATieredTopicStaysOffline(t *testing.T) {
	b, zk := startWithTopic(t)
	setOverrides(t, zk, "later", zkstate.EntityConfig{"remote.storage.enable": "true"})
	_, err := zk.One(lane.Patience(t), zkstate.Create(zkstate.TopicPath("later"), []byte(`{"version":1,"partitions":{"0":[1]}}`)))
	require.NoError(t, err)
	cluster.Eventually(t, patience, func() bool { return fetchError(t, b, "later") == kerr.KafkaStorageError }, "the replica is offline")
	assert.NoError(t, fetchError(t, b, "plain"))
	assert.NoDirExists(t, filepath.Join(b.Dir, "later-0"))

	b.Stop(t)
	assert.Contains(t, b.LogTail(1<<20), "the topic has remote.storage.enable=true")
	b.Start(t)
	b.WaitReady(t)
	cluster.Eventually(t, patience, func() bool { return fetchError(t, b, "later") == kerr.KafkaStorageError }, "the replica is offline again")
}
