package neighbours

import (
	"encoding/json"
	"strconv"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// playZnodes does what ZooKeeper-based managers (topicctl, kafka-kit's autothrottle, CMAK) do. They
// write configs and change notifications, add partitions to a topic's znode, create the znodes for
// reassignments, elections and deletions, and poll partition states. Their JSON key order and
// notifications can differ from Kafka's.

func playZnodes(s *scenario) {
	const topic = "written"
	s.create(s.T, topic, [][]int32{{1, 2}, {2, 3}})
	s.fill(s.T, topic, 2)

	s.writeEntityConfig("topics", topic, `{"config":{"retention.ms":"3600000","cleanup.policy":"compact,delete"},"version":1}`)
	cluster.Eventually(s, patience, func() bool { return s.configValue(0, topic, "retention.ms") == "3600000" }, "the topic's settings are known")
	s.noteTopicZnodes(topic, 2, 2)

	s.writeEntityConfig("brokers", "2", `{"config":{"leader.replication.throttled.rate":"50000000","follower.replication.throttled.rate":"50000000"},"version":1}`)
	s.writeEntityConfig("topics", topic, `{"config":{"leader.replication.throttled.replicas":"0:1,0:2,1:2,1:3","follower.replication.throttled.replicas":"0:3,1:1"},"version":1}`)
	cluster.Eventually(s, patience, func() bool {
		return s.configValue(2, "", "follower.replication.throttled.rate") == "50000000"
	}, "the throttle is known")

	s.rewrite("/brokers/topics/"+topic, func(node map[string]any) { node["partitions"].(map[string]any)["2"] = []int{3, 1} })
	s.noteTopicZnodes(topic, 3, 2)

	s.put(zkstate.ReassignPartitionsPath, `{"partitions":[{"partition":0,"replicas":[3,2],"topic":"written"},{"partition":1,"replicas":[1,3],"topic":"written"},{"partition":0,"replicas":[1],"topic":"nowhere"}],"version":1}`)
	s.noteTopicZnodes(topic, 3, 2)
	s.put(zkstate.ReassignPartitionsPath, `{"version":1,"partitions":[{"topic":"written","partition":0,"replicas":[2,3]},{"topic":"written","partition":2,"replicas":[1,3]}]}`)
	s.noteTopicZnodes(topic, 3, 2)
	s.put(zkstate.PreferredReplicaElectionPath, `{"version":1,"partitions":[{"topic":"written","partition":0},{"topic":"written","partition":1},{"topic":"written","partition":2},{"topic":"nowhere","partition":0}]}`)
	s.noteTopicZnodes(topic, 3, 2)

	s.writeEntityConfig("brokers", "2", `{"config":{},"version":1}`)
	cluster.Eventually(s, patience, func() bool {
		return s.configValue(2, "", "follower.replication.throttled.rate") != "50000000"
	}, "the throttle is gone")
	s.put("/admin/delete_topics/"+topic, "")
	cluster.Eventually(s, patience, func() bool { return s.node("/brokers/topics/"+topic) == "none" }, "the topic is gone")
	s.awaitNoPendingAdminOps()
	s.note("its settings then", s.node("/config/topics/"+topic))
}

// writeEntityConfig creates or replaces an entity's configs, and writes a change notification.
func (s *scenario) writeEntityConfig(kind, name, settings string) {
	s.Helper()
	path := "/config/" + kind + "/" + name
	if s.node(path) == "none" {
		s.put(path, settings)
	} else {
		s.do(zkstate.Set(path, []byte(settings), zkstate.AnyVersion))
	}
	s.do(zkstate.CreateSequential("/config/changes/config_change_", []byte(`{"version":2,"entity_path":`+strconv.Quote(kind+"/"+name)+`}`)))
}

// rewrite changes a znode as a tool that knows only some of its fields would.
func (s *scenario) rewrite(path string, change func(node map[string]any)) {
	s.Helper()
	read := s.do(zkstate.Get(path))
	var node map[string]any
	require.NoError(s, json.Unmarshal(read.Data, &node))
	change(node)
	s.do(zkstate.Set(path, []byte(marshalled(node)), read.Stat.Version))
}

// configValue returns one config of a topic or a broker, as the brokers describe it.
func (s *scenario) configValue(broker int32, topic, name string) string {
	s.Helper()
	var found kadm.ResourceConfigs
	var err error
	if topic != "" {
		found, err = s.admin.DescribeTopicConfigs(lane.Patience(s), topic)
	} else {
		found, err = s.admin.DescribeBrokerConfigs(lane.Patience(s), broker)
	}
	require.NoError(s, err)
	require.Len(s, found, 1)
	for _, c := range found[0].Configs {
		if c.Key == name {
			return c.MaybeValue()
		}
	}
	return ""
}

func (s *scenario) do(op zkstate.Op) zkstate.Result {
	s.Helper()
	results, err := s.tree.Do(lane.Patience(s), []zkstate.Op{op})
	require.NoError(s, err)
	require.NoError(s, results[0].Err, "%v %s", op.Kind, op.Path)
	return results[0]
}
