package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster/members"
	"barnabas/tools/cluster/queues"
)

func TestOnlyStableGroupsHaveIdleMembers(t *testing.T) {
	owner := kmsg.ConsumerGroupDescribeResponseGroupMember{MemberID: "a",
		Assignment: kmsg.Assignment{TopicPartitions: []kmsg.AssignmentTopicPartition{{Topic: "t", Partitions: []int32{0}}}}}
	idle := kmsg.ConsumerGroupDescribeResponseGroupMember{MemberID: "b", ClientID: "mail", ClientHost: "/10.0.0.1",
		SubscribedTopics: []string{"t"}, SubscribedTopicRegex: new("t.*")}
	describe := func(state string, list ...kmsg.ConsumerGroupDescribeResponseGroupMember) (members.Group, bool) {
		d := Descriptions{Groups: kadm.DescribedGroups{}, Consumer: map[string]*ConsumerGroup{}}
		d.add(kmsg.ConsumerGroupDescribeResponseGroup{Group: "g", State: state, Members: list})
		return d.withIdleMembers("g")
	}
	if g, has := describe("Stable", owner, idle); assert.True(t, has) {
		assert.Equal(t, members.Member{Client: "mail at 10.0.0.1", ClientID: "mail",
			Subscription: members.Subscription{Topics: []string{"t"}, Regex: "t.*"}}, g.Members[1])
	}
	_, has := describe("Stable", owner)
	assert.False(t, has)
	for _, state := range []string{"Assigning", "Reconciling", "PreparingRebalance", "CompletingRebalance"} {
		_, has = describe(state, owner, idle)
		assert.False(t, has, state)
	}
	share := Descriptions{Share: map[string]*queues.Group{"g": {}},
		Groups: kadm.DescribedGroups{"g": {State: "Stable", Members: make([]kadm.DescribedGroupMember, 2)}}}
	_, has = share.withIdleMembers("g")
	assert.False(t, has, "a share group")
}
