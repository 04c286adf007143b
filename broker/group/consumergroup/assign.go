package consumergroup

import (
	"cmp"
	"slices"
	"strings"
	"unique"
)

// The names of the assignors.
const (
	Uniform = "uniform"
	Range   = "range"
	Simple  = "simple" // of share groups
)

// assignor returns the configured assignor that most members prefer.
func (g *Group) assignor() string {
	best, most := g.cfg.Assignors[0], 0
	for _, name := range g.cfg.Assignors {
		votes := 0
		for _, m := range g.order {
			if m.assignor != nil && *m.assignor == name {
				votes++
			}
		}
		if votes > most {
			best, most = name, votes
		}
	}
	return best
}

// topicPlan is a subscribed topic during an assignment. Members are indexes into Group.order.
type topicPlan struct {
	id    [16]byte
	owner []int // the owning member of each partition
	// subscribers lists the members that subscribe to the topic, in ascending order. It is left
	// empty if every member subscribes to every topic.
	subscribers []int
}

const unowned = -1

type plan struct {
	members []*member
	topics  []*topicPlan // sorted by topic id
	byID    map[[16]byte]*topicPlan
	load    []int
	same    bool // all members have the same subscription
}

func (g *Group) newPlan(md Metadata) *plan {
	p := &plan{members: g.order, byID: map[[16]byte]*topicPlan{}, load: make([]int, len(g.order))}
	p.same = g.sameSubscription()
	resolved := map[unique.Handle[string]][]*topicPlan{}
	for i, m := range g.order {
		topics, found := resolved[m.subscription]
		if !found {
			for _, name := range g.topicsOf(m) {
				if id, count := md.Topic(name); count > 0 {
					if p.byID[id] == nil {
						p.byID[id] = &topicPlan{id: id, owner: slices.Repeat([]int{unowned}, int(count))}
						p.topics = append(p.topics, p.byID[id])
					}
					topics = append(topics, p.byID[id])
				}
			}
			resolved[m.subscription] = topics
		}
		if p.same {
			break
		}
		for _, t := range topics {
			t.subscribers = append(t.subscribers, i)
		}
	}
	slices.SortFunc(p.topics, func(a, b *topicPlan) int { return slices.Compare(a.id[:], b.id[:]) })
	return p
}

// assignmentCoverage is the number of partitions in all target assignments, with the hash of the
// topics that they were computed for.
type assignmentCoverage struct {
	hash       int64
	partitions int
}

func (g *Group) coverage() assignmentCoverage {
	c := assignmentCoverage{hash: g.hash}
	for _, m := range g.order {
		c.partitions += len(m.Target)
	}
	return c
}

func (g *Group) sameSubscription() bool {
	return !slices.ContainsFunc(g.order, func(m *member) bool { return m.subscription != g.order[0].subscription })
}

// assign computes the target assignment for the current group epoch.
func (g *Group) assign(nowMs int64, md Metadata) {
	switch {
	case g.cfg.Share:
		g.assignShared(g.newPlan(md))
	case g.assignor() == Range:
		p := g.newPlan(md)
		p.assignRanges()
		g.setTargetsFromPlan(p)
	case !g.sameSubscription():
		p := g.newPlan(md)
		p.keepPreviousTargets()
		p.balance()
		g.setTargetsFromPlan(p)
	case g.coverage() == g.covered && g.covered.partitions > 0:
		// Since the last assignment no member has left and no topic has changed, so the existing
		// targets are still valid and cover all partitions.
		g.balanceUniformly(nil)
	default:
		p := g.newPlan(md)
		p.keepPreviousTargets()
		g.balanceUniformly(g.setTargetsFromPlan(p))
	}
	g.targetEpoch, g.targetMs, g.covered = g.epoch, nowMs, g.coverage()
	g.dirty[Key{Kind: targetEpochRecord}] = true
}

func (g *Group) setTarget(m *member, target []Partition) {
	m.Target = target
	g.dirty[Key{targetAssignmentRecord, m.ID}] = true
}

// setTargetsFromPlan sets the members' target assignments from a plan, and returns the partitions
// that have no owner in the plan.
func (g *Group) setTargetsFromPlan(p *plan) (free []Partition) {
	// Most target assignments do not change, so compare each with the plan before building a new
	// one.
	matched := make([]int, len(g.order))
	p.each(func(i int, at Partition) {
		if i == unowned {
			free = append(free, at)
		} else if old := g.order[i].Target; matched[i] < len(old) && old[matched[i]] == at {
			matched[i]++
		}
	})
	changed := make([]bool, len(g.order))
	for i, m := range g.order {
		changed[i] = matched[i] != p.load[i] || len(m.Target) != p.load[i]
		if changed[i] {
			g.setTarget(m, make([]Partition, 0, p.load[i]))
		}
	}
	p.each(func(i int, at Partition) {
		if i != unowned && changed[i] {
			g.order[i].Target = append(g.order[i].Target, at)
		}
	})
	return free
}

// each visits all partitions in sorted order.
func (p *plan) each(visit func(member int, at Partition)) {
	for _, t := range p.topics {
		for index, i := range t.owner {
			visit(i, Partition{t.id, int32(index)})
		}
	}
}

func (p *plan) give(t *topicPlan, index, to int) {
	if from := t.owner[index]; from != unowned {
		p.load[from]--
	}
	t.owner[index] = to
	p.load[to]++
}

func (p *plan) everyMember() []int {
	all := make([]int, len(p.members))
	for i := range all {
		all[i] = i
	}
	return all
}

// keepPreviousTargets fills the plan from the previous target assignment, leaving out partitions
// that were deleted or are no longer subscribed to.
func (p *plan) keepPreviousTargets() {
	var t *topicPlan
	for i, m := range p.members {
		for _, at := range m.Target {
			if t == nil || t.id != at.Topic {
				t = p.byID[at.Topic]
			}
			if t == nil || at.Index < 0 || int(at.Index) >= len(t.owner) {
				continue
			}
			if _, subscribed := slices.BinarySearch(t.subscribers, i); subscribed || p.same {
				p.give(t, int(at.Index), i)
			}
		}
	}
}

// balanceUniformly balances a group whose members all have the same subscription, moving as few
// partitions as possible. It reads only the target assignments that change. It makes the same
// choices as Kafka, because the tests of client libraries rely on them: a member keeps its lowest
// partitions, and members are filled one after the other, first from the free partitions.
func (g *Group) balanceUniformly(free []Partition) {
	total := len(free) + g.coverage().partitions
	base, extra := total/len(g.order), total%len(g.order)
	missing := make([]int, len(g.order))
	for i, m := range g.order {
		// If the partitions do not divide evenly, some members get one extra: those that already
		// have more than base, and otherwise the last members.
		quota := base
		if extra > 0 && (len(m.Target) > base || len(g.order)-i <= extra) {
			quota, extra = quota+1, extra-1
		}
		missing[i] = quota - len(m.Target)
		if missing[i] < 0 {
			free = append(free, m.Target[quota:]...)
			g.setTarget(m, slices.Clone(m.Target[:quota]))
		}
	}
	for i, m := range g.order {
		if n := missing[i]; n > 0 {
			g.setTarget(m, slices.Concat(m.Target, free[:n]))
			slices.SortFunc(m.Target, comparePartitions)
			free = free[n:]
		}
	}
}

// balance balances a group whose members have different subscriptions. It ends when no partition
// can move to a subscriber that has at least two partitions fewer than the current owner. Each such
// move lowers the sum of the squared loads, so the loop terminates.
func (p *plan) balance() {
	topics := slices.Clone(p.topics)
	slices.SortStableFunc(topics, func(a, b *topicPlan) int { return cmp.Compare(len(a.subscribers), len(b.subscribers)) })
	lightest := func(t *topicPlan) int {
		return slices.MinFunc(t.subscribers, func(a, b int) int { return p.load[a] - p.load[b] })
	}
	for _, t := range topics {
		for index, from := range t.owner {
			if from == unowned {
				p.give(t, index, lightest(t))
			}
		}
	}
	// The most loaded members give up partitions first, so that a member rarely loses one partition
	// and then needs another.
	for moved := true; moved; {
		moved = false
		for floor := slices.Max(p.load); floor > 1; {
			next, gap := 0, 0
			for _, t := range topics {
				to := lightest(t)
				// Move the highest partitions first: as in Kafka, an owner keeps its lowest.
				for index, from := range slices.Backward(t.owner) {
					if p.load[from] >= floor && p.load[from] > p.load[to]+1 {
						p.give(t, index, to)
						to, moved = lightest(t), true
					}
					if p.load[from] > p.load[to]+1 {
						next, gap = max(next, p.load[from]), max(gap, p.load[from]-p.load[to])
					}
				}
			}
			// Each pass reads all partitions, so a wide gap between loads is closed in larger
			// steps. The steps are small enough that no member loses too many partitions, although
			// gap was computed at the start of the pass.
			floor = min(next, floor-1) - gap/(4*len(p.members))
		}
	}
}

// assignRanges gives each subscriber a contiguous range of each topic, so topics with equal
// partition counts and subscribers are co-partitioned. Static members are ordered by instance id,
// which keeps their ranges over restarts.
func (p *plan) assignRanges() {
	order := func(a, b int) int {
		x, y := p.members[a].InstanceID, p.members[b].InstanceID
		switch {
		case x != nil && y != nil:
			return strings.Compare(*x, *y)
		case x != nil:
			return -1
		case y != nil:
			return 1
		}
		return a - b
	}
	all := slices.SortedFunc(slices.Values(p.everyMember()), order)
	for _, t := range p.topics {
		subscribers := all
		if !p.same {
			subscribers = slices.SortedFunc(slices.Values(t.subscribers), order)
		}
		index := 0
		for rank, i := range subscribers[:min(len(subscribers), len(t.owner))] {
			count := len(t.owner) / len(subscribers)
			if rank < len(t.owner)%len(subscribers) {
				count++
			}
			for range count {
				p.give(t, index, i)
				index++
			}
		}
	}
}
