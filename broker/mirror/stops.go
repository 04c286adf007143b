package mirror

// This file decides, without side effects, when a stopped copy may give up records without an operator.

import (
	"slices"
	"time"

	"barnabas/internal/protocol/mirrorstate"
)

// skipping is how a copy gets past the records that the source deleted before they were copied.
type skipping int

const (
	awaitOperator skipping = iota // the partition stays stopped, with its records
	setAside                      // its records go to the quarantine
	discard                       // its records are deleted, as at the source
)

// decideSkip decides what becomes of the records that a copy still has, when it has stopped because
// the source deleted later ones before they were copied. isLoss says that the missed records are a
// gap, so that the deletion may have been a mistake.
func decideSkip(t *mirrorstate.Topic, s mirrorstate.PartitionStatus, isLoss bool) skipping {
	empty := s.Start >= s.End
	// Records from before a failback may never have reached the source.
	ownRecords := predatesFailback(s.Stop.Realignment.Epoch, t.FailbackEpoch)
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
		// Remote segments cannot be set aside.
		return awaitOperator
	}
	return setAside
}

// isFailbackTruncation reports whether a partition has stopped for records that this cluster wrote
// before a failback, and that the source lacks. They go into the quarantine, which needs no consent.
func isFailbackTruncation(t *mirrorstate.Topic, stop *mirrorstate.Stop) bool {
	return stop.Cause == mirrorstate.SourceTruncated && predatesFailback(stop.Realignment.Epoch, t.FailbackEpoch)
}

// predatesFailback reports whether a leader epoch is one of this cluster's own, below failbackEpoch, at
// which the other cluster was promoted. That is 0 for a topic that has not failed back.
func predatesFailback(epoch, failbackEpoch int32) bool {
	return failbackEpoch > 0 && epoch < failbackEpoch
}

// isDeletionStop reports whether a partition has stopped because the source deleted records before
// they were copied. stop is nil if it has not stopped.
func isDeletionStop(stop *mirrorstate.Stop) bool {
	return stop != nil && stop.Cause == mirrorstate.SourceDeletedRecords
}

// isRecreationStop reports whether a partition has stopped because the source has another topic of
// its name. stop is nil if it has not stopped.
func isRecreationStop(stop *mirrorstate.Stop) bool {
	return stop != nil && stop.Cause == mirrorstate.SourceRecreated
}

// coordinatorMayResolve reports whether a stop is of a kind that the coordinator can end without an
// operator.
func coordinatorMayResolve(t *mirrorstate.Topic, stop *mirrorstate.Stop) bool {
	if isRecreationStop(stop) {
		return t.SourceID != "" // only a topic id lets it confirm the recreation
	}
	return isDeletionStop(stop) || isFailbackTruncation(t, stop)
}

// verdict is the coordinator's judgement of the records that a partition has missed.
type verdict struct {
	judged bool   // in this pass
	loss   string // why they are a gap; "" if their deletion was routine
}

// decideRealignment returns the realignment that lets a stopped partition go on. It returns nil if
// the partition has not stopped, if none would help, or if it needs an operator's consent that
// accepted does not give.
func decideRealignment(t *mirrorstate.Topic, s mirrorstate.PartitionStatus, v verdict, accepted bool) *mirrorstate.Realignment {
	if s.Stop == nil || s.Stop.Realignment == nil {
		return nil
	}
	r := *s.Stop.Realignment
	switch {
	case v.judged && isDeletionStop(s.Stop):
		// Waiting cannot bring the deleted records back. One that awaits an operator is not judged.
		r.Discard = decideSkip(t, s, v.loss != "") == discard
		return &r
	case accepted, isFailbackTruncation(t, s.Stop):
		return &r
	}
	// The copy may be the only place that still has the records.
	return nil
}

// decideGap returns the gap to record for a partition's missed records, or nil if they are no loss
// or are recorded already. old is the partition's present gap, or nil.
func decideGap(s mirrorstate.PartitionStatus, v verdict, old *mirrorstate.Gap, now time.Time) *mirrorstate.Gap {
	if v.loss == "" {
		return nil
	}
	if old != nil && old.To == s.Missed.To {
		return nil
	}
	gap := &mirrorstate.Gap{Partition: s.Partition, From: s.Missed.From, To: s.Missed.To, Time: now.UnixMilli(), Reason: v.loss}
	if old != nil && old.To == gap.From {
		gap.From = old.From // a partition has one gap, which must not hide the adjoining earlier loss
	}
	return gap
}

// mergeRealignments returns the realignments that a topic's znode has after some are added. A stored
// one is dropped if its partition gets a new one, or if the leader reports another log end, so that
// it was carried out. It stays if the leader has not reported.
func mergeRealignments(stored, added []mirrorstate.Realignment, reports []mirrorstate.PartitionStatus) []mirrorstate.Realignment {
	var kept []mirrorstate.Realignment
	for _, r := range stored {
		replaced := slices.ContainsFunc(added, func(a mirrorstate.Realignment) bool { return a.Partition == r.Partition })
		carriedOut := slices.ContainsFunc(reports, func(s mirrorstate.PartitionStatus) bool {
			return s.Partition == r.Partition && s.End != r.End
		})
		if !replaced && !carriedOut {
			kept = append(kept, r)
		}
	}
	return append(kept, added...)
}

// allPartitionsCopy reports whether each of a topic's partitions has fetched from the source, and has not stopped.
// A leader that has just started reports no stop either, until it has fetched.
func allPartitionsCopy(reports []mirrorstate.PartitionStatus, partitions int) bool {
	for _, s := range reports {
		if s.Stop != nil || s.Error != "" || s.SourceEnd < 0 {
			return false
		}
	}
	return len(reports) == partitions
}

// mayReplace reports whether a copy may be deleted for the topic that the source has under its name.
// reports are those of the copy's leaders.
func mayReplace(t *mirrorstate.Topic, source SourceTopic, reports []mirrorstate.PartitionStatus, partitions int) bool {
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
		if !isRecreationStop(s.Stop) || s.NoSpaceToKeep {
			return false
		}
	}
	return len(reports) == partitions
}
