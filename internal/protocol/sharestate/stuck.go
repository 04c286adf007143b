package sharestate

import "cmp"

// Stall is why a share partition makes no progress. The values appear in metrics.
type Stall string

// The causes of a stall.
const (
	NotStuck     Stall = ""
	StateMissing Stall = "state_missing"
	Failing      Stall = "failing"      // the leader cannot read or write state, records or dead letters
	WindowFull   Stall = "window_full"  // behind a record that a member does not finish
	NotFetched   Stall = "not_fetched"  // members heartbeat, and do not fetch
	LocksExpire  Stall = "locks_expire" // members acknowledge, but always too late
)

// Expectation is what a Status is judged by.
type Expectation struct {
	Lag           int64 // the unfinished offsets; negative: unknown
	HasMembers    bool
	ReadCommitted bool
	RetriesMs     int64 // how long a record takes to die if each of its locks expires; 0: unknown
	StallMs       int64 // if not 0, replaces the time limits
}

const (
	failingAfterMs   = 60_000  // outlasts a failover
	lateAfterMs      = 30_000  // more than one round of locks
	longestRetriesMs = 600_000 // within the brokers' default bounds
	// idleAfterMs is the clients' default max.poll.interval.ms, for which a member may be busy with
	// the records of another partition.
	idleAfterMs = 300_000
)

// Stuck returns why the partition makes no progress, and for how long if that is known.
func (s *Status) Stuck(e Expectation) (cause Stall, forMs int64) {
	switch {
	case s.Missing:
		return StateMissing, 0
	case s.Problem != "" && s.ProblemMs >= cmp.Or(e.StallMs, failingAfterMs):
		return Failing, s.ProblemMs
	case s.LateMs >= cmp.Or(e.StallMs, lateAfterMs) && e.HasMembers:
		return LocksExpire, s.LateMs
	}
	// A problem that has just begun explains the rest. The lag has deleted offsets until a member fetches.
	waiting := min(e.Lag, s.End-s.LogStart) - s.InFlight - s.Archiving
	if s.Problem != "" || !e.HasMembers || waiting <= 0 {
		return NotStuck, 0
	}
	// A poison record holds the start offset until it has used all its deliveries.
	overdue := s.StalledMs >= cmp.Or(e.StallMs, max(failingAfterMs, 2*cmp.Or(e.RetriesMs, longestRetriesMs)))
	if overdue && s.WindowFull && s.Holder != "" {
		return WindowFull, s.StalledMs
	}
	if s.InFlight > 0 || s.Archiving > 0 {
		return NotStuck, 0
	}
	if overdue {
		return NotFetched, s.StalledMs
	}
	// No fetch would get the records behind an open transaction.
	if e.ReadCommitted {
		waiting -= s.End - s.LastStable
	}
	// A member that has just joined is not at fault for the time before.
	idleMs := min(s.IdleMs, s.AssignedMs)
	if waiting > 0 && idleMs >= cmp.Or(e.StallMs, idleAfterMs) {
		return NotFetched, idleMs
	}
	return NotStuck, 0
}
