package plan

import (
	"cmp"
	"slices"
)

// positionRules are the rules for choosing the replica at one position of each replica list.
type positionRules struct {
	*draft
	position int
	items    []*draftPartition
}

func (r *positionRules) targets(item int) []int { return r.items[item].now[r.position:] }
func (r *positionRules) homes(int) []int        { return nil }
func (r *positionRules) move(_, _, _ int)       {}

func (r *positionRules) risk(item, _, to int) (risk, bool) {
	return risk{}, !r.unlisted(to) && slices.Contains(r.targets(item), to)
}

// The prices of giving a position to another replica. Reordering a partition that is reassigned anyway
// adds no entry to the plan, so several of those are better than one more entry.
const (
	newEntryPrice = 1
	reorderPrice  = newEntryPrice / 4.0
)

// price prefers the replica that has the position, above all in a partition that the plan would
// otherwise not list.
func (r *positionRules) price(item, from, to int) float64 {
	p := r.items[item]
	if len(p.was) <= r.position || from != p.was[r.position] && to != p.was[r.position] {
		return 0
	}
	price := reorderPrice
	if slices.Equal(p.was, p.now) {
		price = newEntryPrice
	}
	if to == p.was[r.position] {
		return -price
	}
	return price
}

// reorder puts the chosen replicas at the position. The others keep their order.
func (r *positionRules) reorder(chosen []int) {
	for item, b := range chosen {
		rest := r.targets(item)
		copy(rest[1:], rest[:slices.Index(rest, b)])
		rest[0] = b
	}
}

// leaderRules also prefer leaders whose partitions have many different followers.
type leaderRules struct {
	positionRules
	heirs     [][]float64 // heirs[a][b] estimates how many leaderships pass from a to b when a stops
	tolerance float64
}

func (r *leaderRules) price(item, from, to int) float64 {
	replicas, squares := r.items[item].now, 0.0
	chance := 1 / float64(max(1, len(replicas)-1))
	for _, b := range replicas {
		if b != to {
			squares += chance * (chance + 2*r.heirs[to][b])
		}
		if b != from && from != nowhere {
			squares += chance * (chance - 2*r.heirs[from][b])
		}
	}
	return r.positionRules.price(item, from, to) + squares/r.tolerance
}

func (r *leaderRules) move(item, from, to int) {
	r.lead(r.items[item], from, -1)
	r.lead(r.items[item], to, 1)
}

func (r *leaderRules) lead(p *draftPartition, leader int, sign float64) {
	for _, b := range p.now {
		if b != leader && leader != nowhere {
			r.heirs[leader][b] += sign / float64(len(p.now)-1)
		}
	}
}

// restoreOrder lists the replicas that stay in their old order, and then the new ones.
func (p *draftPartition) restoreOrder() {
	position := func(b int) int {
		if i := slices.Index(p.was, b); i >= 0 {
			return i
		}
		return len(p.was) + b
	}
	if !slices.Equal(p.was, p.now) {
		slices.SortFunc(p.now, func(a, b int) int { return cmp.Compare(position(a), position(b)) })
	}
}

func (d *draft) mayReorder(p *draftPartition) bool {
	return p.slots != nil && (d.goal.leaders == allLeaders || p.moved())
}

// chooseLeaders evens out the preferred leaders of each topic and of the cluster.
func (d *draft) chooseLeaders() {
	r := &leaderRules{positionRules{draft: d}, square(len(d.ids)), d.leaderTolerance()}
	s := newSearch(r, groupsFirst, d.topics, len(d.ids))
	for i := range d.partitions {
		p := &d.partitions[i]
		p.restoreOrder()
		leader := p.now[0]
		lost := leader != p.was[0]
		if !d.mayReorder(p) || d.goal.leaders >= lostLeaders && !lost || d.unlisted(slices.Min(p.now)) {
			s.count(p.topic, leader, 1)
		} else {
			if lost || d.unlisted(leader) {
				leader = nowhere
			}
			s.add(p.topic, leader)
			r.items = append(r.items, p)
		}
		r.lead(p, leader, 1)
	}
	if d.partial {
		s.steady = r
	}
	s.place()
	s.level()
	s.refine(leaderEffort)
	r.reorder(s.at)
}

// chooseSuccessors picks each partition's second replica, which leads when the first one stops. The
// partitions of one leader are a group, whose counts are the brokers' leaderships after that stop.
func (d *draft) chooseSuccessors() {
	r := &positionRules{draft: d, position: 1}
	s := newSearch(r, groupsOnly, len(d.ids), len(d.ids))
	led := make([][]*draftPartition, len(d.ids))
	for i, p := range d.partitions {
		led[p.now[0]] = append(led[p.now[0]], &d.partitions[i])
	}
	for leader, partitions := range led {
		for b := range led {
			s.count(leader, b, int32(len(led[b])))
		}
		for _, p := range partitions {
			switch {
			case len(p.now) > 2 && d.mayReorder(p) && !slices.ContainsFunc(p.now, d.unlisted):
				second := p.now[1]
				if !slices.Contains(p.was, second) {
					second = nowhere // new replicas take turns, so that each topic's part is even by itself
				}
				s.add(leader, second)
				r.items = append(r.items, p)
			case len(p.now) > 1:
				s.count(leader, p.now[1], 1)
			}
		}
	}
	s.place()
	s.level()
	r.reorder(s.at)
}
