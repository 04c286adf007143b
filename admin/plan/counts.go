package plan

import (
	"maps"
	"slices"
)

// brokerCounts holds each broker's number of replicas (or of leaders), per topic and in total.
type brokerCounts struct {
	total  map[int32]int
	topics map[string]map[int32]int
}

func newCounts() brokerCounts { return brokerCounts{map[int32]int{}, map[string]map[int32]int{}} }

func (c brokerCounts) add(topic string, broker int32) {
	if c.topics[topic] == nil {
		c.topics[topic] = map[int32]int{}
	}
	c.total[broker]++
	c.topics[topic][broker]++
}

func allOf(replicas []int32) []int32   { return replicas }
func firstOf(replicas []int32) []int32 { return replicas[:1] }

// withEstimate returns the counts that a batch is planned against: the totals and those of its own
// topics, with its later partitions, which are not planned yet. It assumes that their replicas on
// the given brokers stay, and that the others go to the least loaded broker. units selects the
// replicas to count: all, or only the leader.
func (c brokerCounts) withEstimate(batch partitionBatch, brokers []Broker, units func([]int32) []int32) brokerCounts {
	out, later := newCounts(), batch.later
	maps.Copy(out.total, c.total)
	for _, p := range batch.partitions { // copying all topics for each batch would be quadratic
		if _, copied := out.topics[p.Topic]; !copied {
			out.topics[p.Topic] = maps.Clone(c.topics[p.Topic])
		}
	}
	unplaced := 0
	for _, p := range later {
		for _, id := range units(p.Replicas) {
			if slices.ContainsFunc(brokers, func(b Broker) bool { return b.ID == id }) {
				out.add(p.Topic, id)
			} else {
				unplaced++
			}
		}
	}
	// All partitions in later belong to the same topic.
	for range unplaced {
		topic := later[0].Topic
		least := brokers[0].ID
		for _, b := range brokers {
			if out.topics[topic][b.ID] < out.topics[topic][least] {
				least = b.ID
			}
		}
		out.add(topic, least)
	}
	return out
}
