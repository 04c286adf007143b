package reassignment

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Apache Kafka's controller removes a topic from the brokers' metadata when it is marked for deletion,
// which stops the copying of its reassignments. While the deletion waits, the controller still lists
// those reassignments, and refuses to cancel them. They are called abandoned here.

// AbandonedNote says what happens to an abandoned reassignment.
const AbandonedNote = "Apache Kafka's controller does not cancel the reassignment of a topic that is being deleted. " +
	"The reassignment copies nothing more and needs no throttle, but is listed until the topic is deleted. " +
	"To complete the deletion, start the topic's brokers that are down, or restart one of its brokers if none is down."

// RefusedForDeletion reports whether the controller has refused to cancel a reassignment that it
// lists, because the topic is marked for deletion.
func RefusedForDeletion(refusal error) bool { return errors.Is(refusal, kerr.UnknownTopicOrPartition) }

// ReplicaReader reads the replicas of topics from a broker's metadata; *cluster.Cluster is one.
type ReplicaReader interface {
	Replicas(ctx context.Context, topics []string) (found plan.Assignment, failed map[string]error, err error)
}

// SplitAbandoned divides the listed reassignments by whether their topics are still in the metadata.
// A topic that the user may not describe counts as existing.
func SplitAbandoned(ctx context.Context, c ReplicaReader, listed cluster.Moves) (running, abandoned cluster.Moves, err error) {
	topics := map[string]bool{}
	for at := range listed {
		topics[at.Topic] = true
	}
	_, failed, err := c.Replicas(ctx, slices.Sorted(maps.Keys(topics)))
	if err != nil {
		return nil, nil, err
	}
	running, abandoned = cluster.Moves{}, cluster.Moves{}
	for at, m := range listed {
		if errors.Is(failed[at.Topic], kerr.UnknownTopicOrPartition) {
			abandoned[at] = m
		} else {
			running[at] = m
		}
	}
	return running, abandoned, nil
}
