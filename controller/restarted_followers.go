package controller

import (
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
)

// Below inter-broker protocol 3.5 a Fetch has no broker epoch, so a leader cannot tell that it comes
// from before the follower's restart. Such a Fetch, or an ISR change that it caused, could add the
// follower to the ISR for records that it has lost since (H59).
//
// Both carry the leader epoch. A follower that was in the ISR leaves it in a new leader epoch, or
// reports its possible loss. For a follower outside the ISR, the controller raises the leader epoch
// before it tells that broker of the partition.
//
// Partitions led by Kafka keep their epoch: a new one can stop the ISR changes of a 2.7 or 2.8
// leader (KAFKA-12686).

// fenceEarlierFetches raises the leader epoch where one of these replicas, whose brokers may have
// restarted, is outside the ISR. It returns the partitions whose new state the caller has to send.
func (c *Core) fenceEarlierFetches(replicas []replica) ([]topicref.TopicPartition, error) {
	if c.cfg.IBP.fetchHasBrokerEpoch() {
		return nil, nil
	}
	byLeader := map[int32]map[topicref.TopicPartition]bool{}
	for _, r := range replicas {
		l := c.cluster.partition(r.TopicPartition).leadership
		if l == nil || l.leader == noLeader || slices.Contains(l.isr, r.broker) || c.cluster.beingDeleted(r.Topic) {
			continue
		}
		if byLeader[l.leader] == nil {
			byLeader[l.leader] = map[topicref.TopicPartition]bool{}
		}
		byLeader[l.leader][r.TopicPartition] = true
	}
	leaders, err := c.barnabasBrokers(lists.SortedKeys(byLeader))
	if err != nil {
		return nil, err
	}
	var tps []topicref.TopicPartition
	for _, id := range leaders {
		tps = append(tps, sortedPartitions(byLeader[id])...)
	}
	failed := map[topicref.TopicPartition]error{}
	written, err := c.writeNextEpochs(tps, failed)
	for _, tp := range sortedPartitions(failed) {
		c.stateChangef(LogError, "Cannot raise the leader epoch of partition %s: %v", tp, failed[tp])
	}
	raised := sortedPartitions(written)
	for _, tp := range raised {
		c.cluster.partition(tp).setLeadership(written[tp])
	}
	return raised, err
}
