package partition

// A realignment makes a mirrored log agree with its source again, after the source has truncated or deleted
// records. The mirror names the offset in the topic's znode, and the next leader epoch applies it.

import (
	"slices"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

// realign gives up the records that a realignment names, before the replica leads. It follows
// meanwhile, so that nothing relies on what its followers had. The caller holds io for writing.
func (p *Partition) realign(log *commitlog.Log, o *LeaderAndISRPartition) error {
	latest, _ := log.LatestEpoch()
	end := log.EndOffset()
	r, found := o.Mirror.FindRealignment(o.Partition, end, latest)
	if !found || o.Mirror.StateAt(o.LeaderEpoch) != mirrorstate.Following {
		return nil
	}
	p.follow(o)
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	entry := p.m.cfg.Log.WithField("partition", p.tp.String())
	from, to := log.StartOffset(), r.To
	if r.Discard && to > end {
		entry.Infof("The copy ended at offset %d, and goes on at %d: the source has deleted the records before that, which no group needed", end, to)
		return log.TruncateFullyAndStartAt(to, None)
	}
	if to < end {
		from = beforeCompaction(log, to)
	}
	local := max(from, log.LocalStartOffset())
	kept, err := log.SetAside(from)
	if kept != "" && local < end {
		entry.Warnf("Keeping offsets %d to %d, which the source may not have, in %s; read them with 'barnabas log dump --records'", local, end-1, kept)
	}
	if err == nil && to < end && max(from, log.StartOffset()) < local {
		entry.Warnf("Offsets %d to %d, which the source may not have, are only in remote storage. Their objects stay until retention.ms has passed; "+
			"read those with 'barnabas log dump --records'. The partition is copied again from offset %d", from, local-1, log.StartOffset())
	}
	if err != nil {
		// The partition stops again, and the next realignment is another attempt.
		entry.WithError(err).Warnf("Cannot truncate the copy to offset %d", from)
	}
	if err != nil || to < end {
		return log.Err()
	}
	entry.Warnf("The copy ended at offset %d, and starts anew at %d: the source has deleted the records before that", end, to)
	return log.TruncateFullyAndStartAt(to, None)
}

// missedRealignment reports whether a realignment of the leader truncates a follower to offset. No other
// truncation removes committed records. The znode counts too, since checkpoints may lag after a crash.
func missedRealignment(log *commitlog.Log, t *mirrorstate.Topic, partition int32, offset int64, leaderEpoch int32) bool {
	end := log.EndOffset()
	last, _ := log.LatestEpoch()
	if offset >= end || t == nil && !mirrorstate.PredatesPromotion(last, leaderEpoch) {
		return false
	}
	return offset < max(log.PresumedHighWatermark(), log.CleanedOffset()) || t != nil && slices.ContainsFunc(t.Realignments, func(r mirrorstate.Realignment) bool {
		return r.Partition == partition && r.To < min(r.End, end) && last <= r.Epoch
	})
}

// beforeCompaction returns where a mirrored log is truncated that diverges at offset. For a compacted log
// that is its start. A cleaner may have replaced earlier records by the divergent ones, and their keys
// would have no value. The log cannot tell: it may have been fetched after another replica's cleaning.
func beforeCompaction(log *commitlog.Log, offset int64) int64 {
	if log.Config().CleanupCompact {
		return min(offset, log.StartOffset())
	}
	return offset
}
