package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
)

// Partition names a partition.
type Partition struct {
	Topic string
	ID    int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.ID) }

// Compare orders partitions by topic and number.
func (p Partition) Compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.ID, other.ID))
}

// Placed is a partition with its replicas in their order, the preferred leader first, and the bytes
// that a new replica has to copy; 0 where that is not known.
type Placed struct {
	Partition
	Replicas []int32
	Bytes    int64
}

// Broker is a broker that may hold replicas. Its rack is "" when racks are ignored.
type Broker struct {
	ID   int32
	Rack string
}

// Assignment is what a plan proposes: the replicas of each partition.
type Assignment map[Partition][]int32

// ErrRacks means that only some brokers have a rack, so no rack-aware plan is possible.
var ErrRacks = errors.New("not all brokers have rack information")

// maxSingleSearchSize is the largest product of partitions and brokers that is planned in one
// search; beyond it the search takes too long. A larger cluster is planned topic by topic, taking
// earlier topics into account, and a large topic is planned in parts. The plan is still valid and
// even, but may move a few more replicas than necessary.
const maxSingleSearchSize = 6000

// LeastMovement spreads the partitions' replicas and leaders evenly over the brokers, and moves as
// little as possible to do so. The replication factors stay as they are.
func LeastMovement(partitions []Placed, brokers []Broker) (Assignment, error) {
	return leastMovement(partitions, brokers, maxSingleSearchSize)
}

func leastMovement(partitions []Placed, brokers []Broker, limit int) (Assignment, error) {
	partitions, brokers = slices.Clone(partitions), slices.Clone(brokers)
	slices.SortFunc(partitions, func(a, b Placed) int { return a.Compare(b.Partition) })
	slices.SortFunc(brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	if err := validatePlanInput(partitions, brokers); err != nil {
		return nil, err
	}
	out := Assignment{}
	replicas, leaders := newCounts(), newCounts()
	for _, piece := range splitIntoBatches(partitions, len(brokers), limit) {
		sets := chooseReplicas(withAllReplicasToPlace(piece.partitions), brokers, racksOf(brokers), replicas.withEstimate(piece, brokers, allOf))
		chosen := chooseLeaders(piece.partitions, sets, brokers, leaders.withEstimate(piece, brokers, firstOf))
		for i, p := range piece.partitions {
			out[p.Partition] = orderReplicas(p.Replicas, sets[i], chosen[i])
			for _, id := range sets[i] {
				replicas.add(p.Topic, id)
			}
			leaders.add(p.Topic, chosen[i])
		}
	}
	return out, nil
}

// partitionBatch is a batch of partitions that are planned together. If a topic is split over
// several batches, later holds its partitions in the following batches.
type partitionBatch struct{ partitions, later []Placed }

// splitIntoBatches splits partitions into batches: all at once, by topic, or parts of a topic.
func splitIntoBatches(partitions []Placed, brokers, limit int) []partitionBatch {
	if len(partitions)*brokers <= limit {
		return []partitionBatch{{partitions, nil}}
	}
	var out []partitionBatch
	for len(partitions) > 0 {
		end := 1
		for end < len(partitions) && partitions[end].Topic == partitions[0].Topic {
			end++
		}
		for topic := partitions[:end]; len(topic) > 0; {
			n := min(len(topic), max(1, limit/brokers))
			out = append(out, partitionBatch{topic[:n], topic[n:]})
			topic = topic[n:]
		}
		partitions = partitions[end:]
	}
	return out
}

func validatePlanInput(partitions []Placed, brokers []Broker) error {
	racked := 0
	for i, b := range brokers {
		if i > 0 && brokers[i-1].ID == b.ID {
			return fmt.Errorf("broker %d is listed twice", b.ID)
		}
		if b.Rack != "" {
			racked++
		}
	}
	if racked != 0 && racked != len(brokers) {
		return ErrRacks
	}
	for i, p := range partitions {
		switch {
		case i > 0 && partitions[i-1].Partition == p.Partition:
			return fmt.Errorf("partition %v is listed twice", p.Partition)
		case len(p.Replicas) == 0:
			return fmt.Errorf("partition %v has no replicas", p.Partition)
		case len(p.Replicas) > len(brokers):
			return &TooFewBrokersError{Partition: p.Partition, Replicas: len(p.Replicas), Brokers: len(brokers)}
		}
	}
	return nil
}

// TooFewBrokersError tells that a partition has more replicas than there are brokers to hold them.
type TooFewBrokersError struct {
	Partition         Partition
	Replicas, Brokers int
}

func (e *TooFewBrokersError) Error() string {
	return fmt.Sprintf("Replication factor: %d larger than available brokers: %d.", e.Replicas, e.Brokers)
}

// orderReplicas lists the replicas of a partition: the leader, then those that stay in the order in
// which they were, then the new ones by id.
func orderReplicas(before, set []int32, leader int32) []int32 {
	list := []int32{leader}
	for _, id := range before {
		if id != leader && slices.Contains(set, id) {
			list = append(list, id)
		}
	}
	var added []int32
	for _, id := range set {
		if !slices.Contains(list, id) {
			added = append(added, id)
		}
	}
	slices.Sort(added)
	return append(list, added...)
}

// Summary says how many replicas, bytes and leaders a plan moves.
type Summary struct {
	Replicas, Moved         int // replicas in all, and those that have to be copied to another broker
	Bytes, MovedBytes       int64
	Leaders, LeadersChanged int // partitions, and those whose preferred leader changes
}

// Summarize compares a plan with the current assignment.
func Summarize(partitions []Placed, to Assignment) Summary {
	var s Summary
	for _, p := range partitions {
		target := to[p.Partition]
		s.Leaders++
		s.Replicas += len(target)
		s.Bytes += p.Bytes * int64(len(target))
		for _, id := range target {
			if !slices.Contains(p.Replicas, id) {
				s.Moved++
				s.MovedBytes += p.Bytes
			}
		}
		if len(p.Replicas) == 0 || len(target) == 0 || target[0] != p.Replicas[0] {
			s.LeadersChanged++
		}
	}
	return s
}

// Partitions lists an assignment's partitions in order.
func (a Assignment) Partitions() []Partition {
	list := slices.Collect(maps.Keys(a))
	sort.Slice(list, func(i, j int) bool { return list[i].Compare(list[j]) < 0 })
	return list
}

// Without returns the ids in list that are not in other.
func Without(list, other []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(other, id) })
}
