package plan

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
)

// steadyRules keep successive plans for single topics consistent. Each is a part of a new draft for
// the whole cluster. If that draft left work to topics that have had their turn, the work would never
// be done. So brokers give up their items in a fixed order, and topics exchange only items that
// change anyway.
type steadyRules interface {
	// turn returns the item's place in that order, and the highest price at which it moves then.
	turn(item, broker int) (place uint64, maxPrice float64)
	tradable(item, broker int) bool
}

// lot is a fixed, arbitrary number for the partition's replica on a broker.
func (p *draftPartition) lot(broker int) uint64 {
	return rand.NewPCG(uint64(p.index), uint64(broker)).Uint64()
}

func (r *replicaRules) turn(item, broker int) (uint64, float64) {
	// A copy of the mean size costs 1 + copyPrice. The second copyPrice leaves room for tie breaks.
	const meanCopy = 1 + 2*copyPrice
	if r.tradable(item, broker) {
		return 0, meanCopy
	}
	return r.items[item].lot(broker), meanCopy
}

func (r *replicaRules) tradable(item, broker int) bool {
	it := r.items[item]
	return it.copies(broker) > 0 || it.slots[it.position] == vacant
}

func (r *leaderRules) turn(item, broker int) (uint64, float64) {
	if r.tradable(item, broker) {
		return 0, math.Inf(1)
	}
	return r.items[item].lot(broker), math.Inf(1)
}

func (r *leaderRules) tradable(item, _ int) bool { return r.items[item].moved() }

// roundUp keeps five significant bits of a size, so that the records that arrive between the plans
// for two topics seldom change the draft.
func roundUp(bytes int64) int64 {
	const significantBits = 5 // sizes are at most 6 % too large, which is about the tolerance
	const smallestStep = 20   // 1 MiB
	shift := max(smallestStep, bits.Len64(uint64(bytes))-significantBits)
	return (bytes>>shift + 1) << shift
}

// queues returns each broker's items in the order of their turns.
func (s *search) queues() (queues [][]int) {
	places := make([]uint64, len(s.at))
	for item, b := range s.at {
		places[item], _ = s.steady.turn(item, b)
	}
	for _, items := range s.on {
		queues = append(queues, slices.SortedStableFunc(slices.Values(items), func(a, b int) int { return cmp.Compare(places[a], places[b]) }))
	}
	return queues
}

// moveNext moves the first item of a broker's queue that can move, and drops those before it.
func (s *search) moveNext(queue *[]int, from int, wanted func(int) bool) bool {
	for len(*queue) > 0 {
		item := (*queue)[0]
		*queue = (*queue)[1:]
		_, maxPrice := s.steady.turn(item, from)
		if m, c, found := s.bestMove(wanted, item); found && s.at[item] == from && c.improves() && c.price <= maxPrice {
			s.commit(m)
			return true
		}
	}
	return false
}

func (s *search) isTradable(m move) bool {
	return s.steady == nil || s.steady.tradable(m.item, s.at[m.item]) && s.steady.tradable(m.item, m.to)
}

func (s *search) trialIsTradable() bool {
	return !slices.ContainsFunc(s.trial, func(back move) bool { return !s.isTradable(back) })
}

func (s *search) mayJoinTrial(m move) bool {
	return s.isTradable(m) || !slices.ContainsFunc(s.trial, func(back move) bool { return s.group[back.item] != s.group[m.item] })
}
