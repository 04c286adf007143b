package sharing

import (
	"time"

	"barnabas/internal/engine/delivery"
	"barnabas/internal/groupconfig"
)

// passDeleted moves the start offset to the log start offset, and logs what the group has lost.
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

// reportDropped runs while records die without a dead-letter topic. It reports the first at once.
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
