package pages

import (
	"barnabas/tools/cluster"
)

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
