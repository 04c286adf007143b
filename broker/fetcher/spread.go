package fetcher

import (
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// Spread assigns partitions to the fetchers of their leaders. A partition goes to the fetcher with the
// fewest partitions of its topic, because a topic is only as fast as its busiest connection. Among
// those it goes to the one with the fewest partitions in all.
type Spread struct {
	fetchers int
	assigned map[topicref.TopicPartition]fetcherKey
	inAll    map[fetcherKey]int
	ofTopic  map[topicAtFetcher]int
}

type topicAtFetcher struct {
	topic   string
	fetcher fetcherKey
}

// NewSpread returns a Spread over this many fetchers for each leader.
func NewSpread(fetchers int) *Spread {
	return &Spread{fetchers: fetchers, assigned: map[topicref.TopicPartition]fetcherKey{}, inAll: map[fetcherKey]int{}, ofTopic: map[topicAtFetcher]int{}}
}

// Assign returns the number of a partition's fetcher. The partition keeps that fetcher until it has
// another leader or is released.
func (s *Spread) Assign(tp topicref.TopicPartition, leader partition.Endpoint) int {
	if s.fetchers == 1 {
		return 0 // the default needs no memory for each partition
	}
	if current, has := s.assigned[tp]; has && current.leader == leader {
		return current.number
	}
	s.Release(tp)
	best := fetcherKey{leader: leader}
	for number := 1; number < s.fetchers; number++ {
		other := fetcherKey{leader: leader, number: number}
		fewer := s.ofTopic[topicAtFetcher{tp.Topic, best}] - s.ofTopic[topicAtFetcher{tp.Topic, other}]
		if fewer > 0 || fewer == 0 && s.inAll[other] < s.inAll[best] {
			best = other
		}
	}
	s.assigned[tp] = best
	s.inAll[best]++
	s.ofTopic[topicAtFetcher{tp.Topic, best}]++
	return best.number
}

// Release takes a partition from its fetcher, if it has one.
func (s *Spread) Release(tp topicref.TopicPartition) {
	if current, has := s.assigned[tp]; has {
		delete(s.assigned, tp)
		decrement(s.inAll, current)
		decrement(s.ofTopic, topicAtFetcher{tp.Topic, current})
	}
}

func decrement[K comparable](counts map[K]int, key K) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}
