package consumergroups

import (
	"fmt"
	"slices"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

// playRegex checks a regex subscription while topics are created and deleted. The regex must match
// the whole topic name. Kafka resolves it again at most every ten seconds.
func playRegex(s *script) {
	s.resizeTopics(map[string]int32{"logs-a": 1, "logs-b": 2, "old-logs-a": 1, "logs-a.dead": 1})
	m := newMember("regex", "m", nil)
	m.SubscribedTopicRegex = new(`(?i)LOGS-\pL`)
	expect := func(topics ...string) {
		s.converge([]*heartbeat{m}, slices.Values(topics))
		s.note("%v", s.ownedPartitions(m))
	}
	expect("logs-a", "logs-b")
	s.deleteOffset("regex", "logs-a")
	s.deleteOffset("regex", "old-logs-a")
	s.resizeTopics(map[string]int32{"logs-a": 0, "logs-b": 3, "logs-c": 1})
	expect("logs-b", "logs-c")
	m.SubscribedTopicRegex, m.SubscribedTopicNames = new(""), []string{"old-logs-a"}
	expect("old-logs-a")
	for _, expr := range []string{`(?=a)`, `(a)\1`, `a{1001}`, `[`, `*`} {
		m.SubscribedTopicRegex = &expr
		s.note("%s: %s", expr, errorName(s.heartbeatAndApply(m).ErrorCode))
	}
}

// playBugsFixedAfterKafka40 covers cases that Kafka 4.0 got wrong.
func playBugsFixedAfterKafka40(s *script) {
	s.resizeTopics(map[string]int32{"later-a": 2, "later-b": 2})
	beat := func(what string, m *heartbeat) {
		resp := s.heartbeatAndApply(m)
		s.note("%s: %s, epoch %d, owns %v", what, errorName(resp.ErrorCode), resp.MemberEpoch, s.ownedPartitions(m))
	}
	// KAFKA-19431: a member unsubscribes before it has confirmed a revocation.
	a, b := newMember("unsubscribe", "a", nil, "later-a", "later-b"), newMember("unsubscribe", "b", nil, "later-a", "later-b")
	a.ServerAssignor = new("range")
	beat("a joins", a)
	all := a.Topics
	beat("b joins", b)
	beat("a has to revoke", a)
	a.Topics, a.SubscribedTopicNames = all, []string{"later-a"}
	beat("a unsubscribes", a)
	beat("b waits", b)
	beat("a has revoked", a)
	beat("b takes over", b)

	// KAFKA-20434: the members change their assignor one at a time.
	var members []*heartbeat
	for _, id := range []string{"a", "b", "c"} {
		members = append(members, newMember("assignors", id, &id, "later-a"))
		members[len(members)-1].ServerAssignor = new("uniform")
		beat(id+" joins", members[len(members)-1])
	}
	for _, m := range members {
		m.MemberEpoch = -2
		beat(m.MemberID+" leaves", m)
		m.MemberID, m.MemberEpoch, m.ServerAssignor = m.MemberID+"2", 0, new("range")
		m.Topics = m.Topics[:0]
		beat(m.MemberID+" prefers range", m)
	}
}

// playOffsets takes a group through the states missing, offsets only, stable, empty and deleted.
func playOffsets(s *script) {
	const group = "offsets"
	s.resizeTopics(map[string]int32{"read": 2, "unread": 1, "gone": 1})
	s.resizeTopics(map[string]int32{"gone": 0})
	m, offset := newMember(group, "m", nil, "read"), int64(0)
	try := func() {
		s.describe(group)
		for _, filter := range [][]string{nil, {"consumer"}, {"CLASSIC"}, {"other"}} {
			s.list(group, nil, filter)
		}
		s.list(group, []string{"stable", "Reconciling"}, nil)
		for _, version := range []int16{8, 9, 10} {
			for _, r := range []offsetRequest{
				{version, group, "m", m.MemberEpoch, "read", 0}, {version, group, "m", m.MemberEpoch, "unread", 0},
				{version, group, "m", m.MemberEpoch, "read", 2}, {version, group, "m", m.MemberEpoch, "gone", 0},
				{version, group, "m", m.MemberEpoch + 1, "read", 0}, {version, group, "m", -1, "read", 1},
				{version, group, "stranger", 1, "read", 0}, {version, group, "", -1, "read", 1},
			} {
				offset++
				s.commit(r, offset)
				s.fetchOffsets(r)
			}
			s.fetchOffsets(offsetRequest{version: version, group: group, epoch: -1})
		}
		for _, name := range []string{"read", "unread", "gone"} {
			s.deleteOffset(group, name)
		}
	}
	s.describeClassic(group)
	s.deleteGroup(group)
	s.deleteOffset(group, "read")
	for _, version := range []int16{8, 9, 10} {
		s.commit(offsetRequest{version, group, "m", 1, "read", 0}, 0)
	}
	s.commit(offsetRequest{10, group, "", -1, "read", 0}, 0)
	s.describeClassic(group)
	try()
	s.converge([]*heartbeat{m}, slices.Values([]string{"read"}))
	try()
	s.deleteGroup(group)
	leave := *m
	leave.MemberEpoch = -1
	s.heartbeatAndApply(&leave)
	try()
	s.deleteGroup(group)
	s.describe(group)
	s.describeClassic(group)
	s.fetchOffsets(offsetRequest{version: 10, group: group, epoch: -1})
}

// playACLs tries every API on groups and topics whose ACLs allow one operation each.
func playACLs(s *script) {
	type operations = []kmsg.ACLOperation
	read, describe, remove, other := kmsg.ACLOperationRead, kmsg.ACLOperationDescribe, kmsg.ACLOperationDelete, kmsg.ACLOperationAlterConfigs
	name := func(op kmsg.ACLOperation) string { return fmt.Sprint("may-", op) }
	var acls []kmsg.CreateACLsRequestCreation
	add := func(resourceType kmsg.ACLResourceType, resource string, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) {
		acls = append(acls, kmsg.CreateACLsRequestCreation{
			ResourceType: resourceType, ResourceName: resource, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:ANONYMOUS", Host: "*", Operation: op, PermissionType: permission,
		})
	}
	s.resizeTopics(map[string]int32{name(read): 1, name(describe): 1, name(other): 1})
	members := map[string]*heartbeat{}
	for _, op := range (operations{read, describe, remove, other}) {
		members[name(op)] = newMember(name(op), "m", nil, name(read))
		add(kmsg.ACLResourceTypeGroup, name(op), op, kmsg.ACLPermissionTypeAllow)
		add(kmsg.ACLResourceTypeTopic, name(op), op, kmsg.ACLPermissionTypeAllow)
	}
	members["open"] = newMember("open", "m", nil, name(other))
	for group, m := range members {
		s.converge([]*heartbeat{m}, slices.Values(m.SubscribedTopicNames))
		send[*kmsg.OffsetCommitResponse](s, 9, &kmsg.OffsetCommitRequest{Group: group, MemberID: "m", Generation: m.MemberEpoch, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: name(other), Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5, LeaderEpoch: -1}}},
		}})
	}
	add(kmsg.ACLResourceTypeTransactionalId, "denied", describe, kmsg.ACLPermissionTypeAllow)
	s.createACLs(acls)
	// If the client lacks Describe on the cluster, ListGroups authorizes each group separately.
	acls = nil
	add(kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow)
	add(kmsg.ACLResourceTypeCluster, "kafka-cluster", describe, kmsg.ACLPermissionTypeDeny)
	s.createACLs(acls)

	for _, group := range []string{name(read), name(describe), name(remove), name(other), "open"} {
		m := members[group]
		s.list(group, nil, nil)
		s.describe(group)
		for _, topic := range []string{name(read), name(describe), name(other), "gone"} {
			for _, version := range []int16{9, 10} {
				r := offsetRequest{version, group, "m", m.MemberEpoch, topic, 0}
				s.commit(r, 7)
				s.fetchOffsets(r)
				s.fetchOffsets(offsetRequest{version: version, group: group, epoch: -1})
			}
			s.commitInTransaction(offsetRequest{4, group, "m", m.MemberEpoch, topic, 0}, "any")
			s.commitInTransaction(offsetRequest{4, group, "m", m.MemberEpoch, topic, 0}, "denied")
			s.deleteOffset(group, topic)
			m.SubscribedTopicNames = []string{topic}
			s.note("%s subscribes to %s: %s", group, topic, errorName(s.heartbeatAndApply(m).ErrorCode))
		}
		s.deleteGroup(group)
	}
	s.describeClassic(name(other))
	m := newMember("open-regex", "m", nil)
	m.SubscribedTopicRegex = new("may-.*")
	s.converge([]*heartbeat{m}, slices.Values([]string{name(read), name(describe)}))
}

// createACLs creates ACLs and waits until they apply: either DescribeAcls lists the last one, or
// that ACL makes the broker deny the request.
func (s *script) createACLs(acls []kmsg.CreateACLsRequestCreation) {
	for _, r := range send[*kmsg.CreateACLsResponse](s, 10, &kmsg.CreateACLsRequest{Creations: acls}).Results {
		require.Equal(s.t, "NONE", errorName(r.ErrorCode))
	}
	last, ctx := acls[len(acls)-1], testContext(s.t)
	cluster.Eventually(s.t, patience, func(t *assert.CollectT) {
		resp, err := (&kmsg.DescribeACLsRequest{
			ResourceType: last.ResourceType, ResourcePatternType: last.ResourcePatternType, Operation: last.Operation, PermissionType: last.PermissionType,
		}).RequestWith(ctx, s.brokers[10])
		require.NoError(t, err)
		require.True(t, len(resp.Resources) > 0 || resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code)
	})
}
