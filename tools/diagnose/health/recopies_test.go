package health

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

func TestRecopiesAreFindingsAlsoWhileTheyWait(t *testing.T) {
	s := healthyCluster()
	s.Dirs[1] = []cluster.Dir{{Path: "/d", Total: -1, Usable: -1, Replicas: []cluster.DirReplica{
		{Partition: plan.Partition{Topic: "orders"}, Size: 20, Recopy: &extension.Recopy{State: extension.RecopyCopying, Bytes: 10}},
		{Partition: plan.Partition{Topic: "orders", ID: 1}, Recopy: &extension.Recopy{State: extension.RecopyWaiting}},
		{Partition: plan.Partition{Topic: "orders", ID: 2}, Recopy: &extension.Recopy{State: extension.RecopyBlocked, Detail: "no space"}},
	}}}
	found, _ := diagnoseAt(s, "h:9092")
	byRule := map[string]finding.Finding{}
	for _, f := range found {
		byRule[f.Rule] = f
	}
	assert.Equal(t, []string{"orders-0", "orders-1"}, byRule["recopies"].Subjects)
	assert.Contains(t, byRule["recopies"].Summary, "orders-0 on broker 1 (copying, 10 B so far beside the old log of 20 B)")
	assert.Equal(t, finding.Warning, byRule["recopy_blocked"].Severity)
	assert.Contains(t, byRule["recopy_blocked"].Summary, "orders-2 on broker 1 (blocked: no space)")
}
