package plan

import (
	"math/rand/v2"
	"slices"
)

// search assigns items, such as replicas or leaderships, to brokers. It evens out their numbers,
// within each group and in total. Its rules add what is more and what is less important than that.
type search struct {
	rules   rules
	weights weights
	brokers int
	steady  steadyRules // nil unless the draft is partial

	at, group []int   // by item; the items of a group are consecutive
	first     []int   // by group: its first item
	on        [][]int // by broker: its items in order, as of the last commit
	inGroup   []int32 // by group and broker, with what cannot move
	total     []int32 // by broker, likewise

	trial   []move // the moves since the last commit, each with the broker to return to
	history []move // likewise, the committed moves
	sum     cost   // of the moves in history
	work    int    // the number of moves that were rated
	random  *rand.Rand
}

// rules describe one kind of item. The results of risk and price are what a move adds.
type rules interface {
	targets(item int) []int // the brokers to consider
	homes(item int) []int   // further ones, where the item was before the plan
	risk(item, from, to int) (r risk, allowed bool)
	price(item, from, to int) float64
	move(item, from, to int)
}

type move struct{ item, to int }

// weights rank even groups against even totals.
type weights struct{ group, total int64 }

// dominant is the weight of the counts that rank first: one step toward their balance outweighs all
// that a chain of moves can do to the others, which is a few times a broker's number of items. It
// leaves room for millions of items, and its product with any count still fits into an int64.
const dominant = 1 << 28

var (
	groupsFirst = weights{group: dominant, total: 1}
	totalsFirst = weights{group: 1, total: dominant}
	groupsOnly  = weights{group: 1}
	noCounts    = weights{}
)

type risk struct{ racks, disks int64 }

func (r risk) grows() bool { return r.racks > 0 || r.racks == 0 && r.disks > 0 }

// cost is what moves add to the measure. Its fields are compared in order. counts comes from the
// sums of the squared counts, which are smallest when the counts are even.
type cost struct {
	risk
	counts int64
	price  float64
}

func (a cost) plus(b cost) cost {
	return cost{risk{a.racks + b.racks, a.disks + b.disks}, a.counts + b.counts, a.price + b.price}
}

// compareRank compares all but the prices.
func (a cost) compareRank(b cost) int64 {
	switch {
	case a.racks != b.racks:
		return a.racks - b.racks
	case a.disks != b.disks:
		return a.disks - b.disks
	}
	return a.counts - b.counts
}

func (a cost) less(b cost) bool {
	const roundingError = 1e-7
	rank := a.compareRank(b)
	return rank < 0 || rank == 0 && a.price < b.price-roundingError
}

func (a cost) improves() bool { return a.less(cost{}) }

func newSearch(r rules, w weights, groups, brokers int) *search {
	return &search{rules: r, weights: w, brokers: brokers, on: make([][]int, brokers),
		inGroup: make([]int32, groups*brokers), total: make([]int32, brokers), random: rand.New(rand.NewPCG(1, 1))}
}

// add adds the next item. Groups must be added in order.
func (s *search) add(group, broker int) {
	item := len(s.at)
	for len(s.first) <= group {
		s.first = append(s.first, item)
	}
	s.at, s.group = append(s.at, broker), append(s.group, group)
	s.count(group, broker, 1)
	if broker != nowhere {
		s.on[broker] = append(s.on[broker], item)
	}
}

func (s *search) count(group, broker int, n int32) {
	if broker != nowhere {
		s.inGroup[group*s.brokers+broker] += n
		s.total[broker] += n
	}
}

func (s *search) countsOf(group int) []int32 { return s.inGroup[group*s.brokers:][:s.brokers] }

// anyGroup stands for the items of all groups together.
const anyGroup = -1

func (s *search) itemsOn(broker, group int) []int {
	items := s.on[broker]
	if group == anyGroup {
		return items
	}
	if group+1 < len(s.first) {
		end, _ := slices.BinarySearch(items, s.first[group+1])
		items = items[:end]
	}
	start, _ := slices.BinarySearch(items, s.first[group])
	return items[start:]
}

// sample appends the list to out, or n evenly spaced elements if it has more.
func (s *search) sample(out, list []int, n int) []int {
	if len(list) <= n {
		return append(out, list...)
	}
	offset := s.random.IntN(len(list))
	for i := range n {
		out = append(out, list[(offset+i*len(list))/n])
	}
	return out
}

// rank rates a move without its price, which takes longest to compute.
func (s *search) rank(m move) (c cost, allowed bool) {
	s.work++
	from := s.at[m.item]
	if from == m.to {
		return c, false
	}
	if c.risk, allowed = s.rules.risk(m.item, from, m.to); !allowed {
		return c, false
	}
	counts := s.countsOf(s.group[m.item])
	group, total := counts[m.to], s.total[m.to]
	if from != nowhere {
		group, total = group-counts[from]+1, total-s.total[from]+1
	}
	c.counts = s.weights.group*int64(group) + s.weights.total*int64(total)
	return c, true
}

func (s *search) price(m move) float64 { return s.rules.price(m.item, s.at[m.item], m.to) }

func anyBroker(int) bool { return true }

// bestMove returns the best move of any of the items to a wanted broker, even if it is no improvement.
func (s *search) bestMove(wanted func(int) bool, items ...int) (best move, least cost, found bool) {
	for _, item := range items {
		for _, to := range s.rules.targets(item) {
			if !wanted(to) {
				continue
			}
			m := move{item, to}
			c, allowed := s.rank(m)
			if !allowed || found && c.compareRank(least) > 0 {
				continue
			}
			if c.price = s.price(m); !found || c.less(least) {
				best, least, found = m, c, true
			}
		}
	}
	return best, least, found
}

// try makes a move that rollBack can undo. An item may move once between two commits.
func (s *search) try(m move) {
	s.trial = append(s.trial, move{m.item, s.at[m.item]})
	s.shift(m)
}

func (s *search) shift(m move) {
	from := s.at[m.item]
	s.rules.move(m.item, from, m.to)
	s.count(s.group[m.item], from, -1)
	s.count(s.group[m.item], m.to, 1)
	s.at[m.item] = m.to
}

func (s *search) rollBack() {
	for _, back := range slices.Backward(s.trial) {
		s.shift(back)
	}
	s.trial = s.trial[:0]
}

// keep commits the moves that were tried.
func (s *search) keep() {
	moves := slices.Clone(s.trial)
	for i, m := range moves {
		moves[i].to = s.at[m.item]
	}
	s.rollBack()
	for _, m := range moves {
		s.commit(m)
	}
}

func (s *search) commit(m move) {
	from := s.at[m.item]
	c, _ := s.rank(m)
	c.price = s.price(m)
	s.history, s.sum = append(s.history, move{m.item, from}), s.sum.plus(c)
	s.shift(m)
	if from != nowhere {
		i, _ := slices.BinarySearch(s.on[from], m.item)
		s.on[from] = slices.Delete(s.on[from], i, i+1)
	}
	i, _ := slices.BinarySearch(s.on[m.to], m.item)
	s.on[m.to] = slices.Insert(s.on[m.to], i, m.item)
}

// place gives a broker to each item that has none. The caller has checked that there is one.
func (s *search) place() {
	for item, at := range s.at {
		if at == nowhere {
			m, _, _ := s.bestMove(anyBroker, item)
			s.commit(m)
		}
	}
}
