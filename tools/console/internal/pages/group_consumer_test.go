package pages

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/plan"
)

// reconciling describes billing as a group of the consumer protocol whose member lacks a partition.
type reconciling struct{ *consoletest.Fake }

func (reconciling) Describe(context.Context, []cluster.ListedGroup) (cluster.Descriptions, error) {
	g, target := consoletest.Group3(), []plan.Partition{{Topic: "orders", ID: 0}, {Topic: "orders", ID: 1}}
	g.State, g.Members = "Reconciling", []kadm.DescribedGroupMember{{MemberID: "m"}}
	members := map[string]cluster.ConsumerMember{"m": {Epoch: 6, Type: cluster.ConsumerType, Assigned: target[:1], Target: target}}
	return cluster.Descriptions{Groups: kadm.DescribedGroups{"billing": g}, Consumer: map[string]*cluster.ConsumerGroup{"billing": {Epoch: 7, TargetEpoch: 7, Members: members}}}, nil
}

func (r reconciling) PartitionsOfGroups(ctx context.Context, all cluster.Descriptions) (map[string][]cluster.GroupPartition, map[string]error, error) {
	return r.GroupsPartitions(ctx, all.Groups)
}

func TestTheGroupPageShowsEpochsAndAssignments(t *testing.T) {
	f := consoletest.NewFake()
	assert.NotContains(t, consoletest.Serve(t, f, nil).Page("/group?name=billing"), "epoch")
	s := consoletest.Serve(t, f, nil)
	s.Console.Cluster = reconciling{f}
	body := s.Page("/group?name=billing")
	for _, want := range []string{`data-testid="group-epoch">7<`, ">orders:0<", ">orders:0,1 ", "(reconciling)", "rebalancing"} {
		assert.Contains(t, body, want)
	}
}
