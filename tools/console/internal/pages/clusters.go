package pages

import (
	"context"
	"sync"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/diagnose/health"
)

func ClustersPage() core.Page {
	return core.Page{Path: "/clusters", Title: "Clusters", File: "clusters.html", Pace: 5 * time.Second, Live: []string{"clusters"}, Data: clusterList}
}

// clusterRow is one cluster's state.
type clusterRow struct {
	Name, Bootstrap string
	Status          string // healthy, unhealthy, unknown or unreachable
	Warnings        bool
	Sentence        string
	Brokers         int // that respond; -1: unknown, as are the counts
	Counts          health.Counts
}

// The list does not wait for a slow cluster. Its request goes on, and a later update has the
// result.
const clusterListWait = 200 * time.Millisecond

func clusterList(ctx context.Context, c *core.Console, _ core.Request) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterListWait)
	defer cancel()
	rows := make([]clusterRow, len(c.Clusters))
	var all sync.WaitGroup
	for i, one := range c.Clusters {
		all.Go(func() { rows[i] = summary(ctx, one) })
	}
	all.Wait()
	return rows, nil
}

func summary(ctx context.Context, c *core.Console) clusterRow {
	row := clusterRow{Name: c.Name, Bootstrap: c.Bootstrap, Status: "unknown", Brokers: -1}
	s, err := c.Snapshot(ctx, 5*time.Second)
	if err != nil && ctx.Err() != nil {
		var ok bool
		s, ok, err = c.Snapshots.Cluster.Previous(2 * core.ReadTimeout)
		if !ok {
			row.Sentence = "Waiting for a response."
			return row
		}
	}
	if err != nil {
		row.Sentence = core.Fault(err)
		if cluster.IsUnreachable(err) {
			row.Status, row.Sentence = "unreachable", "No broker responded: "+row.Sentence+"."
		}
		return row
	}
	d := c.DiagnoseQuickly(s)
	row.Status, row.Sentence, row.Warnings = string(d.Status), sentence(d, nil), toneOf(d) == "warn"
	row.Brokers, row.Counts = len(s.Views), d.Counts.Known(s)
	return row
}
