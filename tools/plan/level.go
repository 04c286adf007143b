package plan

import "slices"

// sampledItems is how many of a broker's items are considered for one move.
const sampledItems = 16

// level evens out the counts of each group, and then the totals.
func (s *search) level() {
	if s.weights == noCounts {
		return
	}
	for group := range s.first {
		s.levelGroup(group, s.countsOf(group))
	}
	if s.weights.total > 0 {
		s.levelGroup(anyGroup, s.total)
	}
}

// levelGroup always takes from the broker with the most, so that no broker gives up an item that it
// has to get back.
func (s *search) levelGroup(group int, counts []int32) {
	done := make([]bool, s.brokers)
	var items []int
	var queues [][]int
	if group == anyGroup && s.steady != nil {
		queues = s.queues()
	}
	for {
		from := nowhere
		for b, n := range counts {
			if !done[b] && (from == nowhere || n > counts[from] || n == counts[from] && s.total[b] > s.total[from]) {
				from = b
			}
		}
		if from == nowhere || counts[from]-slices.Min(counts) < 2 {
			return
		}
		lower := func(b int) bool { return counts[from]-counts[b] >= 2 }
		if queues != nil && s.moveNext(&queues[from], from, lower) {
			continue
		}
		items = s.sample(items[:0], s.itemsOn(from, group), sampledItems)
		if m, c, found := s.bestMove(lower, items...); found && c.improves() {
			s.commit(m)
			continue
		}
		path, reached := s.findPath(group, from, lower)
		if path != nil && s.follow(path) {
			continue
		}
		done[from] = true
		for _, b := range reached { // they have no more than from, and reach no other broker
			done[b] = true
		}
	}
}

// pathStep is a broker that has one item too many after the moves that lead to it.
type pathStep struct {
	move
	previous int
	group    int   // of which the broker must pass on an item
	level    int32 // the group's count at the broker that gave up an item of it
}

// findPath searches breadth-first for moves that take an item from a broker and add one to a lower
// broker, and leave the counts of the brokers in between as they are. No group gets less even. If
// there is no path, it returns the brokers that it reached.
func (s *search) findPath(group, from int, lower func(int) bool) (path []move, reached []int) {
	steps := []pathStep{{move: move{to: from}, group: group}}
	seen := map[int][]bool{group: make([]bool, s.brokers)} // by group and broker
	ends := seen[group]
	ends[from] = true
	for i := 0; i < len(steps); i++ {
		step := steps[i]
		for _, item := range s.itemsOn(step.to, step.group) {
			own, level := s.group[item], step.level
			counts := s.countsOf(own)
			if step.group == anyGroup {
				level = counts[step.to]
			}
			for _, to := range s.rules.targets(item) {
				if ends[to] {
					continue
				}
				next := pathStep{move{item, to}, i, group, level}
				if c, allowed := s.rank(next.move); !allowed || c.grows() {
					continue
				}
				if group == anyGroup && s.weights == groupsFirst && counts[to] >= level {
					next.group = own
				}
				if seen[next.group] == nil {
					seen[next.group] = make([]bool, s.brokers)
				}
				if seen[next.group][to] {
					continue
				}
				seen[next.group][to], steps = true, append(steps, next)
				if next.group != group {
					continue
				}
				if reached = append(reached, to); lower(to) {
					return pathToLast(steps), nil
				}
			}
		}
	}
	return nil, reached
}

func pathToLast(steps []pathStep) (path []move) {
	for i := len(steps) - 1; i > 0; i = steps[i].previous {
		path = append(path, steps[i].move)
	}
	return path
}

// follow makes the moves if together they are an improvement. They were rated one by one, and two
// of them may concern the same partition or disk.
func (s *search) follow(path []move) bool {
	var sum cost
	for _, m := range path {
		c, allowed := s.rank(m)
		if !allowed || slices.ContainsFunc(s.trial, func(tried move) bool { return tried.item == m.item }) {
			s.rollBack()
			return false
		}
		sum = sum.plus(c)
		s.try(m)
	}
	if !sum.improves() {
		s.rollBack()
		return false
	}
	s.keep()
	return true
}
