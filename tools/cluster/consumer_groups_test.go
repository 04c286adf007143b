package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

func TestConsumerGroupDescribeReplacesAGroupThatKafkaDoesNotFind(t *testing.T) {
	describe := func(g kmsg.ConsumerGroupDescribeResponseGroup) Descriptions {
		d := Descriptions{Groups: kadm.DescribedGroups{"g": {Group: "g", State: "Dead", Err: kerr.GroupIDNotFound}}, Consumer: map[string]*ConsumerGroup{}}
		g.Group = "g"
		d.add(g)
		return d
	}
	for _, code := range []*kerr.Error{kerr.GroupIDNotFound, kerr.UnsupportedVersion} {
		assert.True(t, Gone(describe(kmsg.ConsumerGroupDescribeResponseGroup{ErrorCode: code.Code}).Groups["g"]), code)
	}
	denied := describe(kmsg.ConsumerGroupDescribeResponseGroup{ErrorCode: kerr.TopicAuthorizationFailed.Code}).Groups["g"]
	assert.ErrorIs(t, denied.Err, kerr.TopicAuthorizationFailed)
	assert.False(t, Inactive(denied), "its offsets must not be reset")

	assigned := kmsg.Assignment{TopicPartitions: []kmsg.AssignmentTopicPartition{{Topic: "a", Partitions: []int32{10, 2}}, {Topic: "a-b", Partitions: []int32{0}}}}
	d := describe(kmsg.ConsumerGroupDescribeResponseGroup{State: "Stable", Members: []kmsg.ConsumerGroupDescribeResponseGroupMember{{MemberID: "m", MemberType: -1, Assignment: assigned}}})
	assert.False(t, Inactive(d.Groups["g"]))
	assert.Empty(t, d.Consumer["g"].Members["m"].Type, "version 0 does not report it")
	assert.Equal(t, "a-b:0;a:2,10", AssignmentText(d.Assigned("g", d.Groups["g"].Members[0])))
	partitions := d.mergeOffsetsAndAssignments("g", map[plan.Partition]int64{{Topic: "a", ID: 2}: 5})
	require.Len(t, partitions, 3)
	assert.Equal(t, "m", partitions[0].Member.MemberID)
}
