package partition

// What a replica's log must not delete, by the controller's state of its topic.

import (
	"time"

	"barnabas/internal/storage/commitlog"
)

// protect marks a log for its role. The caller holds io for writing.
func protect(log *commitlog.Log, o *LeaderAndISRPartition) {
	log.SetIsCopy(o.copyRules().hasCopiedRecords(o.LeaderEpoch))
	log.SetReportedSince(lossReportedSince(o))
	log.SetReportedUntil(lossReportedUntil(o))
}

// lossReportedUntil returns when the findings about lost records of a partition end, or the zero time.
func lossReportedUntil(o *LeaderAndISRPartition) time.Time {
	if o.topicHasLosses {
		return commitlog.Forever // until `barnabas log clear-loss`
	}
	_, until := o.copyRules().gapReported(o.Partition)
	return until
}

// lossReportedSince returns the time of a partition's gap, or the zero time if there is none. A recorded
// loss also gives the zero time, because any file in the quarantine may belong to it.
func lossReportedSince(o *LeaderAndISRPartition) time.Time {
	if o.topicHasLosses {
		return time.Time{}
	}
	since, _ := o.copyRules().gapReported(o.Partition)
	return since
}
