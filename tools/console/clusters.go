package console

import (
	"context"
	"sync"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/health"
)

func clustersPage() page {
	return page{path: "/clusters", title: "Clusters", file: "clusters.html", pace: 5 * time.Second, live: []string{"clusters"}, data: clusterList}
}

// clusterRow is one cluster's state.
type clusterRow struct {
	Name, Bootstrap string
	Status          string // healthy, unhealthy, unknown or unreachable
	Sentence        string
	Brokers         int // that respond; -1: unknown, as are the counts
	Counts          health.Counts
}

// The list does not wait for a slow cluster. Its request goes on, and a later update has the result.
const clusterListWait = 200 * time.Millisecond

func clusterList(ctx context.Context, c *Console, _ question) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterListWait)
	defer cancel()
	rows := make([]clusterRow, len(c.clusters))
	var all sync.WaitGroup
	for i, one := range c.clusters {
		all.Go(func() { rows[i] = one.summary(ctx) })
	}
	all.Wait()
	return rows, nil
}

func (c *Console) summary(ctx context.Context) clusterRow {
	row := clusterRow{Name: c.Name, Bootstrap: c.Bootstrap, Status: "unknown", Brokers: -1}
	s, err := c.snapshot(ctx, 5*time.Second)
	if err != nil && ctx.Err() != nil {
		var ok bool
		if s, ok, err = c.picture.snapshot.previous(2 * readTime); !ok {
			row.Sentence = "Waiting for a response."
			return row
		}
	}
	if err != nil {
		if row.Sentence = err.Error(); cluster.IsUnreachable(err) {
			row.Status, row.Sentence = "unreachable", "No broker responded: "+row.Sentence+"."
		}
		return row
	}
	findings, counts := health.Examine(s)
	row.Status, row.Sentence = string(health.StatusOf(findings)), sentence(s, findings, counts, nil)
	row.Brokers, row.Counts = len(s.Views), counts.Known(s)
	return row
}

// previous returns the last result without waiting, if it is at most so old.
func (s *shared[T]) previous(oldest time.Duration) (value T, ok bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value, time.Since(s.read) < oldest, s.err
}
