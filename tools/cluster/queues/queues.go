// Package queues has what the tools read of share groups, and decides whether one is stuck.
package queues

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/plan"
)

// Type is the group type and the protocol type of a share group.
const Type = "share"

// RedriveSuffix names the group that has the position of a group's redrive.
const RedriveSuffix = sharestate.RedriveSuffix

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

	WithoutLetter *int64 `json:"dead_without_letter"` // of Dead
	Expired       *int64 `json:"expired"`             // deleted before they were finished
}

// Counts leaves nil what is unknown.
func (p *Partition) Counts() (c Counts) {
	if s := p.Status; s != nil && !s.Missing {
		c = Counts{InFlight: &s.InFlight, Retried: &s.Retried, Dead: &s.Dead}
		if s.Losses != nil {
			c.WithoutLetter = new(s.Losses.Dropped + s.Unsent)
			c.Expired = &s.Losses.Expired
		}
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
	return Counts{
		add(c.Waiting, d.Waiting), add(c.InFlight, d.InFlight), add(c.Retried, d.Retried), add(c.Dead, d.Dead),
		add(c.WithoutLetter, d.WithoutLetter), add(c.Expired, d.Expired),
	}
}

// Stall says why the partition makes no progress.
func (p *Partition) Stall(at plan.Partition) (sharestate.Stall, string) {
	s, g := p.Status, p.Group
	if s == nil {
		return sharestate.NotStuck, ""
	}
	cause, forMs := s.Stuck(sharestate.Expectation{
		Lag: p.Lag, HasMembers: len(g.Clients) > 0, ReadCommitted: g.ReadCommitted, RetriesMs: g.RetriesMs, StallMs: p.StallMs,
	})
	span := phrase.Estimate(time.Duration(forMs) * time.Millisecond)
	switch cause {
	case sharestate.StateMissing:
		return cause, "its delivery state is missing from " + sharestate.Topic
	case sharestate.Failing:
		return cause, fmt.Sprintf("for %s the group %s", span, s.Problem)
	case sharestate.LocksExpire:
		return cause, fmt.Sprintf("for %s every acknowledgement has come after its lock expired, so the same records are repeated", span)
	case sharestate.WindowFull:
		return cause, fmt.Sprintf("%s holds the oldest record, unfinished for %s, and share.partition.max.record.locks is reached",
			cmp.Or(g.Clients[s.Holder], "member "+s.Holder), span)
	case sharestate.NotFetched:
		return cause, "no member has fetched its waiting records for " + span + g.assignees(at)
	}
	return cause, ""
}

// assignees returns a clause with the first members that have a partition, or "" if none is known.
func (g *Group) assignees(p plan.Partition) string {
	const shown = 3
	var clients []string
	for id, partitions := range g.Assigned {
		if slices.Contains(partitions, p) {
			clients = append(clients, g.Clients[id])
		}
	}
	slices.Sort(clients)
	if len(clients) == 0 {
		return ""
	}
	return "; it is assigned to " + phrase.FirstFew(clients, shown)
}
