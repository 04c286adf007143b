package plan

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// item describes an item for tableRules. Brokers and groups are numbered from 0.
type item struct {
	group, at int
	prices    map[int]float64 // at each broker that it may be on
	risky     []int           // the brokers among them on which it shares a rack
}

// free lets an item be on some brokers at no price.
func free(brokers ...int) map[int]float64 {
	prices := map[int]float64{}
	for _, b := range brokers {
		prices[b] = 0
	}
	return prices
}

type tableRules []item

func (r tableRules) targets(int) []int { return []int{0, 1, 2} }
func (r tableRules) homes(int) []int   { return nil }
func (r tableRules) move(_, _, _ int)  {}

func (r tableRules) price(i, from, to int) float64 { return r[i].prices[to] - r[i].prices[from] }

func (r tableRules) risk(i, from, to int) (added risk, allowed bool) {
	if slices.Contains(r[i].risky, to) {
		added.racks++
	}
	if slices.Contains(r[i].risky, from) {
		added.racks--
	}
	_, allowed = r[i].prices[to]
	return added, allowed
}

func searchOf(w weights, items ...item) *search {
	s := newSearch(tableRules(items), w, items[len(items)-1].group+1, 3)
	for _, it := range items {
		s.add(it.group, it.at)
	}
	return s
}

func TestCostsRankRacksThenDisksThenCountsThenPrices(t *testing.T) {
	ascending := []cost{
		{risk: risk{racks: -1, disks: 9}, counts: 9, price: 9},
		{risk: risk{disks: -1}, counts: 9, price: 9},
		{counts: -1, price: 9},
		{price: -0.001},
		{},
	}
	for i, a := range ascending {
		for j, b := range ascending {
			assert.Equal(t, i < j, a.less(b), "%+v and %+v", a, b)
		}
	}
	assert.False(t, cost{price: -1e-9}.improves(), "a rounding error")
	for r, grows := range map[risk]bool{{racks: 1, disks: -1}: true, {disks: 1}: true, {racks: -1, disks: 1}: false, {}: false} {
		assert.Equal(t, grows, r.grows(), "%+v", r)
	}
}

func TestASampleIsEvenlySpacedAndAShortListIsWhole(t *testing.T) {
	s := searchOf(groupsFirst, item{})
	assert.Equal(t, []int{7, 8}, s.sample(nil, []int{7, 8}, 3))
	sample := s.sample(nil, []int{0, 1, 2, 3, 4, 5}, 2)
	require.Len(t, sample, 2)
	assert.Equal(t, 3, sample[1]-sample[0])
}

func TestHowCountsAreLevelled(t *testing.T) {
	for name, c := range map[string]struct {
		weights weights
		items   []item
		want    []int // each item's broker
	}{
		"the cheapest item moves": {
			weights: groupsFirst, want: []int{0, 1},
			items: []item{{prices: map[int]float64{0: 0, 1: 2}}, {prices: map[int]float64{0: 0, 1: 1, 2: 3}}},
		},
		"a difference of one stays": {
			weights: groupsFirst, want: []int{0},
			items: []item{{prices: map[int]float64{0: 0, 1: -1}}},
		},
		"racks come first": {
			weights: groupsFirst, want: []int{0, 0},
			items: []item{{prices: free(0)}, {prices: free(0, 1), risky: []int{1}}},
		},
		"a path through a third broker": {
			weights: groupsFirst, want: []int{0, 1, 2},
			items: []item{{prices: free(0)}, {prices: free(0, 1)}, {at: 1, prices: free(1, 2)}},
		},
		"a path avoids a shared rack": {
			weights: groupsFirst, want: []int{0, 1, 1, 2, 0},
			items: []item{
				{prices: free(0)}, {prices: free(0, 1)}, {at: 1, prices: free(1, 2), risky: []int{2}}, {at: 1, prices: free(1, 2)}, {prices: free(0)},
			},
		},
		"a stuck broker holds up no other": {
			weights: groupsFirst, want: []int{0, 0, 0, 1, 2},
			items: []item{{prices: free(0)}, {prices: free(0)}, {prices: free(0)}, {at: 1, prices: free(1)}, {at: 1, prices: free(1, 2)}},
		},
		"of two equal brokers, the one with more in total gives": {
			weights: groupsOnly, want: []int{0, 0, 1, 2, 1},
			items: []item{{prices: free(0)}, {prices: free(0, 2)}, {at: 1, prices: free(1)}, {at: 1, prices: free(1, 2)}, {group: 1, at: 1, prices: free(1)}},
		},
		"the shortest path shares a rack": {
			weights: groupsFirst, want: []int{0, 1, 2},
			items: []item{{prices: free(0)}, {prices: free(0, 1, 2), risky: []int{2}}, {at: 1, prices: free(1, 2)}},
		},
		"totals after groups": {
			weights: groupsFirst, want: []int{0, 1},
			items: []item{{prices: free(0)}, {group: 1, prices: free(0, 1)}},
		},
		"a group is not made uneven for the totals": {
			weights: groupsFirst, want: []int{0, 1, 0, 0},
			items: []item{{prices: free(0, 1)}, {at: 1, prices: free(1)}, {group: 1, prices: free(0)}, {group: 2, prices: free(0)}},
		},
		"unless totals come first": {
			weights: totalsFirst, want: []int{1, 1, 0, 0},
			items: []item{{prices: free(0, 1)}, {at: 1, prices: free(1)}, {group: 1, prices: free(0)}, {group: 2, prices: free(0)}},
		},
		"a path for the totals stays in a group that it made uneven": {
			weights: groupsFirst, want: []int{1, 1, 2, 0, 0},
			items: []item{{at: 1, prices: free(1, 2)}, {group: 1, prices: free(0, 1)}, {group: 1, at: 1, prices: free(1, 2)}, {group: 2, prices: free(0)}, {group: 3, prices: free(0)}},
		},
		"only groups": {
			weights: groupsOnly, want: []int{0, 0},
			items: []item{{prices: free(0)}, {group: 1, prices: map[int]float64{0: 0, 1: -1}}},
		},
		"no counts": {
			weights: noCounts, want: []int{0, 0},
			items: []item{{prices: free(0)}, {prices: map[int]float64{0: 0, 1: -1}}},
		},
	} {
		s := searchOf(c.weights, c.items...)
		s.level()
		assert.Equal(t, c.want, s.at, name)
	}
}

func TestAPathIsFollowedWholeOrNotAtAll(t *testing.T) {
	for name, path := range map[string][]move{
		"a move is not allowed": {{item: 1, to: 1}, {item: 0, to: 2}},
		"an item moves twice":   {{item: 1, to: 1}, {item: 1, to: 2}},
		"nothing improves":      {{item: 1, to: 1}, {item: 2, to: 1}, {item: 3, to: 1}},
	} {
		s := searchOf(groupsFirst, item{prices: free(0)}, item{prices: free(0, 1, 2)}, item{prices: free(0, 1)}, item{prices: free(0, 1)})
		s.count(0, 1, 1)
		assert.False(t, s.follow(path), name)
		assert.Equal(t, []int{0, 0, 0, 0}, s.at, name)
	}
}

func TestADescentLowersThePriceAndKeepsTheCounts(t *testing.T) {
	wants := func(group, at, to int) item { return item{group: group, at: at, prices: map[int]float64{at: 1, to: 0}} }
	rotation := []item{wants(0, 0, 1), wants(0, 1, 2), wants(0, 2, 0)}
	for name, c := range map[string]struct {
		items         []item
		length, limit int
		want          []int
	}{
		"an exchange":                {items: []item{wants(0, 0, 1), wants(0, 1, 0)}, length: 2, limit: 1000, want: []int{1, 0}},
		"an exchange between groups": {items: []item{wants(0, 0, 1), wants(1, 1, 0)}, length: 2, limit: 1000, want: []int{1, 0}},
		"a rotation":                 {items: rotation, length: 3, limit: 1000, want: []int{1, 2, 0}},
		"a chain that is too long":   {items: rotation, length: 2, limit: 1000, want: []int{0, 1, 2}},
		"no work is left":            {items: rotation, length: 3, limit: -1, want: []int{0, 1, 2}},
		"an exchange that costs":     {items: []item{wants(0, 0, 1), {at: 1, prices: map[int]float64{1: 0, 0: 2}}}, length: 2, limit: 1000, want: []int{0, 1}},
		"an exchange into a rack":    {items: []item{wants(0, 0, 1), {at: 1, prices: free(0, 1), risky: []int{0}}}, length: 2, limit: 1000, want: []int{0, 1}},
		"a step back before a gain": {
			items:  []item{{prices: map[int]float64{0: 2, 1: 0}}, {at: 1, prices: map[int]float64{1: 0, 0: 1}}},
			length: 2, limit: 1000, want: []int{1, 0},
		},
		"the cheaper of two returns": {
			items:  []item{wants(0, 0, 1), {at: 1, prices: map[int]float64{1: 0, 0: 0.5}}, {at: 1, prices: free(0, 1)}, {prices: free(0)}},
			length: 2, limit: 1000, want: []int{1, 1, 0, 0},
		},
	} {
		s := searchOf(groupsFirst, c.items...)
		s.descend(c.length, 0, c.limit)
		assert.Equal(t, c.want, s.at, name)
	}
}

func TestSizesAreRoundedUpToFiveBitsOrOneMiB(t *testing.T) {
	for bytes, want := range map[int64]int64{0: 1 << 20, 3<<20 + 1: 4 << 20, 16<<30 + 1: 17 << 30, 33 << 30: 34 << 30} {
		assert.Equal(t, want, roundUp(bytes))
	}
}

func TestTheNextMoveCompletesAChainOrElseIsTheCheapest(t *testing.T) {
	// A chain has taken an item from broker 0 to broker 1, at a gain of 1.
	chain := cost{counts: 1, price: -1}
	to := func(prices map[int]float64) item { return item{at: 1, prices: prices} }
	for name, c := range map[string]struct {
		first, second item
		want          move
	}{
		"the first return is cheaper":  {first: to(map[int]float64{0: 0.2}), second: to(map[int]float64{0: 0.5}), want: move{item: 0, to: 0}},
		"the second return is cheaper": {first: to(map[int]float64{0: 0.5}), second: to(map[int]float64{0: 0.2}), want: move{item: 1, to: 0}},
		"a return before a detour":     {first: to(map[int]float64{0: 0.5}), second: to(map[int]float64{2: 0.1}), want: move{item: 0, to: 0}},
		"a return after a detour":      {first: to(map[int]float64{2: 0.1}), second: to(map[int]float64{0: 0.5}), want: move{item: 1, to: 0}},
		"no return without a gain":     {first: to(map[int]float64{0: 2}), second: to(map[int]float64{2: 3}), want: move{item: 1, to: 2}},
		"the first detour is cheaper":  {first: to(map[int]float64{2: 2}), second: to(map[int]float64{2: 3}), want: move{item: 0, to: 2}},
		"the second detour is cheaper": {first: to(map[int]float64{2: 3}), second: to(map[int]float64{2: 2}), want: move{item: 1, to: 2}},
		"no detour into a shared rack": {first: item{at: 1, prices: free(2), risky: []int{2}}, second: to(map[int]float64{2: 3}), want: move{item: 1, to: 2}},
	} {
		s := searchOf(groupsOnly, c.first, c.second, item{at: 2})
		got, _, found := s.nextMove([]int{0, 1}, chain, 0)
		assert.True(t, found, name)
		assert.Equal(t, c.want, got, name)
	}
}

func TestRestartsFindWhatNoChainReaches(t *testing.T) {
	exchange := []item{{prices: map[int]float64{0: 1, 1: 0}}, {at: 1, prices: map[int]float64{1: 1, 0: 0}}}
	s := searchOf(groupsFirst, exchange...)
	s.refine(effort{length: 1})
	require.Equal(t, []int{0, 1}, s.at)
	s.refine(effort{length: 1, restarts: 1000})
	assert.Equal(t, []int{1, 0}, s.at)
}

func TestRandomMovesAddNoRisk(t *testing.T) {
	s := searchOf(groupsFirst, item{prices: free(0, 1, 2), risky: []int{2}})
	visited := map[int]bool{}
	for range 50 {
		s.perturb()
		visited[s.at[0]] = true
	}
	assert.Equal(t, map[int]bool{0: true, 1: true}, visited)
}

// fixedTurns gives up items in their order, at a price of at most 1. It has the brokers on which each
// item is tradable.
type fixedTurns map[int][]int

func (f fixedTurns) turn(item, _ int) (uint64, float64) { return uint64(item), 1 }
func (f fixedTurns) tradable(item, broker int) bool     { return slices.Contains(f[item], broker) }

func TestAPartialDraftGivesUpTheFirstItemThatIsWorthMoving(t *testing.T) {
	s := searchOf(groupsFirst,
		item{group: 0, prices: map[int]float64{1: 1.5}},
		item{group: 1, prices: free(1), risky: []int{1}},
		item{group: 2, prices: map[int]float64{1: 1}},
		item{group: 3, prices: free(1)})
	s.steady = fixedTurns{}
	require.True(t, s.moveNext(&s.queues()[0], 0, anyBroker))
	assert.Equal(t, []int{0, 0, 1, 0}, s.at)
}

func TestAPartialDraftExchangesOnlyTradableItemsBetweenGroups(t *testing.T) {
	both := []int{0, 1}
	for name, c := range map[string]struct {
		secondGroup int
		tradable    fixedTurns
		exchanged   bool
	}{
		"within a group":        {exchanged: true},
		"both are tradable":     {secondGroup: 1, tradable: fixedTurns{0: both, 1: both}, exchanged: true},
		"not where it is":       {secondGroup: 1, tradable: fixedTurns{0: both, 1: {0}}},
		"not where it would be": {secondGroup: 1, tradable: fixedTurns{0: both, 1: {1}}},
	} {
		s := searchOf(totalsFirst, item{prices: map[int]float64{0: 1, 1: 0}}, item{group: c.secondGroup, at: 1, prices: map[int]float64{1: 1, 0: 0}})
		s.steady = c.tradable
		s.descend(2, 0, 1000)
		assert.Equal(t, c.exchanged, s.at[0] == 1, name)
	}
}

func TestTheBestMoveGoesOnlyToAWantedBroker(t *testing.T) {
	s := searchOf(groupsFirst, item{prices: map[int]float64{1: 0, 2: 5}})
	m, _, found := s.bestMove(func(b int) bool { return b == 2 }, 0)
	require.True(t, found)
	assert.Equal(t, move{item: 0, to: 2}, m)
}

func TestRandomMovesSometimesExchangeAllItemsOfTwoBrokers(t *testing.T) {
	const items = 20 // more than move one by one
	exchanges := 0
	for seed := range uint64(40) {
		s := searchOf(groupsFirst, slices.Repeat([]item{{prices: free(0, 1, 2)}}, items)...)
		s.random = rand.New(rand.NewPCG(seed, 0))
		s.perturb()
		if len(s.on[0]) == 0 {
			exchanges++
		}
	}
	assert.InDelta(t, 13, exchanges, 8, "every second time, unless the two brokers are the same")
}

// Each move of such an exchange raises the price, as it does for two large replicas.
func TestOnlyLaterRoundsBeginAChainWithAMoveThatCosts(t *testing.T) {
	for patience, want := range map[int][]int{0: {0, 1}, 3: {1, 0}} {
		s := searchOf(groupsFirst, item{prices: free(0, 1)}, item{at: 1, prices: free(0, 1)})
		s.rules = &gainsTogether{tableRules: s.rules.(tableRules), search: s}
		s.descend(2, patience, 1000)
		assert.Equal(t, want, s.at, "patience %d", patience)
	}
}

// gainsTogether has the price 0 for two items on the brokers 0 and 1, -1 for their exchange, and 1
// while they share a broker.
type gainsTogether struct {
	tableRules
	search *search
}

func (r *gainsTogether) price(i, _, to int) float64 {
	prices := map[[2]int]float64{{0, 1}: 0, {1, 0}: -1, {0, 0}: 1, {1, 1}: 1}
	before := [2]int(r.search.at)
	after := before
	after[i] = to
	return prices[after] - prices[before]
}

func TestAPathForTheTotalsLeavesEveryGroupAsEven(t *testing.T) {
	// Broker 1 has an item of group 1 already, so it has to pass on that one rather than group 0's.
	items := []item{{at: 1, prices: free(1, 2)}, {group: 1, prices: free(0, 1)}, {group: 1, at: 1, prices: free(1, 2)}, {group: 2, prices: free(0)}, {group: 3, prices: free(0)}}
	onlyBroker2 := func(b int) bool { return b == 2 }
	path, _ := searchOf(groupsFirst, items...).findPath(anyGroup, 0, onlyBroker2)
	assert.Equal(t, []move{{item: 2, to: 2}, {item: 1, to: 1}}, path)
	path, _ = searchOf(totalsFirst, items...).findPath(anyGroup, 0, onlyBroker2)
	assert.Equal(t, []move{{item: 0, to: 2}, {item: 1, to: 1}}, path, "if totals come first, any item does")
	path, _ = searchOf(groupsFirst, items...).findPath(anyGroup, 0, func(b int) bool { return b == 1 })
	assert.Empty(t, path, "it cannot end there")
}
