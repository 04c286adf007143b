package states

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
	admin "barnabas/tools/cluster"
	"barnabas/zkstate"
)

// Tools that write to ZooKeeper can store a list of throttled replicas of more than 32,767 bytes.
func TestCommandsWorkOnATopicWithATooLongListOfThrottledReplicas(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	const key = admin.LeaderThrottleReplicas
	var entries []string
	for partition := range 7000 {
		entries = append(entries, fmt.Sprintf("%d:1", partition))
	}
	list := strings.Join(entries, ",")
	site := newSite(t)
	wide := func(t *testing.T, name string) *scene {
		s := site.scene(t, name)
		s.createTopic(name, "1:2:3")
		require.NoError(t, s.zk.SetEntityConfig(t.Context(), zkstate.TopicEntity, name, zkstate.EntityConfig{key: list, "max.message.bytes": "7200001"}))
		writePlan(s)
		return s
	}
	kept, removed := znodeHas(topicConfig, list), znodeLacks(topicConfig, key)
	const plan = "--reassignment-json-file plan.json"
	for i, c := range []struct {
		line   string
		result check
	}{
		{"topic describe $N -o json", printed("6999:1")},
		{"config get topic $N -o json", printed("6999:1")},
		{"kafka-topics $KAFKA --describe --topic $N", printed("6999:1")},
		{"kafka-configs $KAFKA --describe --topic $N", printed("6999:1")},
		{"topic alter $N --config max.message.bytes=7200003", all(kept, znodeHas(topicConfig, "7200003"))},
		{"kafka-configs $KAFKA --alter --topic $N --add-config max.message.bytes=7200003", all(kept, znodeHas(topicConfig, "7200003"))},
		{"export --topic $N > cluster.yaml && barnabas diff cluster.yaml && sed -i 's/7200001/7200003/' cluster.yaml && barnabas apply cluster.yaml --yes",
			all(kept, znodeHas(topicConfig, "7200003"))},
		{"backup run $PWD --topic $N --once && barnabas backup restore $PWD --topic $N --as $N-copy --yes",
			znodeHas("/config/topics/$N-copy", "7200001")},
		{"reassign run plan.json --throttle 100MB/s --yes", all(kept, now(replicasOf(0, 4, 2, 3)))},
		{"config unset topic $N " + key + " --yes", removed},
		{"kafka-configs $KAFKA --alter --topic $N --delete-config " + key, removed},
		{"reassign run plan.json --yes && barnabas kafka-reassign-partitions $KAFKA --verify " + plan, removed},
		{"reassign throttle off --yes", removed},
	} {
		t.Run(c.line, func(t *testing.T) {
			s := wide(t, fmt.Sprint("wide", i))
			require.NoError(t, c.result(s, s.must("barnabas "+c.line)))
		})
	}

	t.Run("mirror", func(t *testing.T) {
		s := site.scene(t, "mirrored")
		writeMirror(s)
		s.must("barnabas kafka-configs --zookeeper " + s.other().ZooKeeperAddr() + " --alter --topic $N-copy --add-config '" + key + "=[" + list + "]'")
		s.must("barnabas mirror create mirror.yaml")
		s.eventually(func() error { return endOffset("$N-copy", 2)(s, "") })
	})

	// A client that gets no list is in the position of our tools on a broker that runs Kafka.
	t.Run("Java's client", func(t *testing.T) {
		s := wide(t, "unread")
		s.createTopic("narrow", "1:2:3")
		java := admin.New(s.newClient(t, "admin", kgo.SoftwareNameAndVersion("apache-kafka-java", "3.9.1")))
		_, err := java.TopicConfig(t.Context(), s.name)
		require.ErrorIs(t, err, kerr.UnknownServerError)
		topics, err := java.ThrottledTopics(t.Context())
		require.NoError(t, err)
		require.Contains(t, topics, s.name)
		require.NotContains(t, topics, "narrow")
		require.NoError(t, java.EndThrottles(t.Context(), topics, nil))
		require.NoError(t, removed(s, ""))
	})
}
