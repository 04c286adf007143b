package cluster

import (
	"time"

	"barnabas/internal/protocol/verdict"
)

// WithFacts returns the partition with what the brokers report of its group's history and its backlog.
func (g GroupPartition) WithFacts(report verdict.Report, commits verdict.Commits, left verdict.Backlog) GroupPartition {
	commits.Key = keyOf(g.Partition)
	report.Partitions = []verdict.Commits{commits}
	groups := map[string][]GroupPartition{"g": {g}}
	newReadings().observe(groups, nil, map[string]*verdict.Report{"g": &report}, time.Now(), 0)
	g = groups["g"][0]
	g.backlog = &backlog{Backlog: left}
	return g
}
