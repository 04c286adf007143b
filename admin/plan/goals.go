package plan

import (
	"fmt"
	"slices"
)

// This file has the planning goals other than an even spread. Each goal gets all partitions of the
// cluster, since they count towards the brokers' load. It moves only the selected partitions, and
// returns those that change.

// World is the cluster to plan for: its partitions and brokers.
type World struct {
	Partitions []Placed
	Brokers    []Broker             // the brokers that may get replicas
	Moves      func(Partition) bool // whether a partition may be moved; nil: all may
}

func (w World) mayMove(p Partition) bool { return w.Moves == nil || w.Moves(p) }

// movable are the partitions that may move, in order.
func (w World) movable() []Placed {
	list := slices.DeleteFunc(slices.Clone(w.Partitions), func(p Placed) bool { return !w.mayMove(p.Partition) })
	slices.SortFunc(list, func(a, b Placed) int { return a.Compare(b.Partition) })
	return list
}

// withAssignment returns the cluster after an assignment has been applied.
func (w World) withAssignment(to Assignment) World {
	w.Partitions = slices.Clone(w.Partitions)
	for i, p := range w.Partitions {
		if replicas, moves := to[p.Partition]; moves {
			w.Partitions[i].Replicas = replicas
		}
	}
	return w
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

// Spread balances racks first, then replicas and leaders: see LeastMovement.
func (w World) Spread() (Assignment, error) {
	to, err := LeastMovement(w.movable(), w.Brokers)
	return w.Changes(to), err
}

// Vacate moves all replicas off the leaving brokers, which may be down, and moves no other replica.
// The replicas go to the brokers in to, or to any other broker if to is nil. It prefers racks
// without a replica of the partition, then brokers with the fewest replicas. If a leaving broker
// was the preferred leader, the replica whose broker leads the fewest partitions takes its place.
func (w World) Vacate(leaving, to []int32) (Assignment, error) {
	var open []partitionToPlace
	for _, p := range w.movable() {
		kept := Without(p.Replicas, leaving)
		if n := len(p.Replicas) - len(kept); n > 0 {
			open = append(open, partitionToPlace{p, kept, n})
		}
	}
	candidates := slices.DeleteFunc(slices.Clone(w.Brokers), func(b Broker) bool {
		return slices.Contains(leaving, b.ID) || to != nil && !slices.Contains(to, b.ID)
	})
	return w.placeReplicas(open, candidates)
}

// placeReplicas chooses brokers among candidates for the open replicas of each partition. It also
// chooses a new preferred leader for the partitions that lose theirs.
func (w World) placeReplicas(open []partitionToPlace, candidates []Broker) (Assignment, error) {
	if err := validatePlanInput(nil, w.Brokers); err != nil {
		return nil, err
	}
	for _, p := range open {
		free := slices.DeleteFunc(slices.Clone(candidates), func(b Broker) bool { return slices.Contains(p.kept, b.ID) })
		if len(free) < p.replicasToPlace {
			return nil, fmt.Errorf("partition %v: %w", p.Partition,
				&TooFewBrokersError{Partition: p.Partition, Replicas: len(p.Replicas), Brokers: len(free) + len(p.kept)})
		}
	}
	moving := map[Partition][]int32{}
	for _, p := range open {
		moving[p.Partition] = p.kept
	}
	replicas, leaders := newCounts(), newCounts()
	for _, p := range w.Partitions {
		stay, moves := moving[p.Partition]
		if !moves {
			stay = p.Replicas
		}
		for _, id := range stay {
			replicas.add(p.Topic, id)
		}
		if len(stay) > 0 && stay[0] == p.Replicas[0] {
			leaders.add(p.Topic, stay[0])
		}
	}
	out, racks := Assignment{}, racksOf(w.Brokers)
	for some := range slices.Chunk(open, max(1, maxSingleSearchSize/max(1, len(candidates)))) {
		sets := chooseReplicas(some, candidates, racks, replicas)
		var leaderless []Placed
		var choices [][]int32
		for i, p := range some {
			for _, id := range sets[i] {
				replicas.add(p.Topic, id)
			}
			set := slices.Concat(p.kept, sets[i])
			if slices.Contains(set, p.Replicas[0]) {
				out[p.Partition] = orderReplicas(p.Replicas, set, p.Replicas[0])
				continue
			}
			leaderless = append(leaderless, p.Placed)
			choices = append(choices, set)
		}
		w.assignLeaders(out, leaderless, choices, leaders)
	}
	return w.Changes(out), nil
}

// assignLeaders chooses each partition's preferred leader from its replicas in sets, considering
// only brokers in w.Brokers. It stores the ordered replica list in out, and counts the leader in
// leaders.
func (w World) assignLeaders(out Assignment, partitions []Placed, sets [][]int32, leaders brokerCounts) {
	alive := make([][]int32, len(sets))
	for i, set := range sets {
		alive[i] = slices.DeleteFunc(slices.Clone(set), func(id int32) bool {
			return !slices.ContainsFunc(w.Brokers, func(b Broker) bool { return b.ID == id })
		})
	}
	for i, leader := range chooseLeaders(partitions, alive, w.Brokers, leaders) {
		p := partitions[i]
		out[p.Partition] = orderReplicas(p.Replicas, sets[i], leader)
		leaders.add(p.Topic, leader)
	}
}

// Replace moves a broker's replicas to another broker, at the same positions, so that the new
// broker leads the same partitions. The old broker need not be alive. If a partition already has a
// replica on the new broker, a third broker takes the old one's replica.
func (w World) Replace(old, by int32) (Assignment, error) {
	to := Assignment{}
	for _, p := range w.movable() {
		if at := slices.Index(p.Replicas, old); at >= 0 && !slices.Contains(p.Replicas, by) {
			to[p.Partition] = slices.Clone(p.Replicas)
			to[p.Partition][at] = by
		}
	}
	rest, err := w.withAssignment(to).Vacate([]int32{old}, nil)
	for p, replicas := range rest {
		to[p] = replicas
	}
	return to, err
}

// SpreadRacks moves replicas only of partitions with more replicas in one rack than necessary.
// Preferred leaders stay where possible.
func (w World) SpreadRacks() (Assignment, error) {
	racks := racksOf(w.Brokers)
	names := len(rackNames(w.Brokers))
	var open []partitionToPlace
	for _, p := range w.movable() {
		if kept := keptForRackSpread(p.Replicas, racks, names); len(kept) < len(p.Replicas) {
			open = append(open, partitionToPlace{p, kept, len(p.Replicas) - len(kept)})
		}
	}
	return w.placeReplicas(open, w.Brokers)
}

// keptForRackSpread returns those of a partition's replicas that can stay where they are if the
// partition is spread over the racks as evenly as possible. From a rack with too many replicas, it
// drops the last ones first. A dead broker's rack is unknown, so its replica counts for no rack.
func keptForRackSpread(replicas []int32, racks map[int32]string, names int) []int32 {
	if names == 0 {
		return replicas
	}
	kept := slices.Clone(replicas)
	most, apart := (len(replicas)+names-1)/names, min(len(replicas), names)
	for {
		perRack, unknown := map[string]int{}, 0
		for _, id := range kept {
			if racks[id] == "" {
				unknown++
				continue
			}
			perRack[racks[id]]++
		}
		largest := 0
		for _, n := range perRack {
			largest = max(largest, n)
		}
		if largest <= most && (largest <= 1 || len(perRack)+unknown+len(replicas)-len(kept) >= apart) {
			return kept
		}
		for i := len(kept) - 1; i >= 0; i-- {
			if racks[kept[i]] != "" && perRack[racks[kept[i]]] == largest {
				kept = slices.Delete(kept, i, i+1)
				break
			}
		}
	}
}

// EvenLeaders reorders replicas to balance preferred leaders. No data moves.
func (w World) EvenLeaders() (Assignment, error) {
	if err := validatePlanInput(nil, w.Brokers); err != nil {
		return nil, err
	}
	led := slices.DeleteFunc(w.movable(), func(p Placed) bool {
		return !slices.ContainsFunc(p.Replicas, func(id int32) bool { return slices.ContainsFunc(w.Brokers, func(b Broker) bool { return b.ID == id }) })
	})
	out, leaders := Assignment{}, newCounts()
	for _, p := range w.Partitions {
		if !w.mayMove(p.Partition) {
			leaders.add(p.Topic, p.Replicas[0])
		}
	}
	for _, piece := range splitIntoBatches(led, len(w.Brokers), maxSingleSearchSize) {
		sets := make([][]int32, len(piece.partitions))
		for i, p := range piece.partitions {
			sets[i] = p.Replicas
		}
		expected := leaders.withEstimate(piece, w.Brokers, firstOf)
		w.assignLeaders(out, piece.partitions, sets, expected)
		for _, p := range piece.partitions {
			leaders.add(p.Topic, out[p.Partition][0])
		}
	}
	return w.Changes(out), nil
}

// StepDown takes the preferred leadership away from the leaving brokers without moving data, by
// putting them last in the replica lists. The new preferred leader is the one that to plans, if
// that broker already has a replica, or else the first replica that stays. Partitions with replicas
// only on leaving brokers are unchanged.
func (w World) StepDown(leaving []int32, to Assignment) Assignment {
	out := Assignment{}
	for _, p := range w.movable() {
		target, changes := to[p.Partition]
		kept := Without(p.Replicas, leaving)
		if !changes || len(kept) == 0 || !slices.Contains(leaving, p.Replicas[0]) {
			continue
		}
		leader := kept[0]
		if slices.Contains(kept, target[0]) {
			leader = target[0]
		}
		out[p.Partition] = slices.Concat(orderReplicas(p.Replicas, kept, leader), Without(p.Replicas, kept))
	}
	return out
}
