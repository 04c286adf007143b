package accounting

import (
	"iter"
	"strings"
	"sync"
	"time"

	"barnabas/internal/protocol/extension"
)

// This file finds the application that creates most of a kind of state. The table's clients cannot
// tell: an application that leaks often has a new client id each time, and the table drops such
// clients first.

const (
	// creatorSlots is enough to keep each application with more than a sixteenth of the creations.
	creatorSlots = 16
	// creatorPeriodMs is the length of a ranking. The current and the previous ranking are kept.
	creatorPeriodMs = 3_600_000
)

// The groupings of clients into applications, the most exact one first.
const (
	byPatternAndHost = iota
	byPattern        // an application that runs on many hosts
	byHost           // an application whose client ids have no pattern
	groupings
)

// creator counts the creations of one application.
type creator struct {
	newest             extension.ClientKey
	manyIDs, manyHosts bool
	count              int64 // a lower bound
	rank               int64 // an upper bound
	first, last        relativeMs
	names              commonNames
}

// add adds the creations of o, which are of the same application.
func (c *creator) add(o *creator) {
	if c.count == 0 {
		c.newest, c.first = o.newest, o.first
	}
	c.manyIDs = c.manyIDs || o.manyIDs || c.newest.ID != o.newest.ID
	c.manyHosts = c.manyHosts || o.manyHosts || c.newest.Host != o.newest.Host
	if o.last >= c.last {
		c.newest, c.last = o.newest, o.last
	}
	c.first = min(c.first, o.first)
	c.count += o.count
	c.rank += o.count
	c.names.add(o.names)
}

// commonNames finds the pattern that most names have, by a majority vote, and the prefix that the
// names with that pattern share. A few other names therefore do not shorten the prefix.
type commonNames struct {
	pattern, prefix, example string
	votes                    int64
}

func (n *commonNames) add(o commonNames) {
	switch {
	case n.votes > 0 && n.pattern == o.pattern:
		shared := 0
		for shared < min(len(n.prefix), len(o.prefix)) && n.prefix[shared] == o.prefix[shared] {
			shared++
		}
		n.prefix, n.example = n.prefix[:shared], o.example
		n.votes += o.votes
	case n.votes > o.votes:
		n.votes -= o.votes
	default:
		o.votes -= n.votes
		*n = o
	}
}

// ranking keeps the applications with the most creations, by the Space-Saving algorithm: a new
// application replaces the one with the lowest rank, and inherits that rank.
type ranking struct {
	total int64
	slots [groupings]map[extension.ClientKey]*creator
}

func (r *ranking) count(at relativeMs, by extension.ClientKey, name string) {
	one := &creator{newest: by, count: 1, first: at, last: at}
	if name != "" {
		one.names = commonNames{pattern: extension.IDPattern(name), prefix: name, example: name, votes: 1}
	}
	pattern := extension.IDPattern(by.ID)
	r.total++
	r.slot(byPatternAndHost, extension.ClientKey{Origin: by.Origin, ID: pattern}).add(one)
	r.slot(byPattern, extension.ClientKey{Origin: extension.Origin{Principal: by.Principal}, ID: pattern}).add(one)
	r.slot(byHost, extension.ClientKey{Origin: by.Origin, ID: "*"}).add(one)
}

func (r *ranking) slot(grouping int, key extension.ClientKey) *creator {
	if r.slots[grouping] == nil {
		r.slots[grouping] = map[extension.ClientKey]*creator{}
	}
	slots := r.slots[grouping]
	if slots[key] != nil {
		return slots[key]
	}
	c := &creator{}
	if len(slots) >= creatorSlots {
		var lowest extension.ClientKey
		for other, counted := range slots {
			if c.rank == 0 || counted.rank < c.rank {
				lowest, c.rank = other, counted.rank
			}
		}
		delete(slots, lowest)
	}
	slots[key] = c
	return c
}

// largest returns the application with the most creations in one grouping of the rankings, and the
// pattern of its client ids.
func largest(grouping int, rankings []*ranking) (top creator, pattern string) {
	sums := map[extension.ClientKey]creator{}
	for _, r := range rankings {
		for key, c := range r.slots[grouping] {
			sum := sums[key]
			sum.add(c)
			sums[key] = sum
			if sum.count > top.count {
				top, pattern = sum, key.ID
			}
		}
	}
	return top, pattern
}

// topCreator returns the application with the most creations. It returns nil if that application has
// less than a quarter of them, since stopping it would then change little.
func topCreator(now relativeMs, rankings ...*ranking) *extension.Creator {
	top, pattern := largest(byPatternAndHost, rankings)
	for _, grouping := range []int{byPattern, byHost} {
		// A wider grouping also has bystanders, so it is chosen only if it explains much more.
		wider, widerPattern := largest(grouping, rankings)
		if 2*wider.count > 3*top.count {
			top, pattern = wider, widerPattern
		}
	}
	var total int64
	for _, r := range rankings {
		total += r.total
	}
	if top.count == 0 || 4*top.count < total {
		return nil
	}
	found := &extension.Creator{
		ClientKey: top.newest, ManyHosts: top.manyHosts, Count: top.count, First: top.first.age(now), Last: top.last.age(now),
		Example: top.names.example,
	}
	if top.manyIDs {
		found.IDs = pattern
	}
	if 2*top.names.votes > top.count {
		// Recent values of a counter share their first digits, which older values lack.
		found.Prefix = strings.ToValidUTF8(strings.TrimRight(top.names.prefix, "0123456789"), "")
	}
	return found
}

// creations holds the rankings of each kind of state.
type creations struct {
	sync.Mutex
	byKind map[extension.StateKind]*kindCreations
}

type kindCreations struct {
	total             int64 // since the start
	period            relativeMs
	previous, current ranking
}

// ofLocked returns the rankings of a kind, after it has started a new period if one is due.
func (c *creations) ofLocked(kind extension.StateKind, now relativeMs) *kindCreations {
	k := c.byKind[kind]
	if k == nil {
		k = &kindCreations{}
		c.byKind[kind] = k
	}
	switch period := now / creatorPeriodMs; {
	case period == k.period+1:
		k.period, k.previous, k.current = period, k.current, ranking{}
	case period > k.period:
		k.period, k.previous, k.current = period, ranking{}, ranking{}
	}
	return k
}

// Created counts one piece of state that the client has created. name is its group id or
// transactional id, if it has one. A client that the table has dropped still counts.
func (c *Client) Created(now time.Time, kind extension.StateKind, name string) {
	if c == nil {
		return
	}
	at, name := c.table.stamp(now), strings.Clone(extension.ClientText(name))
	all := &c.table.creations
	all.Lock()
	defer all.Unlock()
	k := all.ofLocked(kind, at)
	k.total++
	k.current.count(at, c.key, name)
}

// Creations returns how much of a kind all clients have created since the start, and the application
// that has created most of it in the last one to two hours. top is nil if no application stands out.
func (t *Table) Creations(now time.Time, kind extension.StateKind) (total int64, top *extension.Creator) {
	at := t.stamp(now)
	t.creations.Lock()
	defer t.creations.Unlock()
	k := t.creations.ofLocked(kind, at)
	return k.total, topCreator(at, &k.previous, &k.current)
}

// TopHolder returns the application that holds most of the open connections, or nil if none stands
// out. open yields each connection's client, with the raw values, and when it was accepted.
func (t *Table) TopHolder(now time.Time, open iter.Seq2[extension.ClientKey, time.Time]) *extension.Creator {
	var r ranking
	for key, accepted := range open {
		key.Principal, key.ID = extension.ClientText(key.Principal), extension.ClientText(key.ID)
		r.count(t.stamp(accepted), key, "")
	}
	return topCreator(t.stamp(now), &r)
}
