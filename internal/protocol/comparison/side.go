package comparison

// This file has the input of a comparison.

import (
	"maps"
	"slices"

	"barnabas/internal/base/topicref"
)

// Side is what applications find in the original, or in the copy.
type Side struct {
	Topics map[string]Topic
	Groups map[string]Group
	// GroupsErr says why Groups may lack some groups or offsets.
	GroupsErr error
	Access    Access
	Users     Users
	Queues    []Queue // only of the copy
}

// Topic is one topic of a Side.
type Topic struct {
	Err        error // why nothing is known of it
	Partitions []Range
	// Configs has effective values, or is nil if they are unknown. A key that one side lacks is not compared.
	Configs map[string]string
	// FirstRetained has, for each partition of an original, the offset of the first record that its
	// retention may not delete yet. It is -1 or absent if there is none, or that is unknown.
	FirstRetained []int64
	// FailedBack says that a copy had applications of its own, which may have deleted what they had read.
	FailedBack bool
}

// Range has a partition's start and end offsets. One that is unknown is -1.
type Range struct{ Start, End int64 }

// Group is one consumer group of a Side.
type Group struct {
	Err     error // why Offsets may be incomplete
	Offsets map[topicref.TopicPartition]int64
	// Resumed says that the group has consumed from the copy, so that higher offsets are its progress.
	Resumed bool
}

// SetOffset records a group's committed offset of a partition. It ignores a negative offset, which
// means that the group has committed none.
func (s *Side) SetOffset(group, topic string, partition int32, offset int64) {
	if offset < 0 {
		return
	}
	if s.Groups == nil {
		s.Groups = map[string]Group{}
	}
	g := s.Groups[group]
	if g.Offsets == nil {
		g.Offsets = map[topicref.TopicPartition]int64{}
	}
	g.Offsets[topicref.TopicPartition{Topic: topic, Partition: partition}] = offset
	s.Groups[group] = g
}

// HasOffset reports whether a group has a committed offset for a partition.
func (s *Side) HasOffset(group, topic string, partition int32) bool {
	_, has := s.Groups[group].Offsets[topicref.TopicPartition{Topic: topic, Partition: partition}]
	return has
}

// groupsByTopic returns, for each topic, the sorted names of the groups that have an offset in it.
func (s *Side) groupsByTopic() map[string][]string {
	groups := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		//purecore:anyorder each topic's list gets the group once
		for tp := range s.Groups[name].Offsets {
			list := groups[tp.Topic]
			listed := len(list) > 0 && list[len(list)-1] == name // for another partition of the topic
			if !listed {
				groups[tp.Topic] = append(list, name)
			}
		}
	}
	return groups
}

// firstRetained returns a partition's entry in FirstRetained, or -1 if it has none.
func (t Topic) firstRetained(partition int32) int64 {
	if int(partition) >= len(t.FirstRetained) {
		return -1
	}
	return t.FirstRetained[partition]
}
