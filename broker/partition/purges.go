package partition

// The leader's part in keeping a compacted log the same on all replicas: it tells followers which
// tombstones and transaction markers it has purged, and purges none while a follower may soon need them.
// recopy.go has the follower's part.

import (
	"bytes"
	"slices"
	"time"

	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// joinOffsetToReport returns the offset at which a follower could join the ISR, or None if its fetch gets
// no report of purges. The caller holds role.
func (p *Partition) joinOffsetToReport(log *commitlog.Log, r fetchClient, in *FetchPartition, highWatermark int64) int64 {
	// The epoch's start covers a new leader's high watermark, which can be below the purged offsets.
	join := max(highWatermark, p.state.epochStart)
	if !r.follower || in.FetchOffset >= join || log.Config().Tiered {
		return None
	}
	return join
}

// readWithPurges is readLog for a follower that cannot join the ISR yet. It adds the report of purges.
func (r *partitionRead) readWithPurges(version int16, in *FetchPartition, out *FetchResult) (found commitlog.ReadResult, err error) {
	purges := r.log.PurgesDuring(func() { found, err = r.readLog(version, in, out) })
	if err != nil || out.DivergingEpoch >= 0 {
		return found, err
	}
	out.Purges = reportPurges(r.log, in, purges, r.offsets.highWatermark, r.join)
	// A mirror compares its last batch with the source's, so it must have none of its own.
	if end := r.offsets.end.Offset; found.StartPos.Offset >= end && !r.isMirrored && (r.oneBatch || r.maxBytes >= emptyBatchBytes) {
		out.Records, err = batchForLastOffsets(r.log, out.Purges, end)
	}
	if out.Purges != nil && out.Records.Length > 0 {
		out.Purges.Epochs = epochsBetween(r.log, in.FetchOffset, purges.Compacted)
	}
	return found, err
}

// reportPurges completes the report for a follower that is below join. It may read the log.
func reportPurges(log *commitlog.Log, in *FetchPartition, purges cleanup.Purges, highWatermark, join int64) *cleanup.Purges {
	if !log.Config().CleanupCompact && purges.Below == 0 && purges.Compacted == 0 {
		return nil
	}
	purges.JoinOffset, purges.Damaged = join, lacksRecords(log)
	// A replica that has copied a compacted log from Kafka or 1.6.0 starts each leader epoch at the first
	// batch that was left. So the epochs alone can miss a divergence.
	lacksCommitted := in.FetchOffset < max(highWatermark, purges.Compacted)
	mayDiverge := in.LastFetchedEpoch >= 0 && in.LastFetchedEpoch < in.CurrentLeaderEpoch && in.FetchOffset > log.StartOffset()
	purges.Unconfirmed = lacksCommitted && mayDiverge && !confirms(log, in.FetchOffset-1, in.LastFetchedEpoch)
	return &purges
}

// epochsBetween returns the leader epochs that start in [from, to).
func epochsBetween(log *commitlog.Log, from, to int64) (epochs []cleanup.EpochStart) {
	for _, e := range log.Epochs() {
		if from <= e.Start && e.Start < to {
			epochs = append(epochs, cleanup.EpochStart(e))
		}
	}
	return epochs
}

// confirms reports whether the log has a batch that was written at an offset in a leader epoch. A batch
// from batchForLastOffsets is no evidence of that: its epoch comes from epoch starts that may be late.
func confirms(log *commitlog.Log, offset int64, epoch int32) bool {
	return log.HasBatchOfEpoch(offset, epoch) && !isBatchForLastOffsets(log, offset)
}

const emptyBatchBytes = record.HeaderSize

// batchForLastOffsets returns a batch without records at the log's last offset, for a follower whose read
// has reached end without finding a batch. A truncation can leave such a log. Without that batch the
// follower could not join the ISR until the next write, which may itself wait for min.insync.replicas.
func batchForLastOffsets(log *commitlog.Log, report *cleanup.Purges, end int64) (vfs.FileRange, error) {
	epoch, known := log.EpochAt(end - 1)
	if report == nil || report.Damaged || !known || log.Config().Format != commitlog.FormatV2 {
		return vfs.FileRange{}, nil
	}
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: end - 1, LeaderEpoch: &epoch})
	b.Append(record.NoTimestamp, nil, nil)
	batch, err := b.Build()
	if err != nil {
		return vfs.FileRange{}, err
	}
	return vfs.NewRange(emptyBatch{bytes.NewReader(batch.WithoutRecords())}, 0, emptyBatchBytes, nil), nil
}

// isBatchForLastOffsets reports whether the log's batch at an offset came from batchForLastOffsets. A batch
// that the cleaner has emptied keeps its largest timestamp.
func isBatchForLastOffsets(log *commitlog.Log, offset int64) bool {
	r, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: emptyBatchBytes, UpTo: log.EndOffset()})
	if err != nil {
		return false // the log handles its read errors
	}
	defer r.Range.Release()
	if r.FirstEntryIncomplete || r.Bytes != emptyBatchBytes {
		return false
	}
	data, err := r.Range.ReadAll()
	if err != nil {
		return false
	}
	b, _, err := record.Next(data)
	return err == nil && b.BaseOffset() == offset && b.ProducerID() < 0 && b.MaxTimestamp() == record.NoTimestamp
}

// emptyBatch is the vfs.Source of a batch from batchForLastOffsets.
type emptyBatch struct{ *bytes.Reader }

func (emptyBatch) Name() string { return "empty batch" }

// holdsPurges reports whether the cleaner must keep all tombstones and markers for now.
func (p *Partition) holdsPurges() bool {
	p.state.Lock()
	defer p.state.Unlock()
	return p.state.awaitsFollower(p.m.cfg.Now(), p.m.cfg.TombstoneHold)
}

// awaitsFollower reports whether a follower outside the ISR is catching up, or was in sync or assigned
// less than hold ago. A purge could make it start again. Nothing else depends on this: a follower notices
// what it has missed.
func (c *core) awaitsFollower(now time.Time, hold time.Duration) bool {
	for i := range c.remotes {
		r := &c.remotes[i]
		recent := now.Sub(laterTime(r.awaitedSince, r.caughtUpAt())) < hold
		advances := now.Sub(r.movedAt) < max(hold, c.maxLag)
		if (recent || advances) && !slices.Contains(c.isr, r.id) {
			return true
		}
	}
	return false
}
