package sharing

import (
	"context"
	"time"

	"barnabas/broker/sharing/delivery"
	"barnabas/internal/protocol/groupconfig"
)

// passDeleted moves the queue's start offset up to the log start offset. It counts and logs the
// records that were deleted before the group had finished them.
func (q *queue) passDeleted(logStart int64) {
	var lost delivery.Loss
	q.update(func() { lost = q.core.SetLogStart(logStart) })
	if lost.Records > 0 {
		q.Counts.Deleted.Add(lost.Records)
		q.logger().Warnf("Retention or DeleteRecords removed %d of the offsets %d-%d before the share group had finished them",
			lost.Records, lost.First, lost.Last)
	}
}

// reportDroppedEvery keeps a group that rejects many records from filling the log.
const reportDroppedEvery = 10 * time.Second

// startReportingDropped starts reportDropped in the background if records have died without a
// dead-letter topic, unless that already runs. The caller holds mu.
func (q *queue) startReportingDropped() {
	if q.reportingDropped || !q.core.HasDropped() {
		return
	}
	q.reportingDropped = true
	q.Go(func(context.Context) { q.reportDropped() })
}

// reportDropped counts and logs the records that have died while the group has no dead-letter topic.
// It reports the first ones at once, and later ones every reportDroppedEvery. It returns when an
// interval has had none.
func (q *queue) reportDropped() {
	for {
		q.mu.Lock()
		lost := q.core.TakeDropped()
		q.reportingDropped = lost.Records > 0
		q.mu.Unlock()
		if lost.Records == 0 {
			return
		}
		q.Counts.Dropped.Add(lost.Records)
		q.logger().Warnf("Archived %d of the offsets %d-%d without dead letters: they were rejected or reached the delivery limit, and the group has no %s",
			lost.Records, lost.First, lost.Last, groupconfig.DeadLetterTopic)
		select {
		case <-q.ctx.Done():
		case <-time.After(reportDroppedEvery):
		}
	}
}
