package mirror

// This file decides, without side effects, when a stopped copy may give up records without an operator.

import "barnabas/internal/mirrors"

// skipping is how a copy gets past the records that the source deleted before they were copied.
type skipping int

const (
	awaitOperator skipping = iota // the partition stays stopped, with its records
	setAside                      // its records go to the quarantine
	discard                       // its records are deleted, as at the source
)

// decideSkip decides for a partition that has stopped with SourceDeletedRecords. isLoss says that
// the missed records are a gap, so that the deletion may have been a mistake.
func decideSkip(t *mirrors.Topic, s mirrors.PartitionStatus, isLoss bool) skipping {
	empty := s.Start >= s.End
	// Records from before a failback may never have reached the source.
	ownRecords := t.FailbackEpoch > 0 && s.Stop.Realignment.Epoch < t.FailbackEpoch
	switch {
	case empty && isLoss:
		return setAside // nothing is left to keep, but the leader logs the loss
	case empty:
		return discard
	case !isLoss && !ownRecords && t.ResolvesStops:
		// A copy that had not been behind would have deleted them too.
		return discard
	case isLoss && ownRecords:
		// The source lacks both these records and those after them, so a failover may be better.
		return awaitOperator
	case !s.KeepsCopy:
		// Remote segments cannot be set aside, and a leader before 1.3.0 deletes what it has set aside.
		return awaitOperator
	}
	return setAside
}

// isFailbackTruncation reports whether a partition has stopped for records that this cluster wrote beyond
// a failover. They go into the quarantine, so that needs no consent.
func isFailbackTruncation(t *mirrors.Topic, stop *mirrors.Stop) bool {
	return stop.Cause == mirrors.SourceTruncated && t.FailbackEpoch > 0 && stop.Realignment.Epoch < t.FailbackEpoch
}

func skips(stop *mirrors.Stop) bool { return stop != nil && stop.Cause == mirrors.SourceDeletedRecords }

// allCopy reports whether each of a topic's partitions has fetched from the source, and has not stopped.
// A leader that has just started reports no stop either, until it has fetched.
func allCopy(reports []mirrors.PartitionStatus, partitions int) bool {
	for _, s := range reports {
		if s.Stop != nil || s.Error != "" || s.SourceEnd < 0 {
			return false
		}
	}
	return len(reports) == partitions
}

// mayReplace reports whether a copy may be deleted for the topic that the source has under its name.
// reports are those of the copy's leaders.
func mayReplace(t *mirrors.Topic, source SourceTopic, reports []mirrors.PartitionStatus, partitions int) bool {
	switch {
	case !t.ResolvesStops:
		return false // an earlier release may have left this stop for the operator
	case t.Replaced:
		return false // an operator has undeleted it
	case source.Err != nil, source.ID == "", t.SourceID == "", source.ID == t.SourceID:
		return false // only another topic id shows a recreation
	}
	for _, s := range reports {
		// Each leader must have seen that id too, and be able to keep its log for an undelete.
		if s.Stop == nil || s.Stop.Cause != mirrors.SourceRecreated || s.NoSpaceToKeep {
			return false
		}
	}
	return len(reports) == partitions
}
