package metadata

import "slices"

// IsLone reports whether the snapshot knows of no broker but this one. A broker that is down still
// counts as long as a partition is assigned to it.
func (s *Snapshot) IsLone(self int32) bool {
	isOther := func(id int32) bool { return id != self }
	return !slices.ContainsFunc(s.brokerIDs, isOther) && !slices.ContainsFunc(s.assignedBrokers(), isOther)
}

// assignedBrokers returns the brokers that have a replica, in no particular order.
func (s *Snapshot) assignedBrokers() []int32 {
	s.assigned.once.Do(func() {
		for _, shard := range &s.byName {
			for _, t := range shard {
				s.assigned.ids = appendNewReplicas(s.assigned.ids, t)
			}
		}
	})
	return s.assigned.ids
}

func appendNewReplicas(ids []int32, t *Topic) []int32 {
	for _, p := range t.Partitions {
		for _, id := range p.Replicas {
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
