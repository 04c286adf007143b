package core

import (
	"cmp"
	"slices"

	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Lists have the user's topics first. By name, the many partitions of internal topics would push
// those off the screen.

// CompareTopics orders topics by name, with the internal ones last.
func CompareTopics(a, b string) int { return cmp.Or(CompareInternal(a, b), cmp.Compare(a, b)) }

// ComparePartitions orders partitions by CompareTopics, and then by id.
func ComparePartitions(a, b plan.Partition) int {
	return cmp.Or(CompareTopics(a.Topic, b.Topic), cmp.Compare(a.ID, b.ID))
}

// CompareInternal orders a user's topic before an internal one, and other pairs as equal.
func CompareInternal(a, b string) int {
	switch first, second := topicref.OfBrokers(a), topicref.OfBrokers(b); {
	case first == second:
		return 0
	case first:
		return 1
	}
	return -1
}

// OrderedTopics returns a copy of topics with the internal ones last.
func OrderedTopics(topics []cluster.Topic) []cluster.Topic {
	var own, internal []cluster.Topic
	for _, t := range topics {
		if topicref.OfBrokers(t.Name) {
			internal = append(internal, t)
		} else {
			own = append(own, t)
		}
	}
	return slices.Concat(own, internal)
}
