package plan

import "slices"

// effort limits a search. Work is counted in rated moves, since a time limit would make plans differ
// between runs.
type effort struct {
	base, perItem int // the work of the first descent
	restarts      int // the work up to which the search starts again
	length        int // of a chain
	patience      int // the further rounds after one without a gain
}

// Moving a leadership copies nothing, so longer chains of those moves can pay off. The amounts of work
// trade time for small gains: BenchmarkSpread shows the former, and the comparison with the optimum
// the latter.
var (
	replicaEffort = effort{base: 100_000, perItem: 60, restarts: 20_000, length: 4, patience: 2}
	leaderEffort  = effort{base: 10_000, perItem: 30, length: 8}
)

// sampledTargets is how many brokers are considered for an item within a chain, so that the work for
// a move does not grow with the cluster.
const sampledTargets = 5

// refine lowers the price once the counts are even. A small search ends in a local optimum with
// work to spare. It then makes a few random moves, descends again, and keeps the better result.
func (s *search) refine(e effort) {
	const failuresPerItem = 8
	s.descend(e.length, e.patience, s.work+e.base+e.perItem*len(s.at))
	if s.steady != nil {
		return
	}
	for failures := 0; failures < failuresPerItem*len(s.at) && s.work < e.restarts; failures++ {
		s.history, s.sum = s.history[:0], cost{}
		s.perturb()
		s.level()
		s.descend(e.length, 0, e.restarts)
		if s.sum.improves() {
			failures = 0
			continue
		}
		for _, back := range slices.Backward(s.history) {
			s.commit(back)
		}
	}
}

// perturb exchanges the items of two brokers, which keeps the balance, or moves random items.
func (s *search) perturb() {
	// A descent would just undo a single move, and many would discard what it has found.
	const fewestMoves, mostMoves = 2, 6
	var moves []move
	for range fewestMoves + s.random.IntN(mostMoves-fewestMoves+1) {
		item := s.random.IntN(len(s.at))
		targets := slices.Concat(s.rules.targets(item), s.rules.homes(item))
		moves = append(moves, move{item, targets[s.random.IntN(len(targets))]})
	}
	if a, b := s.at[moves[0].item], moves[0].to; s.random.IntN(2) == 0 {
		moves = nil
		for _, item := range slices.Concat(s.on[a], s.on[b]) {
			moves = append(moves, move{item, a + b - s.at[item]})
		}
	}
	for _, m := range moves {
		if c, allowed := s.rank(m); allowed && !c.grows() {
			s.commit(m)
		}
	}
}

// descend tries chains of moves, in which the broker that got an item passes another one on, since
// a single move would make the counts uneven. It ends after patience rounds without a gain.
func (s *search) descend(length, patience, limit int) {
	order := s.random.Perm(len(s.at))
	for round, lastGain := 0, -1; round <= lastGain+1+patience; round++ {
		for i, item := range order {
			if s.work > limit {
				return
			}
			// Most good chains can begin with a move that lowers the price. An exchange of two large
			// replicas cannot, so later rounds also begin with each target in turn.
			if m, c, found := s.nextMove([]int{item}, cost{}, nowhere); found && (c.price < 0 || c.improves()) && s.chain(m, length) {
				lastGain = round
			}
			if targets := s.rules.targets(item); round > 0 && len(targets) > 0 && s.chain(move{item, targets[(i+round)%len(targets)]}, length) {
				lastGain = round
			}
		}
	}
}

// chain makes a move and further ones until they add up to an improvement, or else undoes them.
func (s *search) chain(m move, length int) bool {
	sum, allowed := s.rank(m)
	if !allowed || sum.racks > 0 {
		return false
	}
	sum.price = s.price(m)
	start := s.at[m.item]
	var buffer [2 * sampledItems]int
	for s.try(m); !sum.improves(); s.try(m) {
		if len(s.trial) == length {
			s.rollBack()
			return false
		}
		items := s.sample(buffer[:0], s.itemsOn(m.to, s.group[m.item]), sampledItems/2)
		// An uneven group adds dominant, and the totals add or subtract far less than half of that.
		groupsEven := sum.counts < dominant/2
		if (groupsEven || s.weights != groupsFirst) && s.trialIsTradable() {
			items = s.sample(items, s.on[m.to], sampledItems/2)
		}
		items = slices.DeleteFunc(items, func(item int) bool { return s.at[item] != m.to })
		next, c, found := s.nextMove(items, sum, start)
		if !found {
			s.rollBack()
			return false
		}
		m, sum = next, sum.plus(c)
	}
	s.keep()
	return true
}

// nextMove returns the best move that turns a chain into an improvement. If there is none, it
// returns the move with the lowest price that does not lead back to the chain's start.
func (s *search) nextMove(items []int, sum cost, start int) (best move, least cost, found bool) {
	var buffer [4 * sampledTargets]int
	completes := false
	for _, item := range items {
		targets := append(s.sample(buffer[:0], s.rules.targets(item), sampledTargets), s.rules.homes(item)...)
		if start != nowhere {
			targets = append(targets, start)
		}
		for i, to := range targets {
			if slices.Contains(targets[:i], to) {
				continue
			}
			m := move{item, to}
			c, allowed := s.rank(m)
			if !allowed || sum.plus(c).grows() || !s.mayJoinTrial(m) {
				continue
			}
			c.price = s.price(m)
			switch {
			case sum.plus(c).improves() && (!completes || c.less(least)):
				best, least, found, completes = m, c, true, true
			case !completes && to != start && (!found || c.price < least.price):
				best, least, found = m, c, true
			}
		}
	}
	return best, least, found
}
