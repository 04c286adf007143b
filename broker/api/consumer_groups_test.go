package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/acl"
	"barnabas/broker/internal/consumergroup"
)

// allowedNames allows every operation on the resources that it names.
type allowedNames struct {
	Authorizer
	names map[string]bool
}

func (a allowedNames) Allows(_ acl.Subject, _ kmsg.ACLOperation, _ kmsg.ACLResourceType, name string) bool {
	return a.names[name]
}

// oneConsumer is a coordinator whose groups have one member, assigned a partition of one topic.
type oneConsumer struct {
	topic [16]byte
	last  *consumergroup.Request
}

func (o *oneConsumer) ConsumerHeartbeat(req *consumergroup.Request, reply func(consumergroup.Response)) {
	o.last = req
	reply(consumergroup.Response{})
}

func (o *oneConsumer) ConsumerDescribe(_ string, reply func(consumergroup.Description, error)) {
	reply(consumergroup.Description{Members: []consumergroup.Member{{Target: []consumergroup.Partition{{Topic: o.topic}}}}}, nil)
}

func TestACLsOfTheConsumerProtocol(t *testing.T) {
	w := newACLWorld(t, aclPlays["enforced"])
	groups, allowed := &oneConsumer{topic: w.d.deps.Metadata.Load().Topic("one").ID}, map[string]bool{}
	w.d.deps.ConsumerGroups, w.d.deps.Authorizer = groups, allowedNames{names: allowed}
	expect := func(want int16) {
		t.Helper()
		beat := w.askAs("alice", &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", SubscribedTopicNames: []string{"one"}})
		require.Equal(t, want, beat.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
		g := w.askAs("alice", &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{"g"}}).(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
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
