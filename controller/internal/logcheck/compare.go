package logcheck

import (
	"cmp"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension/logreport"
)

// replicaLog is what a broker has reported about its log since the partition lost its leader.
type replicaLog struct {
	logreport.Log
	length lengthState
}

// lengthState says whether the controller knows a replica's log end offset. A broker that sends no
// log reports, such as Apache Kafka, has to be asked for it with ListOffsets. The leader epochs in
// such a follower's log stay unknown, since no request returns them.
type lengthState int8

const (
	lengthKnown lengthState = iota
	lengthNotRequested
	lengthRequested
	lengthFailed
)

// lacksRecordsOf reports whether the log is known to miss some of other's records before offset
// end.
func (l replicaLog) lacksRecordsOf(other replicaLog, end int64) bool {
	if l.length != lengthKnown || end <= 0 {
		return false
	}
	return l.End < end || l.hasLaterEpochAt(end-1, other) || other.hasLaterEpochAt(end-1, l)
}

// hasLaterEpochAt reports whether the record at offset is known to be of a later leader epoch than
// other's. A report may leave out earlier epochs, but none of them is above the oldest that it has.
func (l replicaLog) hasLaterEpochAt(offset int64, other replicaLog) bool {
	ours, known := l.EpochAt(offset)
	if !known || len(other.Epochs) == 0 {
		return false
	}
	atMost, _ := other.EpochAt(max(offset, other.Epochs[len(other.Epochs)-1].Start))
	return ours > atMost
}

// lacksCommittedRecords reports whether another replica has committed records beyond the end of
// replica id's log. Replicas whose last leader epoch is older are not considered: an unclean
// election may have discarded their extra records.
func (c election) lacksCommittedRecords(id int32) bool {
	l, reported := c.logs[id]
	ours, _ := l.LastEpoch()
	return reported && l.length == lengthKnown && slices.ContainsFunc(c.Online, func(other int32) bool {
		theirs, _ := c.logs[other].LastEpoch()
		return c.logs[other].HighWatermark > l.End && theirs >= ours
	})
}

func (c election) hasKnownLog(id int32) bool {
	l, reported := c.logs[id]
	return reported && l.length == lengthKnown
}

// agrees reports whether a replica's log gives no reason to think that the leader lacks records.
//
// Logs differ without a loss after a stop under load: a replica that has left the ISR is behind, or has
// uncommitted records from its time as the leader. That does not explain members that differ from
// each other or lack committed records, nor any difference beside an older copy of a directory.
// Members may differ in their uncommitted records if they were killed without a reboot.
func (c election) agrees(id, leader int32, known []int32) bool {
	l, won := c.logs[id], c.logs[leader]
	if l.Doubt.ShowsLoss() || won.lacksRecordsOf(l, l.Committed) {
		return false
	}
	behindMovedLog := won.lacksCheckpoints(l) && !won.lacksRecordsOf(l, l.End)
	if c.inISR(leader) && !c.inISR(id) && behindMovedLog {
		return true
	}
	equals := func(o replicaLog) bool { return l.End == o.End && !o.lacksRecordsOf(l, l.End) }
	return equals(won) || !slices.ContainsFunc(known, func(other int32) bool {
		o := c.logs[other]
		bothKilled := l.SameBoot && o.SameBoot
		unexplained := c.inISR(other) && !equals(o) && !bothKilled
		memberDiffers := c.inISR(id) && (unexplained || l.lacksRecordsOf(o, o.Committed))
		return o.Doubt.Level() == logreport.Suspect || memberDiffers
	})
}

// lacksCheckpoints reports whether the log was moved to a new directory. An older copy of a whole
// directory has a high watermark, which covers the other replica's records once the log has led alone.
func (l replicaLog) lacksCheckpoints(other replicaLog) bool {
	noHighWatermark := len(l.Epochs) > 0 && l.Committed <= l.Epochs[len(l.Epochs)-1].Start
	return l.Doubt == logreport.Outdated && noHighWatermark && l.Committed < other.End
}

// mostComplete picks the log with the highest last leader epoch, and of those the longest. Ties go
// to ISR members, then to the order of the assignment with the replicas being added last.
func (c election) mostComplete(among []int32) int32 {
	if current := lists.Filter(among, func(id int32) bool { return !c.diverged(id, among) }); len(current) > 0 {
		among = current
	}
	byEpoch := !slices.ContainsFunc(among, func(id int32) bool {
		_, known := c.logs[id].LastEpoch()
		return !known && (c.logs[id].End > 0 || c.logs[id].length != lengthKnown)
	})
	rank := func(id int32) []int64 {
		l := c.logs[id]
		epoch, _ := l.LastEpoch()
		if !byEpoch {
			epoch = 0
		}
		// A log of unknown length has End 0, so it ranks above empty logs and below all others.
		return []int64{int64(epoch), l.End, oneIf(l.length != lengthKnown), oneIf(c.inISR(id)), oneIf(!slices.Contains(c.Adding, id))}
	}
	return slices.MaxFunc(among, func(a, b int32) int {
		return cmp.Or(slices.Compare(rank(a), rank(b)), slices.Index(c.Replicas, b)-slices.Index(c.Replicas, a))
	})
}

// diverged reports whether replica id, which is outside the ISR, must lose to another replica
// whatever their leader epochs are. That is so if id lacks records that the other has below its
// high watermark (or anywhere, if the other is in the ISR), while the other has all of id's
// committed records. The last epoch of id may still be the highest, since a leader can commit
// records of an earlier epoch without writing any in its own.
func (c election) diverged(id int32, among []int32) bool {
	l := c.logs[id]
	return !c.inISR(id) && slices.ContainsFunc(among, func(other int32) bool {
		o := c.logs[other]
		confirmed := l.lacksRecordsOf(o, o.HighWatermark) || c.inISR(other) && l.lacksRecordsOf(o, o.End)
		return confirmed && !o.lacksRecordsOf(l, l.HighWatermark) && !c.superseded(other, among)
	})
}

// superseded reports whether an ISR member has records of a later leader epoch in the place of those
// that replica id takes for committed. An unclean election or a mirror's realignment gave those up
// while id was away, so its high watermark says nothing against a third replica.
func (c election) superseded(id int32, among []int32) bool {
	l := c.logs[id]
	return !c.inISR(id) && slices.ContainsFunc(among, func(member int32) bool {
		last := min(l.HighWatermark, c.logs[member].End) - 1
		return c.inISR(member) && c.logs[member].hasLaterEpochAt(last, l)
	})
}

func sameEnd(a, b replicaLog) bool {
	x, _ := a.LastEpoch()
	y, _ := b.LastEpoch()
	return a.End == b.End && x == y
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// MostComplete returns the best of some logs, and all that end like it. Ties go to the first.
func MostComplete(among []int32, logs map[int32]logreport.Log) (best int32, equal []int32) {
	c := election{Partition{Replicas: among}, round{logs: map[int32]replicaLog{}}}
	for _, id := range among {
		c.logs[id] = replicaLog{Log: logs[id]}
	}
	best = c.mostComplete(among)
	return best, lists.Filter(among, func(id int32) bool { return sameEnd(c.logs[id], c.logs[best]) })
}
