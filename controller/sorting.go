package controller

import (
	"iter"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
)

func sortedPartitions[V any](m map[topicref.TopicPartition]V) []topicref.TopicPartition {
	var set partitionSet
	//purecore:anyorder fills a set
	for tp := range m {
		set.add(tp, false)
	}
	keys := make([]topicref.TopicPartition, 0, len(m))
	for _, name := range set.topics() {
		for id := range set.of(name) {
			keys = append(keys, topicref.TopicPartition{Topic: name, Partition: id})
		}
	}
	return keys
}

// partitionSet is a set of partitions, each with a flag, that is iterated in sorted order. It sorts
// the topic names and each topic's partition numbers separately, which is several times faster than
// sorting pairs.
type partitionSet struct {
	// entries holds each topic's partitions in the order in which they were added, possibly with
	// duplicates. An entry is encoded as partition<<1 | flag.
	entries map[string]*[]int64
}

// add adds a partition to the set. It never clears a flag that an earlier call has set.
func (s *partitionSet) add(tp topicref.TopicPartition, flag bool) {
	entries := s.entries[tp.Topic]
	if entries == nil {
		if s.entries == nil {
			s.entries = map[string]*[]int64{}
		}
		entries = new([]int64)
		s.entries[tp.Topic] = entries
	}
	entry := int64(tp.Partition) << 1
	if flag {
		entry |= 1
	}
	*entries = append(*entries, entry)
}

func (s *partitionSet) topics() []string { return lists.SortedKeys(s.entries) }

// maxLen returns an upper bound for the number of a topic's partitions in the set. It counts a
// partition that was added twice as two.
func (s *partitionSet) maxLen(topic string) int { return len(*s.entries[topic]) }

// of yields the partitions of one of the set's topics, with their flags.
func (s *partitionSet) of(topic string) iter.Seq2[int32, bool] {
	entries := *s.entries[topic]
	slices.Sort(entries)
	return func(yield func(int32, bool) bool) {
		for i, e := range entries {
			// Yield only the last of a partition's entries. If any of them has the flag set, it
			// sorts last.
			last := i+1 == len(entries) || entries[i+1]>>1 != e>>1
			if last && !yield(int32(e>>1), e&1 == 1) {
				return
			}
		}
	}
}

// topicsOf names the topics of these replicas, each once, in the order of their first replicas.
func topicsOf(replicas []replica) []string {
	var names []string
	seen := map[string]bool{}
	for _, r := range replicas {
		if !seen[r.Topic] {
			seen[r.Topic] = true
			names = append(names, r.Topic)
		}
	}
	return names
}

func sortedStrings(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return names
}
