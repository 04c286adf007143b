package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/zkstate"
	"barnabas/zkstate/admin/audit"
)

func TestChangesByZnodeAreToldFromRequestsToAnyBroker(t *testing.T) {
	s := newSite(t, 2, "admin", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:admin",
		"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3") // so there is no internal topic
	var want []string
	logs := func(lines ...string) {
		t.Helper()
		want = append(want, lines...)
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			var got []string
			for id, found := range cluster.New(s.brokers).AuditEntries(t.Context(), map[int32]extension.AuditQuery{1: {}, 2: {}}) {
				for _, e := range found.Entries {
					got = append(got, fmt.Sprintf("%d %s %s %s %s [%s]%s", id, e.Via, e.Operation, e.Result, audit.ResourceOf(&e), strings.Join(e.Changes, "; "), e.Reason))
				}
			}
			assert.ElementsMatch(c, want, got)
		}, time.Minute, 20*time.Millisecond)
	}
	awaitReplicas := func(want string) {
		s.eventually(func() bool {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), s.brokers.Broker(1))
			return err == nil && len(m.Topics) == 1 && len(m.Topics[0].Partitions) == 2 && fmt.Sprint(m.Topics[0].Partitions[0].Replicas) == want
		})
	}
	configPath := zkstate.EntityPath(zkstate.TopicEntity, "t")
	retention := func(value string) []byte { return zkstate.EntityConfig{"retention.ms": value}.Encode() }
	notify := func(entity zkstate.EntityType, name string) {
		s.run(zkstate.CreateSequential(zkstate.ConfigChangesPath+"/config_change_", zkstate.ConfigChange{Type: entity, Name: name}.Encode()))
	}

	s.run(zkstate.Create(configPath, retention("100")))
	const topic = `{"version":3,"topic_id":"AAAAAAAAAAAAAAAAAAAABw","partitions":{"0":[2,1]%s}}`
	s.run(zkstate.Create(zkstate.TopicPath("t"), fmt.Appendf(nil, topic, "")))
	logs("1 znode CreateTopics done topic:t [partitions: (none) -> 1; replication.factor: (none) -> 2]",
		"1 znode AlterConfigs done topic:t [retention.ms: (none) -> 100]")

	for id := 2; id >= 1; id-- {
		_, err := s.brokers.Broker(id).Request(t.Context(), &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new(fmt.Sprint(id))}},
		}}})
		require.NoError(t, err)
	}
	s.run(zkstate.Set(configPath, retention("2"), zkstate.AnyVersion))
	notify(zkstate.TopicEntity, "t")
	logs("2 request AlterConfigs done topic:t [retention.ms: 100 -> 2]", "1 request AlterConfigs done topic:t [retention.ms: 2 -> 1]",
		"1 znode AlterConfigs done topic:t [retention.ms: 1 -> 2]")

	s.run(zkstate.Create(zkstate.EntityPath(zkstate.UserEntity, "a%20b"), zkstate.EntityConfig{"SCRAM-SHA-256": "s3cret"}.Encode()))
	notify(zkstate.UserEntity, "a%20b")
	logs("1 znode AlterConfigs done user:a b [SCRAM-SHA-256: (none) -> (hidden)]")

	pattern := zkstate.Resource{Type: zkstate.GroupResource, Name: "g", Prefixed: true}
	s.run(zkstate.Create(pattern.Path(), zkstate.EncodeACL([]zkstate.ACLEntry{{Principal: "User:x", Permission: "Allow", Operation: "Read", Host: "*"}}, 0)))
	s.run(zkstate.CreateSequential(pattern.ChangePath(), pattern.EncodeChange()))
	logs("1 znode CreateACLs done acl:Group:PREFIXED:g [add: Allow User:x to Read from *]")
	s.run(zkstate.Delete(pattern.Path(), zkstate.AnyVersion))
	s.run(zkstate.CreateSequential(pattern.ChangePath(), pattern.EncodeChange()))
	logs("1 znode DeleteACLs done acl:Group:PREFIXED:g [remove: Allow User:x to Read from *]")

	s.run(zkstate.Set(zkstate.TopicPath("t"), fmt.Appendf(nil, topic, `,"1":[1,2]`), zkstate.AnyVersion))
	logs("1 znode CreatePartitions done topic:t [partitions: 1 -> 2]")
	awaitReplicas("[2 1]")
	first := topicref.TopicPartition{Topic: "t"}
	s.run(zkstate.Create(zkstate.ReassignPartitionsPath, zkstate.EncodeReassignments([]zkstate.Reassignment{{TopicPartition: first, Replicas: []int32{1, 2}}})))
	logs("1 znode AlterPartitionReassignments requested topic:t [t-0: 2,1 -> 1,2]")
	awaitReplicas("[1 2]")
	s.run(zkstate.Create(zkstate.PreferredReplicaElectionPath, zkstate.EncodePreferredReplicaElection([]topicref.TopicPartition{first})))
	logs("1 znode ElectLeaders requested topic:t [t-0: 2 -> 1]")
	s.run(zkstate.Create(zkstate.DeleteTopicPath("t"), nil))
	logs("1 znode DeleteTopics requested topic:t []")
}
