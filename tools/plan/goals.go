package plan

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A goal says what a plan may change. The measure decides the rest.
type goal struct {
	// slots has one entry for each replica that the partition is to have.
	slots    func(p Placed) []slot
	receives func(id int32) bool // whether a broker may get new replicas; nil: all may
	counts   weights
	racks    rackPolicy
	leaders  leaderPolicy
	// anticipates plans the unselected partitions too, and then drops them from the plan. Plans for
	// single topics are then parts of one plan, and fit together even if none of them has run yet.
	anticipates bool
	// acceptsUnknownRacks is for a goal that is pointless unless its receivers get replicas.
	acceptsUnknownRacks bool
}

// slot is what may happen to one position of a replica list.
type slot int8

const (
	pinned  slot = iota // keeps its broker
	movable             // may get another broker
	vacant              // needs a broker
)

type rackPolicy int8

const (
	improveRacks     rackPolicy = iota
	onlyImproveRacks            // nothing is copied for another reason
	preserveRacks               // the spread may not get worse, but is no reason to copy
)

// leaderPolicy says which partitions may get another preferred leader.
type leaderPolicy int8

const (
	allLeaders     leaderPolicy = iota
	leadersOfMoved              // those with a replica that moves
	lostLeaders                 // those whose preferred leader loses its replica
	noLeaders                   // the goal pins each first replica
)

func eachReplica(of func(p Placed, i int) slot) func(Placed) []slot {
	return func(p Placed) []slot {
		slots := make([]slot, len(p.Replicas))
		for i := range slots {
			slots[i] = of(p, i)
		}
		return slots
	}
}

// movableIfListed makes the replicas on c.Brokers movable, unless their broker is down. The others,
// and duplicates, get otherwise.
func (c Cluster) movableIfListed(otherwise slot) func(Placed) []slot {
	listed := map[int32]bool{}
	for _, b := range c.Brokers {
		listed[b.ID] = true
	}
	return eachReplica(func(p Placed, i int) slot {
		switch id := p.Replicas[i]; {
		case !listed[id] || slices.Contains(p.Replicas[:i], id):
			return otherwise
		case slices.Contains(c.Down, id):
			return pinned
		}
		return movable
	})
}

// Spread improves every part of the measure, and leaves replicas only on c.Brokers.
func (c Cluster) Spread() (Assignment, error) {
	return c.plan(goal{slots: c.movableIfListed(vacant), counts: groupsFirst, anticipates: true})
}

// Vacate moves all replicas off the leaving brokers, which may be down, and moves no other replica.
// The replicas go to the brokers in to, or to any other broker if to is nil.
func (c Cluster) Vacate(leaving, to []int32) (Assignment, error) {
	out, err := c.naming(to...).plan(goal{
		slots: eachReplica(func(p Placed, i int) slot {
			if slices.Contains(leaving, p.Replicas[i]) {
				return vacant
			}
			return pinned
		}),
		receives: func(id int32) bool { return !slices.Contains(leaving, id) && (to == nil || slices.Contains(to, id)) },
		counts:   groupsFirst, leaders: lostLeaders, anticipates: true,
	})
	if few, ok := errors.AsType[*TooFewBrokersError](err); ok {
		err = fmt.Errorf("partition %v: %w", few.Partition, err)
	}
	return out, err
}

// Replace moves a broker's replicas to another broker, at the same positions, so that the new
// broker leads the same partitions. The old broker need not be alive. If a partition already has a
// replica on the new broker, a third broker takes the old one's replica.
func (c Cluster) Replace(old, by int32) (Assignment, error) {
	to := Assignment{}
	for _, p := range c.Partitions {
		if at := slices.Index(p.Replicas, old); at >= 0 && !slices.Contains(p.Replicas, by) {
			to[p.Partition] = slices.Clone(p.Replicas)
			to[p.Partition][at] = by
		}
	}
	rest, err := c.After(to).Vacate([]int32{old}, nil)
	maps.DeleteFunc(to, func(p Partition, _ []int32) bool { return !c.selects(p) })
	maps.Copy(to, rest)
	return to, err
}

// Fill moves replicas to the brokers in ids until they have as many as the others. Nothing moves
// between the others.
func (c Cluster) Fill(ids []int32) (Assignment, error) {
	return c.naming(ids...).plan(goal{slots: c.movableIfListed(pinned), receives: func(id int32) bool { return slices.Contains(ids, id) },
		counts: totalsFirst, racks: preserveRacks, leaders: leadersOfMoved, acceptsUnknownRacks: true})
}

// EvenBytes balances the brokers' bytes, whatever that does to their numbers of replicas.
func (c Cluster) EvenBytes() (Assignment, error) {
	return c.plan(goal{slots: c.movableIfListed(pinned), counts: noCounts, racks: preserveRacks, leaders: leadersOfMoved})
}

// EvenLeaders only reorders replicas.
func (c Cluster) EvenLeaders() (Assignment, error) {
	return c.plan(goal{slots: eachReplica(func(Placed, int) slot { return pinned })})
}

// SpreadRacks moves followers only of partitions with more replicas in one rack than necessary.
func (c Cluster) SpreadRacks() (Assignment, error) {
	racks := c.Racks()
	return c.plan(goal{
		slots: eachReplica(func(p Placed, i int) slot {
			if i > 0 && racks.Crowded(p.Replicas) && !slices.Contains(c.Down, p.Replicas[i]) {
				return movable
			}
			return pinned
		}),
		counts: groupsFirst, racks: onlyImproveRacks, leaders: noLeaders, anticipates: true,
	})
}

// Factor adds or removes followers until each partition has n replicas. No replica moves.
func (c Cluster) Factor(n int) (Assignment, error) {
	if n < 1 {
		return nil, fmt.Errorf("the replication factor must be at least 1, not %d", n)
	}
	// Other topics are expected to follow only in the direction of the selected ones.
	raises := slices.ContainsFunc(c.Partitions, func(p Placed) bool { return len(p.Replicas) < n && c.selects(p.Partition) })
	lowers := slices.ContainsFunc(c.Partitions, func(p Placed) bool { return len(p.Replicas) > n && c.selects(p.Partition) })
	for _, p := range c.Partitions {
		if n > len(c.Brokers) && len(p.Replicas) != n && c.selects(p.Partition) {
			return nil, c.namingDown(&TooFewBrokersError{p.Partition, n, len(c.Brokers) - len(c.Down)})
		}
	}
	return c.plan(goal{
		slots: func(p Placed) []slot {
			kept, open := len(p.Replicas), 0
			switch {
			case raises && kept < n:
				open = n - kept
			case lowers && kept > n:
				kept, open = 1, n-1
			}
			return append(slices.Repeat([]slot{pinned}, kept), slices.Repeat([]slot{vacant}, open)...)
		},
		counts: groupsFirst, leaders: noLeaders, anticipates: true,
	})
}

// namingDown adds the brokers that are down to the error that there are too few.
func (c Cluster) namingDown(tooFew error) error {
	if len(c.Down) == 0 {
		return tooFew
	}
	return fmt.Errorf("%w Down: %s", tooFew, BrokerList(c.Down))
}

// plan chooses the brokers of each partition, then its preferred leader, then its second replica.
func (c Cluster) plan(g goal) (Assignment, error) {
	c, err := c.sorted()
	if err != nil {
		return nil, err
	}
	d, err := newDraft(c, g)
	if err != nil {
		return nil, c.namingDown(err)
	}
	if fits := d.chooseReplicas(); !fits && g.anticipates && c.Selected != nil {
		// Topics that may never be reassigned must not take the space that the selected ones need.
		g.anticipates = false
		return c.plan(g)
	}
	d.chooseLeaders()
	d.chooseSuccessors()
	return d.changes(), nil
}
