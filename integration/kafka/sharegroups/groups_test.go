package sharegroups

import (
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
)

// epochs depend on when the coordinator has learned of a new topic.
var epochs = []string{"MemberEpoch", "GroupEpoch", "AssignmentEpoch"}

func heartbeat(group, member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: topics}
}

func describeGroup(groups ...string) kmsg.Request {
	return &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: groups, IncludeAuthorizedOperations: true}
}

func deleteGroup(group string) kmsg.Request {
	return &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}}
}

func playAPIVersions(s *script) {
	for _, key := range []kmsg.Key{
		kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
		kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
	} {
		s.expect("ApiKey", s.same(key.Name(), func(p *peer) string {
			apis := send[*kmsg.ApiVersionsResponse](s.t, p.conn, &kmsg.ApiVersionsRequest{}).ApiKeys
			return p.format(slices.DeleteFunc(apis, func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey != key.Int16() }))
		}))
	}
}

func playHeartbeats(s *script) {
	s.createQueue(2)
	g, topic := s.name+"-new", s.name
	for _, req := range []kmsg.Request{
		heartbeat("", "a", 0, topic), heartbeat(" ", "a", 0, topic), heartbeat(g, "", 0, topic), heartbeat(g, " ", 0, topic),
		heartbeat(g, strings.Repeat("m", 37), 0, topic), heartbeat(g, "a", 0), heartbeat(g, "a", 0, []string{}...),
		heartbeat(g, "a", -2, topic), heartbeat(g, "a", -1), heartbeat(g, "a", 1, topic), describeGroup(g, ""),
		&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: g, MemberID: "a", RackID: new(""), SubscribedTopicNames: []string{topic}},
	} {
		s.expect("Error", s.request(req))
	}
	join := heartbeat(g, "a", 0, topic, "unknown")
	join.RackID = new("rack")
	s.request(join)
	s.await("Partitions=[0 1]", s.response(heartbeat(g, "a", 2)))
	s.expect("GroupState=Stable", s.request(describeGroup(g, g)))
	for epoch := range int32(4) {
		s.request(heartbeat(g, "a", epoch+1))
	}
	s.request(&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{g}})
	s.request(heartbeat(g, "a", 3, []string{}...))
	s.request(describeGroup(g))
	s.request(heartbeat(g, "a", -1))
	s.expect("GroupState=Empty", s.request(describeGroup(g)))
}

func playTopicChanges(s *script) {
	s.createQueue(1)
	s.configure("share.auto.offset.reset=latest")
	for _, p := range s.peers {
		grown, err := p.adm.UpdatePartitions(lane.Patience(s.t), 2, s.name)
		require.NoError(s.t, err)
		require.NoError(s.t, grown.Error())
	}
	s.awaitLeaders(s.name, 2)
	s.produce(1, 3)
	s.initialize(s.name, 2, s.name)
	s.request(describeOffsets(s.name, ""))
	a := s.consumer("a")
	s.expect("[0-2#1]", a.take(call{Partition: 1, MaxRecords: 5})) // an added partition starts at 0

	for _, p := range s.peers {
		_, err := p.adm.DeleteTopic(lane.Patience(s.t), s.name)
		require.NoError(s.t, err)
	}
	s.initialize(s.name, 0, s.name)
	s.differs("UNKNOWN_SERVER_ERROR", "UNKNOWN_TOPIC_ID", a.responseTo(call{Acknowledge: true, Partition: 1, Acks: acks(0, 2, accept)}))
	s.request(describeOffsets(s.name, s.name, 1))
}

func commit(group, member string, epoch int32, topic string) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Version: 9, Group: group, MemberID: member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
	}}}
}

func consumerHeartbeat(group string, epoch int32) kmsg.Request {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: "a", MemberEpoch: epoch, RebalanceTimeoutMillis: longMs,
		SubscribedTopicNames: []string{"unknown"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

func playOtherGroupAPIs(s *script) {
	s.createQueue(1)
	g, topic := s.name, s.name
	for _, epoch := range []int32{0, -1} { // with a member, and empty
		s.request(heartbeat(g, "a", epoch, topic), epochs...)
		for _, req := range []kmsg.Request{
			&kmsg.JoinGroupRequest{Version: 9, Group: g, SessionTimeoutMillis: 30_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}},
			&kmsg.SyncGroupRequest{Version: 5, Group: g, MemberID: "a"},
			&kmsg.HeartbeatRequest{Version: 4, Group: g, MemberID: "a"},
			&kmsg.LeaveGroupRequest{Version: 5, Group: g, Members: []kmsg.LeaveGroupRequestMember{{MemberID: "a"}}},
			&kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{g}},
			&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{g}},
			&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{g}},
			consumerHeartbeat(g, 0), consumerHeartbeat(g, 1), consumerHeartbeat(g, -1), commit(g, "", -1, topic), commit(g, "a", 1, topic),
			&kmsg.OffsetFetchRequest{Version: 7, Group: g, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}},
			&kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{{Group: g, MemberEpoch: -1}}},
			&kmsg.OffsetDeleteRequest{Group: g, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}},
		} {
			s.request(req)
		}
		for _, req := range []*kmsg.ListGroupsRequest{
			{}, {Version: 5}, {Version: 5, TypesFilter: []string{"Share"}}, {Version: 5, TypesFilter: []string{"consumer", "classic"}},
			{Version: 4, StatesFilter: []string{"stable"}}, {Version: 4, StatesFilter: []string{"Empty"}},
		} {
			s.same("ListGroups"+s.peers[kafka].format(req), func(p *peer) string {
				listed := send[*kmsg.ListGroupsResponse](s.t, p.conn, req).Groups
				return p.format(slices.DeleteFunc(listed, func(row kmsg.ListGroupsResponseGroup) bool { return row.Group != g }))
			})
		}
	}
	s.request(commit(g+"-classic", "", -1, topic))
	s.request(consumerHeartbeat(g+"-consumer", 0), epochs...)
	for _, other := range []string{g + "-classic", g + "-consumer"} {
		for _, req := range []kmsg.Request{
			heartbeat(other, "a", 0, topic), heartbeat(other, "a", -1), describeGroup(other), alterOffset(other, topic, 0, 0), deleteOffsets(other, topic),
		} {
			s.expect("GROUP_ID_NOT_FOUND", s.request(req))
		}
		s.request(describeOffsets(other, ""))
		s.request(describeOffsets(other, topic, 0))
	}
}

func playGroupConfigs(s *script) {
	values := map[string][]string{ // the first of each is valid
		"share.auto.offset.reset": {
			"earliest", "none", "EARLIEST", "by_duration", "by_duration:", "by_duration:P", "by_duration:PT", "by_duration:P1DT2H3M4.5S",
			"by_duration:pt1h", "by_duration:-PT1H", "by_duration:P1M", "by_duration:PT0S", "by_duration:1h",
		},
		"share.delivery.count.limit":                {"2", "1", "10", "11", " 3 ", "3.0"},
		"share.heartbeat.interval.ms":               {"15000", "15001", "199", "200"},
		"share.isolation.level":                     {"read_committed", "READ_COMMITTED"},
		"share.partition.max.record.locks":          {"100", "99", "4000", "4001"},
		"share.record.lock.duration.ms":             {"1000", "999", "1800001"},
		"share.renew.acknowledge.enable":            {"false", "TRUE", "1"},
		"share.session.timeout.ms":                  {"45000", "44999", "1800001"},
		"errors.deadletterqueue.copy.record.enable": {"true", "yes"},
		"errors.deadletterqueue.topic.name":         {"dlq.a", "other", "__internal", "dlq.a b"},
	}
	var names, valid []string
	for name, list := range values {
		names, valid = append(names, name), append(valid, name+"="+list[0])
		for _, value := range append(list, "") {
			req := alterConfigs(s.name, name+"="+value)
			req.ValidateOnly = true
			s.request(req)
		}
	}
	s.expect("INVALID_CONFIG", s.request(alterConfigs(s.name, "share.unknown=1")))
	describe := func() {
		for _, name := range names {
			s.expect(name, s.request(&kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.name, ConfigNames: []string{name},
			}}}))
		}
	}
	s.createTopic(s.name, 1)
	describe()
	s.request(alterConfigs(s.name, valid...))
	s.configure()
	describe()
	s.expect("HeartbeatIntervalMillis=15000", s.request(heartbeat(s.name, "a", 0, "unknown")))
}
