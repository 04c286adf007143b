package controller

import "barnabas/internal/base/topicref"

// Counts holds the values of the controller's metrics. All but UncleanElections are zero while this
// broker is not the controller.
type Counts struct {
	Brokers, Topics, Partitions int
	// Offline counts the partitions without a leader, and Imbalanced those whose leader is not the
	// preferred replica.
	Offline, Imbalanced int
	// TopicsToDelete and ReplicasToDelete count the pending deletions. TopicsHalted and
	// ReplicasHalted count the pending deletions that are paused, which Kafka calls ineligible for
	// deletion.
	TopicsToDelete, TopicsHalted, ReplicasToDelete, ReplicasHalted int
	Reassigning                                                    int
	// UncleanElections counts the leaders that this process has elected from outside the ISR.
	UncleanElections int
}

// Counts computes the metrics. It visits every partition.
func (c *Core) Counts() Counts {
	n := Counts{UncleanElections: c.reports.uncleanElections}
	if c.cluster == nil {
		return n
	}
	n.Brokers, n.Topics = len(c.cluster.brokers), len(c.cluster.topics)
	for _, t := range c.cluster.sortedTopics() {
		if t.queuedForDeletion {
			n.TopicsToDelete++
			if t.deletionIneligible {
				n.TopicsHalted++
			}
		}
	}
	c.cluster.each(func(tp topicref.TopicPartition, t *topic, p *partition) {
		n.Partitions++
		if p.reassigning {
			n.Reassigning++
		}
		if t.queuedForDeletion {
			for _, id := range p.assignment.replicas {
				switch p.replicas[id] {
				case deletionSuccessful:
				case deletionIneligible:
					n.ReplicasHalted++
					n.ReplicasToDelete++
				default:
					n.ReplicasToDelete++
				}
			}
			return
		}
		if p.state == offlinePartition {
			n.Offline++
		}
		if p.leadership != nil && p.leadership.leader != p.assignment.replicas[0] && !p.assignment.reassigning() {
			n.Imbalanced++
		}
	})
	return n
}
