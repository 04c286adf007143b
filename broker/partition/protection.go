package partition

// What a replica's log must not delete, by the controller's state of its topic.

import (
	"time"

	"barnabas/broker/commitlog"
	"barnabas/internal/base/freeze"
	"barnabas/internal/mirrors"
)

// protect marks a log for its role. The caller holds io for writing.
func protect(log *commitlog.Log, o *LeaderAndISRPartition) {
	freeze.SetIsCopy(log, isCopy(o.Mirror, o.LeaderEpoch) || o.Mirror.InDrill())
	freeze.SetReportedSince(log, lossReportedSince(o))
	freeze.SetReportedUntil(log, lossReportedUntil(o))
}

// lossReportedUntil returns when the findings about lost records of a partition end, or the zero time.
func lossReportedUntil(o *LeaderAndISRPartition) time.Time {
	if o.topicHasLosses {
		return freeze.Forever // until `barnabas log clear-loss`
	}
	if o.Mirror != nil {
		for _, gap := range o.Mirror.Gaps {
			if gap.Partition == o.Partition {
				return time.UnixMilli(gap.Time).Add(mirrors.GapLifetime)
			}
		}
	}
	return time.Time{}
}

// lossReportedSince returns the time of a partition's gap, or the zero time if there is none. A recorded
// loss also gives the zero time, because any file in the quarantine may belong to it.
func lossReportedSince(o *LeaderAndISRPartition) time.Time {
	until := lossReportedUntil(o)
	if o.topicHasLosses || until.IsZero() {
		return time.Time{}
	}
	return until.Add(-mirrors.GapLifetime)
}
