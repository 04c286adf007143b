package mirror

// This file decides, without side effects, which of the source's topics get a copy, which existing
// topics a failback takes over, and how the leader epochs of a copy follow the source's.

import (
	"fmt"
	"math"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/mirrorstate"
)

// maxSourceEpoch leaves space for the margins.
const maxSourceEpoch = math.MaxInt32 - 10*mirrorstate.PromotionMargin

// newTopic is a selected topic of the source that the mirror does not have, with what this cluster has
// under its name.
type newTopic struct {
	name        string
	sourceEpoch int32
	// existing is the topic here whose name is the same, or differs only in '.' and '_'; "" if none.
	existing     string
	deleting     bool // a topic of this name is being deleted here
	mirrored     bool // another mirror has a znode for this name
	copiesOurs   bool // the source's topic is an unpromoted copy of one in this cluster
	withFailback bool // the mirror may take over existing topics
}

// admission is what a mirror does with a newTopic.
type admission int

const (
	createCopy    admission = iota
	tryFailback             // take the existing topic over, if failbackConflict finds nothing
	awaitDeletion           // a later sync decides again
	refuseCopy              // an operator must resolve a conflict
)

// decideAdmission decides whether a topic gets a copy. With refuseCopy it also returns the reason.
func decideAdmission(t newTopic) (_ admission, conflict string) {
	switch {
	case t.deleting:
		return awaitDeletion, ""
	case t.mirrored:
		return refuseCopy, "another mirror copies it"
	case t.sourceEpoch > maxSourceEpoch:
		// The copy's leader epochs would overflow.
		return refuseCopy, "its leader epoch at the source is too high"
	case t.copiesOurs:
		// Each cluster would follow the other, and neither would accept writes.
		return refuseCopy, "the source mirrors it from this cluster, and has not promoted it"
	case t.existing == "":
		return createCopy, ""
	case t.existing != t.name:
		// Kafka refuses such a pair, since their metrics have the same names.
		return refuseCopy, "its name collides with that of " + mirrorstate.NamedTopic(t.existing)
	case !t.withFailback:
		// Its records are not the source's, and would be truncated.
		return refuseCopy, "a topic of this name exists here"
	}
	return tryFailback, ""
}

// failbackConflict says why a failback must not take over the existing topic t, or returns "". origin
// is what the source says its topic is a copy of. The caller also checks t's leader epochs.
func failbackConflict(t *topicCopy, origin mirrorstate.Origin) string {
	// If either topic was recreated since, equal offsets and leader epochs mean nothing.
	isCopyOfOurs := origin.SourceID == t.ID && origin.ID == t.SourceID
	if origin.State != mirrorstate.Promoted || !isCopyOfOurs {
		return "a topic of this name exists here, and the source's is not a promoted copy of it"
	}
	if t.partitions() > origin.Partitions {
		// Both clusters would have given the same leader epochs to different records.
		return fmt.Sprintf("it has %s here and the source has promoted %d, so the difference cannot be found",
			phrase.Count(t.partitions(), "partition"), origin.Partitions)
	}
	return ""
}

// replicationFactor returns that of a new copy: the mirror's, or else the source's, limited to this
// cluster's size. The size is at least what the mirror has stored, so that an outage does not lower it.
func replicationFactor(m *mirrorstate.Mirror, sourceReplicas, liveBrokers int) int {
	if m.ReplicationFactor != 0 {
		return int(m.ReplicationFactor)
	}
	clusterSize := max(m.Brokers, liveBrokers)
	return min(max(sourceReplicas, 1), clusterSize)
}

// needsHigherEpoch reports whether a copy's lowest leader epoch must be raised, because the source's
// has used up half of the margin. It is not raised sooner, since each change starts a leader epoch in
// all partitions, nor for a source's epoch so high that it would overflow.
func needsHigherEpoch(minEpoch, sourceEpoch int32) bool {
	return sourceEpoch <= maxSourceEpoch && sourceEpoch+mirrorstate.EpochMargin/2 > minEpoch
}

// reachesDiscarded reports whether the source's leader epoch has come close to those of a topic's
// ended drills. Replicas truncate batches of these epochs, which must end before the source writes
// any. A drill that is not yet cleaned up still needs them.
func reachesDiscarded(t *mirrorstate.Topic, sourceEpoch int32) bool {
	if t.Drill != nil || t.Discarded.To == 0 {
		return false
	}
	return sourceEpoch > t.Discarded.From-mirrorstate.EpochMargin/2
}
