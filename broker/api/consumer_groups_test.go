package api

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
	"barnabas/broker/metadata"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/apis"
)

// allowedNames allows every operation on the resources that it names.
type allowedNames struct {
	Authorizer
	names map[string]bool
}

func (allowedNames) Generation() uint64 { return 0 }

func (a allowedNames) Allows(_ acl.Subject, _ kmsg.ACLOperation, _ kmsg.ACLResourceType, name string) bool {
	return a.names[name]
}

// singleMemberCoordinator is a coordinator whose groups have one member, assigned a partition of
// one topic.
type singleMemberCoordinator struct {
	topic [16]byte
	last  *consumergroup.Request
}

func (o *singleMemberCoordinator) ConsumerHeartbeat(req *consumergroup.Request, reply func(consumergroup.Response)) {
	o.last = req
	reply(consumergroup.Response{})
}

func (o *singleMemberCoordinator) ConsumerDescribe(_ string, reply func(consumergroup.Description, error)) {
	reply(consumergroup.Description{Members: []consumergroup.Member{{Target: []consumergroup.Partition{{Topic: o.topic}}}}}, nil)
}

func TestNewerVersionsAreServedOnlyWithTheConsumerProtocol(t *testing.T) {
	w := newACLWorld(t, aclScripts["enforced"])
	newer := map[kmsg.Key]int16{
		kmsg.OffsetCommit: 10, kmsg.OffsetFetch: 10, kmsg.DescribeGroups: 6, kmsg.ConsumerGroupHeartbeat: 1, kmsg.ConsumerGroupDescribe: 1,
	}
	for _, enabled := range []bool{false, true} {
		if enabled {
			w.d.deps.ConsumerGroups = &singleMemberCoordinator{}
		}
		for _, row := range w.requestAs("root", &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "apache-kafka-java", ClientSoftwareVersion: "4.4.0"}).(*kmsg.ApiVersionsResponse).ApiKeys {
			api := *apis.Lookup(row.ApiKey)
			api.Max = api.MaxWith(apis.Default)
			version, gains := newer[kmsg.Key(row.ApiKey)]
			if gains && enabled {
				api.Max = version
			}
			require.Equal(t, api.Max, row.MaxVersion, api.Name)
			if gains {
				req := kmsg.RequestForKey(row.ApiKey)
				req.SetVersion(version)
				require.Equal(t, enabled, w.requestAs("root", req) != nil, api.Name)
			}
		}
	}
	repeated := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: slices.Repeat([]string{"g"}, maxRepeats+1)}
	require.Nil(t, w.requestAs("root", repeated))
}

func TestACommitByTopicIDHasARowForEachTopic(t *testing.T) {
	w := newACLWorld(t, aclScripts["enforced"])
	w.d.deps.ConsumerGroups, w.d.deps.Authorizer = &singleMemberCoordinator{}, allowedNames{names: map[string]bool{"g": true, "one": true}}
	one, two := w.d.deps.Metadata.Load().Topic("one").ID, w.d.deps.Metadata.Load().Topic("two").ID
	want := map[[16]byte]int16{
		{1}: kerr.UnknownTopicID.Code, {}: kerr.UnknownTopicID.Code, one: kerr.UnknownTopicOrPartition.Code, two: kerr.TopicAuthorizationFailed.Code,
	}
	req := &kmsg.OffsetCommitRequest{Version: 10, Group: "g"}
	for _, id := range [][16]byte{{1}, {}, one, two} {
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 99}}})
	}
	got := map[[16]byte]int16{}
	for _, row := range w.requestAs("alice", req).(*kmsg.OffsetCommitResponse).Topics {
		require.Len(t, row.Partitions, 1)
		got[row.TopicID] = row.Partitions[0].ErrorCode
	}
	require.Equal(t, want, got)
}

func TestOffsetsOfATopicWithoutAnIDAreNotLeftOut(t *testing.T) {
	cache, partition := metadata.NewCache(), []kmsg.UpdateMetadataRequestTopicPartition{{Replicas: []int32{1}}}
	_, err := cache.Apply(&kmsg.UpdateMetadataRequest{Version: 7, TopicStates: []kmsg.UpdateMetadataRequestTopicState{
		{Topic: "new", TopicID: [16]byte{1}, PartitionStates: partition}, {Topic: "old", PartitionStates: partition},
	}})
	require.NoError(t, err)
	g := &kmsg.OffsetFetchResponseGroup{Topics: []kmsg.OffsetFetchResponseGroupTopic{{Topic: "deleted"}, {Topic: "new"}}}
	require.Equal(t, []kmsg.OffsetFetchResponseGroupTopic{{Topic: "new", TopicID: [16]byte{1}}}, withTopicIDs(g, cache.Load()))
	require.Zero(t, g.ErrorCode)

	g.Topics = []kmsg.OffsetFetchResponseGroupTopic{{Topic: "new"}, {Topic: "old"}}
	require.Empty(t, withTopicIDs(g, cache.Load()))
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, g.ErrorCode)
}

func TestACLsOfTheConsumerProtocol(t *testing.T) {
	w := newACLWorld(t, aclScripts["enforced"])
	groups, allowed := &singleMemberCoordinator{topic: w.d.deps.Metadata.Load().Topic("one").ID}, map[string]bool{}
	w.d.deps.ConsumerGroups, w.d.deps.Authorizer = groups, allowedNames{names: allowed}
	expect := func(want int16) {
		t.Helper()
		beat := w.requestAs("alice", &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", SubscribedTopicNames: []string{"one"}})
		require.Equal(t, want, beat.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
		g := w.requestAs("alice", &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{"g"}}).(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
		require.Equal(t, want, g.ErrorCode)
		require.Equal(t, want == 0, len(g.Members) > 0)
	}
	expect(kerr.GroupAuthorizationFailed.Code)
	allowed["g"] = true
	expect(kerr.TopicAuthorizationFailed.Code)
	require.Nil(t, groups.last)
	allowed["one"] = true
	expect(0)
	require.True(t, groups.last.MayDescribe("one"))
	require.False(t, groups.last.MayDescribe("two"))
}
