package metadata

import (
	"slices"

	"barnabas/internal/base/topicref"
)

// addedPartitions returns the partitions by which a finished update has enlarged the topics of old, sorted.
//
// Unless old is complete, it may lack old partitions too: a new Kafka controller sends those without a
// live replica later. They have lost a leader, so only a partition in its first leader epoch is surely new.
func (u *update) addedPartitions(old *Snapshot, complete bool) (added []topicref.TopicPartition) {
	for name, t := range u.ownedTopics {
		known := old.Topic(name)
		if known == nil || known.ID != t.ID {
			continue
		}
		for _, p := range t.Partitions {
			if known.Partition(p.ID) == nil && (complete || p.LeaderEpoch == 0) {
				added = append(added, topicref.TopicPartition{Topic: name, Partition: p.ID})
			}
		}
	}
	slices.SortFunc(added, topicref.TopicPartition.Compare)
	return added
}

// LacksPartition reports whether the snapshot has a partition's topic, but not the partition. Other
// brokers may already know that it was added.
func (s *Snapshot) LacksPartition(tp topicref.TopicPartition) bool {
	t := s.Topic(tp.Topic)
	return t != nil && tp.Partition >= 0 && t.Partition(tp.Partition) == nil
}
