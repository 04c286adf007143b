package reassignment

import (
	"fmt"
	"slices"
	"strconv"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// CheckTargets refuses replica lists that the controller would refuse or could never complete.
func CheckTargets(w *cluster.World, to plan.Assignment) error {
	now := Replicas(w)
	for _, at := range to.Partitions() {
		switch {
		case now[at] == nil:
			return &cluster.NotFoundError{Kind: "partition", Name: at.String()}
		case len(to[at]) == 0:
			return fmt.Errorf("partition %v needs at least one replica", at)
		}
		for i, id := range to[at] {
			if slices.Contains(to[at][:i], id) {
				return fmt.Errorf("partition %v lists broker %d twice", at, id)
			}
		}
		// A broker that is down may keep a replica that it has, also one that is being removed.
		added := plan.Without(to[at], slices.Concat(now[at], w.Moving[at].Removing))
		if err := CheckAlive(w, added...); err != nil {
			return fmt.Errorf("partition %v: %w", at, err)
		}
	}
	return nil
}

// CheckAlive returns an error for the first broker that cannot get replicas.
func CheckAlive(w *cluster.World, brokers ...int32) error {
	for _, id := range brokers {
		if !w.IsAlive(id) {
			return unregisteredError{id, w.Knows(id)}
		}
	}
	return nil
}

// unregisteredError has the exit code of a missing broker, but does not say that the broker does not
// exist: Apache Kafka forgets a broker that is down and has no replica.
type unregisteredError struct {
	id    int32
	known bool
}

func (e unregisteredError) Error() string {
	if e.known {
		return fmt.Sprintf("broker %d is down, and cannot get replicas", e.id)
	}
	return fmt.Sprintf("broker %d is not registered", e.id)
}

func (e unregisteredError) Unwrap() error {
	return &cluster.NotFoundError{Kind: "broker", Name: strconv.Itoa(int(e.id))}
}

// CheckSpace returns an error if a broker would receive more bytes than it has free.
func CheckSpace(w *cluster.World, shares ...plan.Share) error {
	for _, s := range shares {
		if free, known := w.Free[s.ID]; known && s.In > free {
			return fmt.Errorf("broker %d would receive %s but has only %s free", s.ID, cluster.ByteCount(s.In), cluster.ByteCount(free))
		}
	}
	return nil
}

// Replicas returns the replicas of all partitions; for one that is being reassigned, the target.
func Replicas(w *cluster.World) plan.Assignment {
	all := plan.Assignment{}
	for _, p := range w.Partitions {
		all[p.Partition] = p.Replicas
	}
	return all
}

// Topics returns the topics of an assignment, sorted.
func Topics(a plan.Assignment) []string {
	var names []string
	for _, p := range a.Partitions() {
		names = append(names, p.Topic)
	}
	return slices.Compact(names)
}
