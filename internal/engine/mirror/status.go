package mirror

import (
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/mirrors"
)

// progress is how far a copy is behind. It outlasts leader epochs on the same broker.
type progress struct {
	sourceEnd int64
	complete  bool // the copy has reached sourceEnd
	begun     bool // records that the source deletes from now on are missed
	// currentAt is the latest time at which the source had no more than the copy has now. At first it
	// is the time of the log's last write.
	currentAt time.Time
	// sample is an earlier sourceEnd that the copy has yet to reach, with its time.
	sample struct {
		end int64
		at  time.Time
	}
	missedTombstones bool
	absent           bool            // the source has no topic of this name
	stoppedLookups   int             // Metadata responses since the partition stopped
	skipped          *mirrors.Missed // without a stop
}

const (
	// resolvingLookups limits the wait for the coordinator. It counts responses and not time, because the
	// coordinator decides nothing while the source is down.
	resolvingLookups = 12
	// skipReported is how long coordinators get to judge a skip.
	skipReported = time.Hour
)

// missedBelow describes the records between the copy's end and the source's log start offset.
func (r *replica) missedBelow(offset int64, now time.Time) *mirrors.Missed {
	log := r.leader.Log
	return &mirrors.Missed{From: log.EndOffset(), To: offset, Start: log.StartOffset(), BehindMs: now.Sub(r.lastCurrent()).Milliseconds(), Time: now.UnixMilli()}
}

// lastCurrent is currentAt, or for a complete copy the time of its line's last fetch: a response
// leaves out the partitions without news.
func (r *replica) lastCurrent() time.Time {
	if f := r.fetch; f != nil && f.responded && r.complete && f.line.confirmedAt.After(r.currentAt) {
		return f.line.confirmedAt
	}
	return r.currentAt
}

// noteResponse is called after an append. compacted means that the batches lacked records.
func (r *replica) noteResponse(sentAt, now time.Time, sourceEnd int64, compacted bool) {
	log := r.leader.Log
	r.currentAt, r.sourceEnd = r.lastCurrent(), sourceEnd
	if compacted && now.Sub(r.currentAt).Milliseconds() > log.Config().DeleteRetentionMs {
		r.missedTombstones = true
	}
	end := log.EndOffset()
	r.stoppedLookups = 0
	r.complete = end >= sourceEnd
	r.begun = r.begun || r.complete || end > log.StartOffset()
	switch {
	case r.complete:
		r.currentAt, r.sample.at = sentAt, time.Time{}
	case r.sample.at.IsZero():
		r.sample.end, r.sample.at = sourceEnd, sentAt
	case end >= r.sample.end:
		r.currentAt, r.sample.end, r.sample.at = r.sample.at, sourceEnd, sentAt
	}
}

// LogStatus describes a mirrored partition of which nothing is known at the source, as during a pause.
func LogStatus(l *partition.MirroredLeader, now time.Time) mirrors.PartitionStatus {
	log, tp := l.Log, l.Log.TP()
	s := mirrors.PartitionStatus{
		Topic: tp.Topic, Partition: tp.Partition, LeaderEpoch: l.Epoch, State: l.Topic.StateAt(l.Epoch), SourceEnd: -1,
		Start: log.StartOffset(), HighWatermark: log.HighWatermark(), End: log.EndOffset(), Gap: l.Topic.GapOf(tp.Partition, now),
	}
	for _, p := range log.ProducerStates() {
		if p.TxnStartOffset >= 0 {
			s.OpenTransactions++
		}
	}
	var err error
	if s.Promotion, err = l.Promotion(); err != nil {
		s.Error = err.Error()
	}
	s.BehindMs = max(0, now.Sub(log.LastModified()).Milliseconds())
	return s
}

// Status describes a mirrored partition. c may be nil.
func (c *Copier) Status(l *partition.MirroredLeader, now time.Time) mirrors.PartitionStatus {
	s := LogStatus(l, now)
	if c == nil {
		return s
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.replicas[l.Log.TP()]; r != nil && r.leader.Epoch == l.Epoch {
		s.BehindMs = max(0, now.Sub(r.lastCurrent()).Milliseconds())
		s.SourceEnd, s.Error, s.Stop, s.MissedTombstones = r.sourceEnd, r.err, r.stop, r.missedTombstones
		s.Absent = r.absent
		s.Resolving = r.stop != nil && r.stoppedLookups < resolvingLookups &&
			(skips(r.stop) || r.stop.Cause == mirrors.SourceRecreated && l.Topic.SourceID != "" || isFailbackTruncation(l.Topic, r.stop))
		if skips(r.stop) {
			s.Missed = r.missedBelow(r.stop.Realignment.To, now)
			s.KeepsCopy = max(l.Log.LocalStartOffset(), l.Log.RemoteEnd()) <= s.Start
		} else if r.skipped != nil && now.Sub(time.UnixMilli(r.skipped.Time)) < skipReported {
			s.Missed = r.skipped
		}
	}
	return s
}
