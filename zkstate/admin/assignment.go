package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Replica assignment for new partitions. It uses Kafka's algorithm, so that a mixed cluster spreads
// its load consistently. First replicas are assigned round-robin from a random broker. Each further
// replica is offset from the first by a shift that grows after each round, which spreads the
// followers of one broker's partitions too. With racks, the broker list alternates between racks,
// and a replica goes to a rack that has none as long as there is such a rack.

// BrokerRack is a broker that may hold replicas.
type BrokerRack struct {
	ID   int32
	Rack *string
}

// AssignmentStart says where a round-robin replica assignment begins. Index selects the broker that
// gets the first replica of partition 0. Shift is the initial distance in the broker list from a
// first replica to the second. Both are random for a new topic. When partitions are added, both are
// the index of partition 0's leader, so that the round-robin continues.
type AssignmentStart struct{ Index, Shift int }

// maxPartitions limits the size of an assignment. It is more than fits in a topic's znode, even
// with jute.maxbuffer at three times its default.
const maxPartitions = 250_000

// AssignReplicas assigns replicas to brokers for new partitions, whose numbers start at first.
// Either all brokers must have a rack, or none.
func AssignReplicas(brokers []BrokerRack, partitions, replicas, first int, start AssignmentStart) (map[int32][]int32, error) {
	switch {
	case partitions <= 0:
		return nil, newError(kerr.InvalidPartitions, "Number of partitions must be larger than 0.")
	case replicas <= 0:
		return nil, newError(kerr.InvalidReplicationFactor, "Replication factor must be larger than 0.")
	case replicas > len(brokers):
		return nil, newError(kerr.InvalidReplicationFactor, tooFewBrokers+" %d.", replicas, len(brokers))
	case partitions > maxPartitions || first+partitions > maxPartitions:
		return nil, newError(kerr.InvalidPartitions,
			"Number of partitions must not be larger than %d: their assignment has to fit in one ZooKeeper node.", maxPartitions)
	}
	racked := 0
	for _, b := range brokers {
		if b.Rack != nil {
			racked++
		}
	}
	switch racked {
	case 0:
		return assignWithoutRacks(brokers, partitions, replicas, first, start), nil
	case len(brokers):
		return assignOverRacks(brokers, partitions, replicas, first, start), nil
	}
	return nil, newError(kerr.UnknownServerError, "Not all brokers have rack information for replica rack aware assignment.")
}

// followerIndex returns the broker index of the n-th follower, given the index of the first
// replica.
func followerIndex(first, shift, n, brokers int) int {
	return (first + 1 + (shift+n)%(brokers-1)) % brokers
}

func assignWithoutRacks(brokers []BrokerRack, partitions, replicas, first int, start AssignmentStart) map[int32][]int32 {
	out := make(map[int32][]int32, partitions)
	shift := start.Shift
	for p := max(first, 0); p < max(first, 0)+partitions; p++ {
		if p > 0 && p%len(brokers) == 0 {
			shift++
		}
		leader := (p + start.Index) % len(brokers)
		list := append(make([]int32, 0, replicas), brokers[leader].ID)
		for n := range replicas - 1 {
			list = append(list, brokers[followerIndex(leader, shift, n, len(brokers))].ID)
		}
		out[int32(p)] = list
	}
	return out
}

func assignOverRacks(brokers []BrokerRack, partitions, replicas, first int, start AssignmentStart) map[int32][]int32 {
	round, racks := interleaveRacks(brokers)
	out := make(map[int32][]int32, partitions)
	shift := start.Shift
	for p := max(first, 0); p < max(first, 0)+partitions; p++ {
		if p > 0 && p%len(round) == 0 {
			shift++
		}
		leader := (p + start.Index) % len(round)
		list := append(make([]int32, 0, replicas), round[leader].ID)
		usedRacks := map[string]bool{*round[leader].Rack: true}
		for n := 0; len(list) < replicas; n++ {
			b := round[followerIndex(leader, shift*racks, n, len(round))]
			rackIsFree := !usedRacks[*b.Rack] || len(usedRacks) == racks
			if rackIsFree && !slices.Contains(list, b.ID) {
				list = append(list, b.ID)
				usedRacks[*b.Rack] = true
			}
		}
		out[int32(p)] = list
	}
	return out
}

// interleaveRacks orders brokers so that neighbours are in different racks as far as possible: the
// first broker of each rack, racks by name, then the second of each, and so on. It also says how
// many racks there are.
func interleaveRacks(brokers []BrokerRack) (round []BrokerRack, racks int) {
	byRack := map[string][]BrokerRack{}
	var names []string
	for _, b := range brokers {
		if _, known := byRack[*b.Rack]; !known {
			names = append(names, *b.Rack)
		}
		byRack[*b.Rack] = append(byRack[*b.Rack], b)
	}
	slices.Sort(names)
	for _, of := range byRack {
		slices.SortFunc(of, func(a, b BrokerRack) int { return int(a.ID) - int(b.ID) })
	}
	for i := 0; len(round) < len(brokers); i++ {
		for _, name := range names {
			if of := byRack[name]; i < len(of) {
				round = append(round, of[i])
			}
		}
	}
	return round, len(names)
}

// The start of Kafka's message for a replication factor above the number of brokers. It has no error
// code of its own, and a mirror reports it only as text.
const (
	factorPrefix  = "Replication factor: "
	tooFewBrokers = factorPrefix + "%d larger than available brokers:"
)

// FactorAboveBrokers returns the replication factor if a text contains the message with which a
// broker of either kind refuses a topic for lack of brokers.
func FactorAboveBrokers(text string) (factor int64, found bool) {
	at := strings.Index(text, factorPrefix)
	if at < 0 {
		return 0, false
	}
	_, err := fmt.Sscanf(text[at:], tooFewBrokers, &factor)
	return factor, err == nil
}
