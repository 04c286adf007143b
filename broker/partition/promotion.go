package partition

// Before a promoted partition accepts writes, its leader aborts the source's open transactions, which no
// coordinator here would end, and appends a producer reset, since this cluster gives out the same
// producer ids. Every leader checks that until the promotion has ended, so a crash may interrupt it.
//
// Without an open transaction the reset waits for the first new batch. Applications such as goka read up
// to the end offset before they write, and would wait forever for a record at a marker's offset.

import (
	"slices"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// mirroredEnd returns the offset after the last batch of the source.
func mirroredEnd(log *commitlog.Log, t *mirrorstate.Topic) int64 {
	epochs := log.Epochs()
	if i := slices.IndexFunc(epochs, func(e commitlog.EpochStart) bool { return e.Epoch >= t.MinEpoch }); i >= 0 {
		return epochs[i].Start
	}
	return log.EndOffset()
}

// awaitsFirstBatch reports whether a log has no leader epoch from after its promotion or change of
// name. One whose records were all deleted may have none at all.
func awaitsFirstBatch(log *commitlog.Log, leaderEpoch int32) bool {
	last, _ := log.LatestEpoch()
	return mirrorstate.PredatesPromotion(max(last, 0), leaderEpoch) && log.Config().Format == commitlog.FormatV2
}

// defersReset reports whether a leader leaves its epoch out of the log. The first append then writes the
// reset, and until then each later leader can tell that it is missing.
func defersReset(log *commitlog.Log, leaderEpoch int32) bool {
	return awaitsFirstBatch(log, leaderEpoch) && mayHaveProducers(log) && !hasOpenTransaction(log)
}

// mayHaveProducers allows for replicas that know the producers of records which this one never had.
func mayHaveProducers(log *commitlog.Log) bool {
	return log.ProducerIDs().Count > 0 || log.StartOffset() > 0
}

// lacksMarkers reports whether a log that is about to be led needs the markers of a promotion. It reads
// no record, since a read error would take the replica offline.
func lacksMarkers(log *commitlog.Log, t *mirrorstate.Topic, leaderEpoch int32) bool {
	last, known := log.LatestEpoch()
	// Without a znode, the replica may have been outside the ISR during the whole promotion.
	if t == nil && !(known && mirrorstate.PredatesPromotion(last, leaderEpoch)) {
		return false
	}
	if t == nil || last < t.MinEpoch {
		return mayHaveProducers(log)
	}
	// The log may have only the first of an earlier leader's markers. It then has only the source's producers.
	end, newest := mirroredEnd(log, t), log.LastProducerOffset()
	return log.StartOffset() < end && newest >= 0 && newest < end
}

// endSourceProducers appends the markers. The caller holds io for writing.
func (p *Partition) endSourceProducers(log *commitlog.Log, leaderEpoch int32) error {
	var batches []byte
	end := log.EndOffset()
	offset, now := end, p.m.cfg.Now().UnixMilli()
	add := func(b record.Batch) {
		b.SetBaseOffset(offset)
		b.SetPartitionLeaderEpoch(leaderEpoch)
		batches, offset = append(batches, b...), offset+1
	}
	for s := range log.Producers() {
		if s.TxnStartOffset >= 0 {
			add(record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Abort, CoordinatorEpoch: max(s.CoordinatorEpoch, 0)}, s.ProducerID, s.Epoch, now))
		}
	}
	add(record.NewProducerReset(now, offset-log.StartOffset()))
	_, err := log.AppendAsFollower(batches)
	// An append reads the active segment, and a read error would take the replica offline until a restart.
	if commitlog.IsDamage(err) && log.EndOffset() == end && log.Roll() == nil {
		_, err = log.AppendAsFollower(batches)
	}
	return err
}

// Promotion describes the partition's promotion. It returns nil while the partition is mirrored.
func (l *MirroredLeader) Promotion() (*mirrorstate.Promotion, error) {
	if (mirrorRules{l.Topic}).isMirrored(l.Epoch) {
		return nil, nil
	}
	out := &mirrorstate.Promotion{Offset: mirroredEnd(l.Log, l.Topic)}
	if out.Offset < l.Log.EndOffset() {
		aborted, localBase, err := l.Log.LocalAborted(out.Offset, out.Offset+1)
		if err != nil {
			return nil, err
		}
		out.AbortedUnknown = out.Offset < localBase
		for _, t := range aborted {
			if t.FirstOffset < out.Offset && !out.AbortedUnknown {
				out.Aborted = append(out.Aborted, mirrorstate.AbortedTxn(t))
			}
		}
	}
	p := l.p
	p.role.RLock()
	defer p.role.RUnlock()
	if _, err := p.localLog(l.Epoch, true); err != nil {
		return nil, ErrStale
	}
	p.state.Lock()
	defer p.state.Unlock()
	// A follower that has not fetched in this epoch may have more of the source's batches, and be elected.
	// One that is alone in the ISR has not flushed the markers before it commits them.
	out.Replicated = p.state.hw.Offset >= p.state.epochStart && !slices.ContainsFunc(p.state.remotes, func(r remoteReplica) bool {
		return p.state.inMaximalISR(r.id) && (!r.hasFetched || r.end.Offset < p.state.epochStart)
	})
	return out, nil
}
