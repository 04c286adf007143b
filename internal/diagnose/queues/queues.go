// Package queues has what the tools read of share groups, and decides whether one is stuck.
package queues

import (
	"cmp"
	"fmt"
	"time"

	"barnabas/admin/plan"
	"barnabas/internal/base/verdict"
	"barnabas/internal/sharestate"
)

// Type is the group type and the protocol type of a share group.
const Type = "share"

// RedriveSuffix names the group whose start offsets say how far a group's dead letters were sent
// back. It is a share group too, since their offsets do not expire.
const RedriveSuffix = ".barnabas-redrive"

// Group is a share group.
type Group struct {
	Name     string
	Assigned map[string][]plan.Partition // by member id
	Clients  map[string]string           // by member id

	ConfigErr       error // why the fields below may be missing
	RetriesMs       int64 // how long a record takes to die if each of its locks expires
	ReadCommitted   bool
	Copies          bool // dead letters have the key and the value
	DeadLetterTopic string
	Refusal         Refusal
	Prefix          string // that a dead-letter topic must have
}

// Partition is one partition of a share group.
type Partition struct {
	Group  *Group
	Lag    int64              // the unfinished offsets; -1: unknown
	Status *sharestate.Status // nil: unknown, as with Kafka
	Err    error

	StallMs int64 // if not 0, replaces the time limits
}

// Counts are the records of a partition or a group, by state.
type Counts struct {
	Waiting  *int64 `json:"waiting"`
	InFlight *int64 `json:"in_flight"`
	Retried  *int64 `json:"retried"` // those of the two above that have failed before
	Dead     *int64 `json:"dead"`
}

// Counts leaves nil what is unknown.
func (p *Partition) Counts() (c Counts) {
	if s := p.Status; s != nil && !s.Missing {
		c = Counts{nil, &s.InFlight, &s.Retried, &s.Dead}
		if p.Lag >= 0 {
			c.Waiting = new(max(0, p.Lag-s.InFlight-s.Archiving))
		}
	}
	return c
}

// Plus adds counts. A sum with an unknown part is unknown.
func (c Counts) Plus(d Counts) Counts {
	add := func(a, b *int64) *int64 {
		if a == nil || b == nil {
			return nil
		}
		return new(*a + *b)
	}
	return Counts{add(c.Waiting, d.Waiting), add(c.InFlight, d.InFlight), add(c.Retried, d.Retried), add(c.Dead, d.Dead)}
}

// Cause is why a partition is stuck.
type Cause int8

// The causes.
const (
	NotStuck Cause = iota
	StateMissing
	Failing    // the leader cannot read or write state, records or dead letters
	WindowFull // behind a record that a member does not finish
	NotFetched
	LocksExpire // members acknowledge, but always too late
)

const (
	failingAfterMs   = 60_000  // outlasts a failover
	lateAfterMs      = 30_000  // more than one round of locks
	longestRetriesMs = 600_000 // within the brokers' default bounds
)

// Stuck says why the partition makes no progress.
func (p *Partition) Stuck() (Cause, string) {
	s, g := p.Status, p.Group
	span := func(ms int64) string { return verdict.FormatDuration(time.Duration(ms) * time.Millisecond) }
	switch waiting := p.Counts().Waiting; {
	case s == nil:
	case s.Missing:
		return StateMissing, "its delivery state is missing from " + sharestate.Topic
	case s.Problem != "" && s.ProblemMs >= cmp.Or(p.StallMs, failingAfterMs):
		return Failing, fmt.Sprintf("for %s the group %s", span(s.ProblemMs), s.Problem)
	case s.LateMs >= cmp.Or(p.StallMs, lateAfterMs) && len(g.Clients) > 0:
		return LocksExpire, fmt.Sprintf("for %s every acknowledgement has come after its lock expired, so the same records are repeated", span(s.LateMs))
	case s.Problem != "", len(g.Clients) == 0, waiting == nil, *waiting == 0:
	case s.StalledMs < cmp.Or(p.StallMs, max(failingAfterMs, 2*cmp.Or(g.RetriesMs, longestRetriesMs))):
	case s.WindowFull && s.Holder != "":
		return WindowFull, fmt.Sprintf("%s holds the oldest record, unfinished for %s, and share.partition.max.record.locks is reached",
			cmp.Or(g.Clients[s.Holder], "member "+s.Holder), span(s.StalledMs))
	case s.InFlight == 0 && s.Archiving == 0:
		return NotFetched, "no member fetches the oldest record, unfinished for " + span(s.StalledMs)
	}
	return NotStuck, ""
}
