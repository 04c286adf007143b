package extension

import (
	"fmt"

	"barnabas/internal/protocol/verdict"
)

// MaxGroups is the most groups in one GroupsQuery.
const MaxGroups = 100

// GroupsQuery asks a coordinator for the history of groups.
type GroupsQuery struct {
	Groups []string `json:"groups"`
}

// GroupReports are in the order of the query; nil where the broker has none or may not tell.
type GroupReports struct {
	Reports []*verdict.Report `json:"reports"`
}

func (q *GroupsQuery) check() error { return atMost(len(q.Groups), MaxGroups, "groups") }

func checkGroupReports(q *GroupsQuery, r *GroupReports) error {
	return oneEach(len(r.Reports), len(q.Groups), "groups")
}

func atMost(n, limit int, what string) error {
	if n > limit {
		return fmt.Errorf("%d %s, and the limit is %d", n, what, limit)
	}
	return nil
}

func oneEach(results, requested int, what string) error {
	if results != requested {
		return fmt.Errorf("%d results for %d %s", results, requested, what)
	}
	return nil
}
