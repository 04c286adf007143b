// Package lag applies the verdicts on consumer groups to what tools read, and measures lag in time.
package lag

import (
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
)

// Group is what a verdict is based on.
type Group struct {
	State      string
	Partitions []cluster.GroupPartition
	Err        error // why the group could not be read
}

// UnknownEnds counts the partitions that exist and whose log end offset is unknown.
func UnknownEnds(partitions []cluster.GroupPartition) (n int) {
	for _, p := range partitions {
		if p.End < 0 && p.Unknown() != "no_such_partition" {
			n++
		}
	}
	return n
}

// Judge gives the verdict.
func Judge(g Group) verdict.Verdict { return cluster.JudgeGroup(g.State, g.Partitions, g.Err) }
