package extension

import (
	"fmt"

	"barnabas/internal/base/verdict"
)

// The same tagged field carries what verdicts on groups need. The requests name no groups or topics
// of their own, so other brokers respond with nothing:
//
//	DescribeGroups v5+  request: GroupsQuery    response: GroupReports    needs Describe on group and topics
//	ListOffsets v6+     request: BacklogsQuery  response: Backlogs  needs Describe on the topic

// Limits of one request.
const (
	MaxGroups    = 100
	MaxPositions = 2000
)

// GroupsQuery asks a coordinator for the history of groups.
type GroupsQuery struct {
	Groups []string `json:"groups"`
}

// GroupReports has the reports in the order of the query; nil where the broker has none or may not tell.
type GroupReports struct {
	Reports []*verdict.Report `json:"reports"`
}

// Position is a committed offset, or -1 for none.
type Position struct {
	verdict.Key
	Offset int64 `json:"offset"`
	Scan   bool  `json:"scan,omitempty"` // read the log, to skip markers and aborted records
}

// PositionOf asks for a scan only where it can change the verdict: not for a large lag that moves.
func PositionOf(p *verdict.Partition) Position {
	const smallLag, movingMs = 100, 10_000
	return Position{p.Key, p.Committed, p.End-p.Committed <= smallLag || !p.Commits.Seen || p.Commits.ChangedMs >= movingMs}
}

// BacklogsQuery asks a leader what follows positions.
type BacklogsQuery struct {
	Positions []Position `json:"positions"`
}

// Backlogs are in the order of the query; nil where the broker does not lead or may not tell.
type Backlogs struct {
	Backlogs []*verdict.Backlog `json:"backlogs"`
}

func (*GroupsQuery) limit() int   { return 4 << 20 }
func (*GroupReports) limit() int  { return 4 * maxResponse }
func (*BacklogsQuery) limit() int { return 1 << 20 }
func (*Backlogs) limit() int      { return maxResponse }

func atMost(n, limit int, what string) error {
	if n > limit {
		return fmt.Errorf("%d %s, and the limit is %d", n, what, limit)
	}
	return nil
}

func (q *GroupsQuery) check() error   { return atMost(len(q.Groups), MaxGroups, "groups") }
func (g *GroupReports) check() error  { return atMost(len(g.Reports), MaxGroups, "groups") }
func (q *BacklogsQuery) check() error { return atMost(len(q.Positions), MaxPositions, "positions") }
func (b *Backlogs) check() error      { return atMost(len(b.Backlogs), MaxPositions, "positions") }
