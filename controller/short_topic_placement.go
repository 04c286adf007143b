package controller

import (
	"cmp"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/zkstate/brokerstate"
)

// raisePlacement chooses the added replicas and the preferred leaders of one short topic.
type raisePlacement struct {
	targets           []int32 // the brokers that may get replicas; at least three
	rackOf            func(broker int32) string
	replicas, leaders map[int32]int // counts, by broker
}

// newRaisePlacement counts the partitions that have their three replicas already.
func newRaisePlacement(targets []int32, rackOf func(int32) string, raised [][]int32) *raisePlacement {
	p := &raisePlacement{targets: targets, rackOf: rackOf, replicas: map[int32]int{}, leaders: map[int32]int{}}
	for _, replicas := range raised {
		p.countReplicas(replicas)
		p.leaders[replicas[0]]++
	}
	return p
}

func (p *raisePlacement) countReplicas(ids []int32) {
	for _, id := range ids {
		p.replicas[id]++
	}
}

// raise returns three replicas that include the present ones. It adds brokers of the racks that the
// partition uses least, and of those the ones with the fewest replicas.
func (p *raisePlacement) raise(present []int32) []int32 {
	chosen := slices.Clone(present)
	inRackOf := func(id int32) int {
		return len(lists.Filter(chosen, func(other int32) bool { return p.rackOf(other) == p.rackOf(id) }))
	}
	for len(chosen) < brokerstate.UsualFactor {
		added := slices.MinFunc(lists.Without(p.targets, chosen), func(a, b int32) int {
			return cmp.Or(cmp.Compare(inRackOf(a), inRackOf(b)), cmp.Compare(p.replicas[a], p.replicas[b]))
		})
		chosen = append(chosen, added)
		p.replicas[added]++
	}
	mayLead := lists.Filter(chosen, func(id int32) bool { return slices.Contains(p.targets, id) })
	leader := slices.MinFunc(mayLead, func(a, b int32) int { return cmp.Compare(p.leaders[a], p.leaders[b]) })
	p.leaders[leader]++
	at := slices.Index(chosen, leader)
	return slices.Concat(chosen[at:], chosen[:at])
}
