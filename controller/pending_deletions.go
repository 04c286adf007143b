package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

// This file tells the tools what the deletions of topic_deletion.go wait for.

// addPendingDeletions adds the topics that are marked for deletion, and those whose znodes were removed
// by hand, to a response, if the request asks for them. The broker has checked the request's ACL.
func (c *Core) addPendingDeletions(req *kmsg.ListPartitionReassignmentsRequest, resp *kmsg.ListPartitionReassignmentsResponse) {
	query, _ := extension.ListPartitionReassignments.Receive(req, func(extension.ACL) bool { return true })
	if !extension.DeletionsSubject.In(query) {
		return
	}
	pending := []extension.PendingDeletion{}
	for _, t := range c.cluster.sortedTopics() {
		// An undelete holds its topic as one that is being deleted.
		if t.queuedForDeletion && !c.cluster.deleted.Holds(t.id) {
			pending = append(pending, c.pendingDeletion(t))
		}
	}
	extension.DeletionsSubject.Respond(resp, &extension.Deletions{Pending: pending, Removed: c.cluster.removedTopicNames()})
}

func (c *Core) pendingDeletion(t *topic) extension.PendingDeletion {
	down, failing := map[int32]bool{}, map[int32]bool{}
	for _, p := range t.partitionsInOrder() {
		tp := topicref.TopicPartition{Topic: t.name, Partition: p.id}
		for _, id := range p.replicasNeededForDeletion() {
			state := p.replicas[id]
			// A paused deletion has sent StopReplica to every online replica. One that is neither deleted
			// nor being deleted has refused it.
			refused := t.deletionStarted && t.deletionIneligible && (state == offlineReplica || state == deletionIneligible)
			switch {
			case state == deletionSuccessful:
			case !c.cluster.alive(id):
				down[id] = true
			case !c.cluster.online(id, tp), refused:
				failing[id] = true
			}
		}
	}
	return extension.PendingDeletion{Topic: t.name, Down: lists.SortedKeys(down), Failing: lists.SortedKeys(failing), Reassigning: c.anyReassigning(t)}
}

// replicasNeededForDeletion returns the replicas without which the deletion of the partition's topic
// cannot complete. A reassignment that has a leader drops its removed replicas without their brokers.
func (p *partition) replicasNeededForDeletion() []int32 {
	if p.reassigning && p.state == onlinePartition {
		return p.assignment.target()
	}
	return p.assignment.replicas
}
