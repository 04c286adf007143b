package health

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster/members"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// rangeGroup assigns topics of three partitions as the range assignor does.
func rangeGroup(size int, topics ...string) members.Group {
	g := members.Group{Assignor: "range", Members: make([]members.Member, size)}
	for i := range g.Members {
		g.Members[i] = members.Member{Client: "mail at h", Subscription: members.Subscription{Topics: topics}}
	}
	for _, topic := range topics {
		for id := range int32(3) {
			g.Members[id].Assigned = append(g.Members[id].Assigned, plan.Partition{Topic: topic, ID: id})
		}
	}
	return g
}

func TestIdleMembersAreANote(t *testing.T) {
	modern := rangeGroup(4, "orders", "refunds")
	modern.ConsumerProtocol = true
	for _, c := range []struct {
		group           members.Group
		summary, advice string
	}{
		{rangeGroup(5, "orders"), "group g has 5 members for 3 partitions of orders, so 2 are idle: mail at h", "run fewer consumers"},
		{rangeGroup(4, "orders", "refunds"), "4 members for 6 partitions of orders, refunds, and the range assignor divides each topic by itself, so 1 is idle",
			"partition.assignment.strategy"},
		{rangeGroup(7, "orders", "refunds"), "so 4 are idle", "No assignor has partitions for more than 6 members"},
		{modern, "the range assignor", "group.remote.assignor"},
	} {
		s := healthyCluster()
		refunds := s.Topics[1]
		refunds.Name = "refunds"
		s.Topics = append(s.Topics, refunds)
		s.IdleMembers = map[string]members.Group{"g": c.group}
		found, _ := diagnoseAt(s, "h:1")
		require.Equal(t, []string{"note group_members_idle"}, rules(found))
		assert.Contains(t, found[0].Summary, c.summary)
		assert.Contains(t, found[0].Advice, c.advice)
		assert.True(t, Healthy(found))
	}
}

func TestManyGroupsWithIdleMembersAreFolded(t *testing.T) {
	s := healthyCluster()
	s.IdleMembers = map[string]members.Group{}
	for i := range 10 {
		s.IdleMembers[fmt.Sprint("g", i)] = rangeGroup(4, "orders")
	}
	found, _ := diagnoseAt(s, "h:1")
	folded := finding.Fold(finding.Roots(found))
	require.Len(t, folded, 4)
	assert.Equal(t, []string{"g3", "g4", "g5", "g6", "g7", "g8", "g9"}, folded[3].Subjects)
}
