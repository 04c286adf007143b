package console

import (
	"context"

	"barnabas/admin/cluster"
)

// consumerGroups is a Cluster that also describes groups of the consumer protocol (KIP-848).
type consumerGroups interface {
	Describe(ctx context.Context, groups []cluster.ListedGroup) (cluster.Descriptions, error)
	PartitionsOfGroups(ctx context.Context, all cluster.Descriptions) (map[string][]cluster.GroupPartition, map[string]error, error)
}

var _ consumerGroups = (*cluster.Cluster)(nil)

type consumerMemberRow struct {
	Type             string
	Epoch            int32
	Assigned, Target string
	Reconciled       bool
}

func addConsumerMembers(rows []memberRow, g *cluster.ConsumerGroup) {
	for i, row := range rows {
		m := g.Members[row.ID]
		rows[i].Partitions = len(m.Assigned)
		rows[i].Consumer = &consumerMemberRow{m.Type, m.Epoch, cluster.AssignmentText(m.Assigned), cluster.AssignmentText(m.Target), g.Reconciled(row.ID)}
	}
}
