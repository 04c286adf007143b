package extension

import "barnabas/internal/protocol/verdict"

// MaxPositions is the most positions in one BacklogsQuery.
const MaxPositions = 2000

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

func (q *BacklogsQuery) check() error { return atMost(len(q.Positions), MaxPositions, "positions") }

func checkBacklogs(q *BacklogsQuery, b *Backlogs) error {
	return oneEach(len(b.Backlogs), len(q.Positions), "positions")
}
