package plan

import (
	"maps"
	"slices"

	"barnabas/tools/plan/placement"
)

// LeastMovement is World.Spread, but also returns the partitions that do not change.
func LeastMovement(partitions []Placed, brokers []Broker) (Assignment, error) {
	to, err := World{Partitions: partitions, Brokers: brokers}.Spread()
	if err != nil {
		return nil, err
	}
	return withUnchanged(partitions, to), nil
}

// WithFactor changes the replication factor of partitions, and no preferred leader. load is the
// cluster's replica count by broker, and is not modified.
func WithFactor(partitions []Placed, brokers []Broker, load map[int32]int, factor int) (Assignment, error) {
	c := placement.Cluster{Partitions: partitions, Brokers: brokers, Unlisted: map[int32]int{}}
	for id, listed := range c.Loads() {
		c.Unlisted[id] = max(0, load[id]-int(listed.Replicas))
	}
	to, err := c.Factor(factor)
	if err != nil {
		return nil, err
	}
	return withUnchanged(partitions, to), nil
}

func withUnchanged(partitions []Placed, changes Assignment) Assignment {
	all := Assignment{}
	for _, p := range partitions {
		all[p.Partition] = slices.Clone(p.Replicas)
	}
	maps.Copy(all, changes)
	return all
}

// World is the cluster to plan for: its partitions and brokers. Its planning methods count all
// partitions as load, and return those that change.
type World struct {
	Partitions []Placed
	Brokers    []Broker             // the brokers that may get replicas
	Moves      func(Partition) bool // whether a partition may be moved; nil: all may
}

func (w World) cluster() placement.Cluster {
	return placement.Cluster{Partitions: w.Partitions, Brokers: w.Brokers, Selected: w.Moves}
}

// Changes returns the part of an assignment that differs from the current one.
func (w World) Changes(to Assignment) Assignment {
	out := Assignment{}
	for _, p := range w.Partitions {
		if replicas, planned := to[p.Partition]; planned && !slices.Equal(replicas, p.Replicas) {
			out[p.Partition] = replicas
		}
	}
	return out
}

// Spread balances racks first, then replicas, bytes and leaders, and copies few bytes.
func (w World) Spread() (Assignment, error) { return w.cluster().Spread() }

// Vacate moves all replicas off the leaving brokers, which may be down, and moves no other replica.
// The replicas go to the brokers in to, or to any other broker if to is nil.
func (w World) Vacate(leaving, to []int32) (Assignment, error) {
	return w.cluster().Vacate(leaving, to)
}

// Replace moves a broker's replicas to another broker, at the same positions. If a partition already
// has a replica on the new broker, a third broker takes the old one's replica.
func (w World) Replace(old, by int32) (Assignment, error) { return w.cluster().Replace(old, by) }

// Fill moves replicas to the brokers in ids, such as newly added ones, until they have as many as
// the other brokers. Nothing moves between the other brokers.
func (w World) Fill(ids []int32) (Assignment, error) { return w.cluster().Fill(ids) }

// SpreadRacks moves replicas only of partitions with more replicas in one rack than necessary.
func (w World) SpreadRacks() (Assignment, error) { return w.cluster().SpreadRacks() }

// EvenLeaders reorders replicas to balance preferred leaders. No data moves.
func (w World) EvenLeaders() (Assignment, error) { return w.cluster().EvenLeaders() }

// EvenBytes moves replicas from the brokers that store most to those that store least. It stops when
// little would be gained.
func (w World) EvenBytes() (Assignment, error) { return w.cluster().EvenBytes() }

// StepDown takes the preferred leadership away from the leaving brokers without moving data, by
// putting them last in the replica lists. The new preferred leader is the one that to plans, if
// that broker already has a replica, or else the first replica that stays. Partitions with replicas
// only on leaving brokers are unchanged.
func (w World) StepDown(leaving []int32, to Assignment) Assignment {
	out := Assignment{}
	for _, p := range w.Partitions {
		target, changes := to[p.Partition]
		kept := Without(p.Replicas, leaving)
		if !changes || w.Moves != nil && !w.Moves(p.Partition) || len(kept) == 0 || !slices.Contains(leaving, p.Replicas[0]) {
			continue
		}
		leader := kept[0]
		if slices.Contains(kept, target[0]) {
			leader = target[0]
		}
		out[p.Partition] = slices.Concat([]int32{leader}, Without(kept, []int32{leader}), Without(p.Replicas, kept))
	}
	return out
}
