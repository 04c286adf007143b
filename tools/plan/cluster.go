package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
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

// BrokerList names brokers, as "broker 3" or "brokers 3, 6".
func BrokerList(ids []int32) string {
	return phrase.Brokers(slices.Compact(slices.Sorted(slices.Values(ids))))
}

// Cluster is what is measured and planned. Its plans list only the partitions that change.
type Cluster struct {
	Partitions []Placed
	Brokers    []Broker             // the brokers that may hold replicas
	Selected   func(Partition) bool // the partitions that a plan may change; nil: all
	Free       map[int32]int64      // free disk space, of the brokers that report it
	MinISR     map[string]int       // min.insync.replicas, of the topics for which it is known
	Unlisted   map[int32]int        // each broker's number of replicas that Partitions lacks

	// Down are those of Brokers that get no replica, and keep theirs unless a goal names them.
	Down []int32
	// Drained are those of Brokers that get a replica only if a goal names them, or if a partition
	// has no other broker left.
	Drained []int32
	// UnknownRacks allows some Brokers to lack a rack. Otherwise that is ErrRacks.
	UnknownRacks bool
}

// Racks returns the racks that are known.
func (c Cluster) Racks() Racks {
	if !c.UnknownRacks {
		return RacksOf(c.Brokers)
	}
	return RacksOf(slices.DeleteFunc(slices.Clone(c.Brokers), func(b Broker) bool { return b.Rack == "" }))
}

// naming returns the cluster for a goal in which the operator names the brokers that get replicas.
func (c Cluster) naming(ids ...int32) Cluster {
	c.Drained = slices.DeleteFunc(slices.Clone(c.Drained), func(id int32) bool { return slices.Contains(ids, id) })
	return c
}

func (c Cluster) selects(p Partition) bool { return c.Selected == nil || c.Selected(p) }

// After returns the cluster once an assignment has been carried out.
func (c Cluster) After(to Assignment) Cluster {
	c.Partitions = slices.Clone(c.Partitions)
	for i, p := range c.Partitions {
		if replicas, changes := to[p.Partition]; changes {
			c.Partitions[i].Replicas = replicas
		}
	}
	return c
}

// ErrRacks means that only some brokers have a rack, so no rack-aware plan is possible.
var ErrRacks = errors.New("not all brokers have rack information")

// TooFewBrokersError tells that a partition has more replicas than there are brokers to hold them.
type TooFewBrokersError struct {
	Partition         Partition
	Replicas, Brokers int
}

func (e *TooFewBrokersError) Error() string {
	return fmt.Sprintf("Replication factor: %d larger than available brokers: %d.", e.Replicas, e.Brokers)
}

// sorted validates the cluster and sorts a copy, so that a plan does not depend on the input's order.
func (c Cluster) sorted() (Cluster, error) {
	c.Partitions, c.Brokers = slices.Clone(c.Partitions), slices.Clone(c.Brokers)
	slices.SortFunc(c.Partitions, func(a, b Placed) int { return a.Compare(b.Partition) })
	slices.SortFunc(c.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	for i, b := range c.Brokers {
		switch {
		case i > 0 && c.Brokers[i-1].ID == b.ID:
			return c, fmt.Errorf("broker %d is listed twice", b.ID)
		case !c.UnknownRacks && (b.Rack == "") != (c.Brokers[0].Rack == ""):
			return c, ErrRacks
		}
	}
	for i, p := range c.Partitions {
		switch {
		case i > 0 && c.Partitions[i-1].Partition == p.Partition:
			return c, fmt.Errorf("partition %v is listed twice", p.Partition)
		case len(p.Replicas) == 0:
			return c, fmt.Errorf("partition %v has no replicas", p.Partition)
		}
	}
	return c, nil
}
