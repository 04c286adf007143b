package verdict

import (
	"cmp"
	"math"
	"slices"
)

const (
	shortestLimitMs = 30 * second
	// UnlearnedLimitMs is the limit of a group whose rhythm is not known. It covers the longest
	// default commit interval of the common clients, Kafka Connect's 60 s.
	UnlearnedLimitMs = 75 * second
	// longestLimitMs bounds what the long gaps of a quiet topic do to the limit.
	longestLimitMs = 30 * minute
	// standaloneLimitMs is the bound without members, where a daily batch job is normal.
	standaloneLimitMs = 50 * 60 * minute
	// partitionLimitMs is the least for one partition of a member that commits others.
	partitionLimitMs = 3 * minute

	// leastTrailingMs is the least wait that the time between two commits does not explain.
	leastTrailingMs = 3 * second

	never = math.MaxInt64
)

// limit is how long records may wait without a commit.
func (r Rhythm) limit(longestMs int64) int64 {
	least := int64(shortestLimitMs)
	if r.Gaps < learnedGaps {
		least = UnlearnedLimitMs
	}
	return min(max(2*r.GapMs+15*second, least), longestMs)
}

// owner is a member with its partitions. While none are assigned, the group is their one owner.
type owner struct {
	partitions []*Partition
	limitMs    int64
	trailingMs int64 // records that have waited this long do not merely wait for the next commit
	idleMs     int64 // since any of its offsets changed
	silentMs   int64 // since its last commit
	movedMs    int64 // since a change was seen: idleMs may merely be how long it was observed
}

func (g *Group) newOwner(id string, partitions []*Partition) owner {
	o := owner{partitions: partitions, idleMs: never, silentMs: never, movedMs: never, trailingMs: never}
	var rhythms []Rhythm
	for _, p := range partitions {
		if p.Committed < 0 {
			continue
		}
		o.idleMs, o.silentMs = min(o.idleMs, p.Commits.ChangedMs), min(o.silentMs, p.Commits.LastMs)
		if p.Commits.Seen {
			o.movedMs = min(o.movedMs, p.Commits.ChangedMs)
		}
		if p.Commits.Gaps > 0 {
			rhythms = append(rhythms, p.Commits.Rhythm)
		}
	}
	rhythm := g.History.Members[id]
	if rhythm.Gaps < learnedGaps && len(rhythms) > 0 {
		slices.SortFunc(rhythms, func(a, b Rhythm) int { return cmp.Compare(a.GapMs, b.GapMs) })
		rhythm = rhythms[len(rhythms)/2]
	}
	if rhythm.Gaps >= learnedGaps {
		o.trailingMs = max(2*rhythm.GapMs, leastTrailingMs)
	}
	if o.limitMs = rhythm.limit(longestLimitMs); g.standalone() {
		o.limitMs = rhythm.limit(standaloneLimitMs)
	}
	o.limitMs = cmp.Or(g.History.StallMs, o.limitMs)
	return o
}

// standalone tells consumers that call assign() from an operator's reset: they commit again and
// again.
func (g *Group) standalone() bool { return g.Empty && g.History.Rounds > learnedGaps }

// Idle tells that nothing consumes in the group's name: it has no members, none that keep coming and
// going, and no consumers that call assign().
func (g *Group) Idle() bool {
	return g.Empty && !g.standalone() && g.History.Rebalances.Count == 0
}

// owners leaves out the partitions that the group no longer consumes, and counts those with
// records.
func (g *Group) owners() (owners []owner, abandoned int) {
	byOwner, lastCommit, latest := map[string][]*Partition{}, map[string]int64{}, int64(never)
	for _, p := range g.Partitions {
		if ms, found := lastCommit[p.Topic]; p.Committed >= 0 && (!found || p.Commits.LastMs < ms) {
			lastCommit[p.Topic], latest = p.Commits.LastMs, min(latest, p.Commits.LastMs)
		}
	}
	var ids []string
	for i := range g.Partitions {
		p := &g.Partitions[i]
		unassigned := p.Owner == "" && !g.Empty && !g.Rebalancing
		// Without an assignment, a topic is given up if commits went on long after its records
		// came.
		silentMs := min(lastCommit[p.Topic], p.waitedMs()) - latest
		if unassigned || p.Owner == "" && silentMs > max(longestLimitMs, p.Commits.limit(standaloneLimitMs)) {
			if p.waiting() {
				abandoned++
			}
			continue
		}
		if byOwner[p.Owner] == nil {
			ids = append(ids, p.Owner)
		}
		byOwner[p.Owner] = append(byOwner[p.Owner], p)
	}
	for _, id := range ids {
		owners = append(owners, g.newOwner(id, byOwner[id]))
	}
	return owners, abandoned
}

// done tells that the partition has nothing left to consume.
func (p *Partition) done() bool {
	return p.End <= max(p.Committed, 0) || p.Backlog != nil && p.Backlog.First >= p.End
}

// held tells that the next record belongs to an open transaction.
func (p *Partition) held() bool {
	return !p.done() && p.Backlog != nil && p.Backlog.First == p.Backlog.Stable
}

// waiting tells that the partition has records that can be consumed now.
func (p *Partition) waiting() bool { return !p.done() && !p.held() }

// waitedMs is how long a record has certainly been waiting. A last offset that could not be read
// may be a transaction marker.
func (p *Partition) waitedMs() int64 {
	if !p.waiting() || p.Backlog == nil || !p.Backlog.Scanned && p.End-p.Backlog.First <= 1 {
		return 0
	}
	return p.Backlog.WaitedMs
}

// stuckMs is how long the partition has had records to consume and the same committed offset.
func (g *Group) stuckMs(p *Partition) int64 {
	switch {
	case p.Committed >= 0:
		return min(p.waitedMs(), p.Commits.ChangedMs)
	case g.History.StallMs > 0:
		return p.waitedMs()
	}
	return 0 // it may have started at the end, or keep its offsets elsewhere
}

// stalled returns the partitions on which an owner has stopped. A slow consumer works through one
// partition after the other, so the waiting ones of an owner that is busy with old records are not.
func (g *Group) stalled(o owner) (found []*Partition) {
	busy := slices.ContainsFunc(o.partitions, func(p *Partition) bool {
		return p.Commits.Seen && p.Commits.ChangedMs < o.limitMs && p.waitedMs() >= o.limitMs
	})
	for _, p := range o.partitions {
		stuck := g.stuckMs(p)
		if min(stuck, o.idleMs) >= o.limitMs || !busy && stuck >= cmp.Or(g.History.StallMs, max(partitionLimitMs, o.limitMs)) {
			found = append(found, p)
		}
	}
	return found
}

// starting tells that the group's members are too new to have committed. Members that keep coming
// and going get no such time.
func (g *Group) starting(o owner) bool {
	const restart = 4 // rebalances: a leave, and the joins of a few members
	h := g.History
	return !g.Empty && h.JoinedMs >= 0 && h.JoinedMs < cmp.Or(h.StallMs, max(UnlearnedLimitMs, o.limitMs)) &&
		o.movedMs > h.JoinedMs && h.Rebalances.Episodes <= restart
}

// Lagging returns the partitions whose Backlog a verdict needs: none if the group has no lag, and
// otherwise all with a known end, for their rates.
func (g *Group) Lagging() (list []*Partition) {
	if !slices.ContainsFunc(g.Partitions, func(p Partition) bool { return p.End > max(p.Committed, 0) }) {
		return nil
	}
	for i := range g.Partitions {
		if p := &g.Partitions[i]; p.End >= 0 {
			list = append(list, p)
		}
	}
	return list
}
