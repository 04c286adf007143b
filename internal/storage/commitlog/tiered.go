package commitlog

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/recovery"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// The local part of a tiered log (KIP-405). The offsets from StartOffset to LocalStartOffset are
// only in remote storage, which this package never accesses. The caller reads TierFacts, uploads
// segments (tiered_upload.go) and reports how far the remote copies reach (SetRemoteEnd).
//
// Two things outlive the deleted local segments and cannot be derived from the remaining ones: the
// leader epochs from the log start offset on, and the producer snapshot at the first local segment.
// Both are durable before a segment is deleted.

// localTier is what a log knows about its remote segments.
type localTier struct {
	l         *Log
	remoteEnd atomic.Int64 // local segments below this offset have a remote copy
	wasTiered atomic.Bool  // an earlier config had remote.storage.enable=true
	// The base offset of the first local segment when its producer snapshot was last found intact.
	snapshotSeen atomic.Int64
}

// tiered reports whether the log's first offsets may be only in remote storage.
func (l *Log) tiered() bool { return l.Config().Tiered || l.tier.wasTiered.Load() }

// LocalStartOffset is the first offset that Read serves. It equals StartOffset unless the log is
// tiered.
func (l *Log) LocalStartOffset() int64 {
	if !l.tiered() {
		return l.StartOffset()
	}
	return max(l.StartOffset(), l.segmentList()[0].Base)
}

// errNotLocal is the error for a read between the log start offset and the first local segment.
func (lt *localTier) errNotLocal(offset, local int64) error {
	code := kerr.OffsetMovedToTieredStorage
	if c := lt.l.Config(); c.RemoteDropped {
		code = kerr.ReplicaNotAvailable // until DropRemote has moved the offset that clients reset to
	} else if !c.Tiered {
		code = kerr.OffsetOutOfRange // tiering was turned off, so the remote records are not served
	}
	return fmt.Errorf("%w: requested offset %d of %s, but the local log starts at %d", code, offset, lt.l.tp, local)
}

// CheckpointStartOffset makes the log start offset durable.
func (l *Log) CheckpointStartOffset() error { return l.env.checkpointStart(l) }

// DropRemote makes the log start at its first local segment, if it was tiered and its config now
// has RemoteDropped. From then on it is an ordinary log, also after a restart.
func (l *Log) DropRemote() error {
	if !l.Config().RemoteDropped || !l.tier.wasTiered.Load() {
		return nil
	}
	l.flushMu.Lock() // waits for local retention under the previous config
	_, err := l.AdvanceStartOffset(l.LocalStartOffset(), "tiered storage was turned off")
	l.flushMu.Unlock()
	if err == nil {
		err = l.CheckpointStartOffset()
	}
	if err != nil {
		return err
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.Config().Tiered || l.LocalStartOffset() > l.StartOffset() {
		return nil // it has become tiered again meanwhile
	}
	if err := logdir.RemoveIfExists(l.env.fs, l.files.PathOf(fileformat.TieredFile)); err != nil {
		return l.fail(err)
	}
	l.tier.wasTiered.Store(false)
	return nil
}

// EpochStart is a leader epoch (Epoch) with its first offset (Start).
type EpochStart = leaderepoch.Entry

// Epochs returns the leader epochs from the log start offset on. The caller must not modify them.
func (l *Log) Epochs() []EpochStart { return l.epochList() }

// SealedSegment describes a segment that gets no more batches.
type SealedSegment struct {
	Base, Next int64 // Next is the base offset of the following segment
	Size       int64
	// The largest timestamp in ms, or the file's modification time if the records have none.
	MaxTimestamp int64
	ArrivedMs    int64 // the latest arrival of a late batch, or 0
}

// TierFacts is a consistent snapshot of a log, for the decisions of tiered storage.
type TierFacts struct {
	Start, LocalStart, LastStable, HighWatermark, End int64

	// Stored is where the local records begin. It is above LocalStart if the first segment is
	// empty.
	Stored int64
	// Expired is the offset below which the log would delete its segments now, if they have a remote copy.
	Expired int64

	Size   int64        // bytes in all local segments, including the active one
	Epochs []EpochStart // must not be modified
	// The sealed segments that end above Start, without gaps between them. An empty segment counts
	// as the beginning of the next one.
	Sealed []SealedSegment
	Active SealedSegment // the active segment so far; its Next is End

	// IgnoresArrivals is set if retention.ms counts from timestamps only.
	IgnoresArrivals bool
	// ExpiresEarly is set if it does so for lack of disk space; see Log.ReportEarlyExpiry.
	ExpiresEarly bool

	log         *Log
	truncations int64
}

// TierFacts returns the log's current state. The first call reads each segment's time index.
func (l *Log) TierFacts() TierFacts {
	l.mu.Lock()
	list, f := l.segmentList(), l.tierOffsetsLocked()
	if len(l.damage.List().Ranges) > 0 {
		f.Expired = f.End // A remote copy may replace a damaged segment.
	} else if facts, c, err := retentionFactsLocked(l, list, l.env.expiryMs()); err == nil {
		if n, _ := countDeletable(facts, &c, f.Start, f.HighWatermark, l.env.expiryMs()); n > 0 {
			f.Expired = facts[n-1].next
		}
	}
	l.mu.Unlock()
	list = list[segment.Floor(list, f.Start):]
	first := slices.IndexFunc(list, func(s *segment.Segment) bool { return s.Size.Load() > 0 || s == list[len(list)-1] })
	f.Stored = max(f.Start, list[first].Base)
	f.Sealed = l.describeSealed(list, len(list))
	return f
}

// TierFactsAt is TierFacts for the upload of one segment, at a cost that does not grow with the log.
// Sealed has at most the first segment that ends above offset. Stored and Expired are not set.
func (l *Log) TierFactsAt(offset int64) TierFacts {
	l.mu.Lock()
	list, f := l.segmentList(), l.tierOffsetsLocked()
	l.mu.Unlock()
	f.Sealed = l.describeSealed(list[segment.Floor(list, max(f.Start, offset)):], 1)
	return f
}

// tierOffsetsLocked returns the facts that need no look at the sealed segments.
func (l *Log) tierOffsetsLocked() TierFacts {
	f := TierFacts{
		Start: l.StartOffset(), LocalStart: l.LocalStartOffset(), LastStable: l.LastStableOffset(), HighWatermark: l.HighWatermark(),
		End: l.EndOffset(), Size: l.Size(), Epochs: l.Epochs(), log: l, truncations: l.truncations.Load(),
	}
	if l.IsFrozen() {
		f.LastStable = f.Start // nothing is uploaded
	}
	// Only without uploads does retention.ms decide what stays on this disk.
	byConfig := l.env.ignoresArrivals.Load()
	f.ExpiresEarly = !byConfig && l.Config().CopyDisabled && l.env.expiresEarly(l.parent)
	f.IgnoresArrivals = byConfig || f.ExpiresEarly
	f.Active = l.describeSegment(l.active(), l.active().Base, f.End)
	return f
}

// describeSealed describes up to limit sealed segments of a list that ends with the active one.
func (l *Log) describeSealed(list []*segment.Segment, limit int) (sealed []SealedSegment) {
	base := list[0].Base
	for i := 0; i < len(list)-1 && len(sealed) < limit; i++ {
		if list[i].Size.Load() > 0 {
			sealed = append(sealed, l.describeSegment(list[i], base, list[i+1].Base))
			base = list[i+1].Base
		}
	}
	return sealed
}

func (l *Log) describeSegment(s *segment.Segment, base, next int64) SealedSegment {
	newest, err := s.RetentionTime()
	if err != nil {
		newest = s.Modified // OpenUpload reports the error
	}
	return SealedSegment{Base: base, Next: next, Size: s.Size.Load(), MaxTimestamp: newest, ArrivedMs: l.arrivals.Load().Latest(base, next)}
}

// describesLocked reports whether f was taken from this log, with no truncation since.
func (lt *localTier) describesLocked(f TierFacts) bool {
	return f.log == lt.l && f.truncations == lt.l.truncations.Load() && lt.l.Err() == nil
}

// SetRemoteEnd lets local retention delete the segments below end. The caller has found, by the
// leader epochs in f, that remote storage has every offset from the log start offset up to end. The
// call has no effect if the log was truncated since f was taken.
func (l *Log) SetRemoteEnd(f TierFacts, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if end = min(end, f.End); l.tier.describesLocked(f) && l.tier.remoteEnd.Swap(end) != end {
		l.queueForAllTasks()
	}
}

// RemoteEnd returns the offset below which local segments may be deleted. It is 0 after a restart,
// and a truncation lowers it.
func (l *Log) RemoteEnd() int64 { return l.tier.remoteEnd.Load() }

// RestoreEpochs adds the leader epochs before the first known one. They are missing if the leader
// epoch checkpoint was lost and rebuilt from the local segments. earlier is the ascending list from
// the remote segments that precede the local log.
func (l *Log) RestoreEpochs(f TierFacts, earlier []EpochStart) {
	defer l.syncLedger() // or a kill would leave the remote records unreadable again
	l.mu.Lock()
	defer l.mu.Unlock()
	known, below := l.epochList(), l.LocalStartOffset()
	if len(known) > 0 {
		below = known[0].Start
	}
	if !l.tier.describesLocked(f) || below <= l.StartOffset() {
		return
	}
	var all leaderepoch.List
	for _, e := range earlier {
		if e.Start < below && (len(known) == 0 || e.Epoch <= known[0].Epoch) {
			all, _ = all.Assign(e.Epoch, e.Start)
		}
	}
	for _, e := range known {
		all, _ = all.Assign(e.Epoch, e.Start)
	}
	all, _ = all.TruncateStart(l.StartOffset())
	l.setEpochs(all, !slices.Equal(all, known))
}

// CorrectEpochs replaces the leader epochs from the first entry of corrected up to offset until,
// which is at most f.Stored. corrected comes from the remote segments.
func (l *Log) CorrectEpochs(f TierFacts, corrected []EpochStart, until int64) {
	defer l.syncLedger()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.tier.describesLocked(f) || len(corrected) == 0 || until > f.Stored {
		return
	}
	known := l.epochList()
	all, _ := known.TruncateEnd(corrected[0].Start)
	later, _ := known.TruncateStart(until)
	for _, e := range slices.Concat(corrected, later) {
		all, _ = all.Assign(e.Epoch, e.Start)
	}
	if all, _ = all.TruncateStart(l.StartOffset()); !slices.Equal(all, known) {
		l.setEpochs(all, true)
		l.damage.ReportRebuilt("the leader epoch cache", fmt.Errorf("%s does not match the remote segments", l.files.PathOf(fileformat.EpochFile)))
	}
}

// ReportMissing lists the offsets between from and the first local segment as damage, because
// remote storage does not have them. That is how the loss of a first local segment shows: the files
// alone look as if local retention had deleted it. An empty segment stands in for the offsets until
// they are repaired from another replica, skipped by the operator or covered by SetRemoteEnd.
func (l *Log) ReportMissing(f TierFacts, from int64) error {
	if from = max(from, f.Start); from >= f.LocalStart {
		return nil
	}
	// Remote segments are found by their leader epochs, so a wrong cache makes them look lost.
	if err := l.checkImportedEpoch(f.LocalStart); err != nil {
		return err
	}
	// Recovery would truncate the log at the new gap if that were above the recovery point.
	if err := l.flushAndCheckpoint(); err != nil {
		return err
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.segmentList()
	if !l.tier.describesLocked(f) || list[0].Base != f.LocalStart || from < l.StartOffset() {
		return nil
	}
	d := Damage{
		From: from, To: f.LocalStart, File: l.segmentPath(from, fileformat.LogSuffix), Since: l.env.now(),
		Cause: "the file is missing, and __remote_log_metadata names no remote copy",
	}
	l.damage.Change(func(list *damagelist.List) {
		list.Add(damagelist.Range{Damage: d, Kind: damagelist.Gap, Presumed: true})
	})
	if err := l.saveDamageLocked(); err != nil {
		return err
	}
	s, err := segment.Create(&l.files, from, l.env.nowMs())
	if err != nil {
		return l.fail(err)
	}
	if err := segment.CheckSnapshot(l.env.fs, l.Dir(), from); err == nil {
		// The repair needs this snapshot to index the aborts of transactions that began earlier.
		l.mu.snapshots = slices.Insert(l.mu.snapshots, 0, from)
	}
	l.tier.remoteEnd.Store(min(l.RemoteEnd(), from))
	l.dirNeedsSync.Store(true)
	l.setSegments(append([]*segment.Segment{s}, list...))
	return nil
}

// flushAndCheckpoint flushes the sealed segments and checkpoints the recovery point after them.
func (l *Log) flushAndCheckpoint() error {
	if err := l.flushSealed(); err != nil {
		return err
	}
	return l.env.checkpointFlushed(l)
}

// localRetention returns the config with the retention that applies to local segments.
func (c Config) localRetention() Config {
	if c.Tiered && c.LocalRetentionMs != sameAsTotal {
		c.RetentionMs = c.LocalRetentionMs
	}
	if c.Tiered && c.LocalRetentionBytes != sameAsTotal {
		c.RetentionBytes = c.LocalRetentionBytes
	}
	return c
}

// expiryTime returns the time from which the i'th segment's time on this disk counts: its timestamp,
// or its arrival if that is later. The local retention of a tiered log deletes no record, so there the
// arrival does not count, and as in KAFKA-20609 a record from the future keeps no segment local.
func (lt *localTier) expiryTime(list []*segment.Segment, i int, nowMs int64) (int64, error) {
	t, err := lt.l.retentionTime(list, i)
	switch {
	case !lt.l.Config().Tiered:
		t = max(t, lt.l.countedArrivalOf(list, i))
	case t > nowMs:
		t = list[i].Modified
	}
	return t, err
}

// prepareLocalExpiry returns the offset below which a tiered log may delete its segments. It first
// checkpoints the recovery point above them: a power failure may restore only some deleted
// segments, and recovery would truncate the log at such a gap.
func (lt *localTier) prepareLocalExpiry() (int64, error) {
	l := lt.l
	if !l.Config().Tiered {
		return 0, l.DropRemote()
	}
	list, start := l.segmentList(), l.StartOffset()
	bound := list[segment.Floor(list, max(l.RemoteEnd(), start))].Base
	if bound == list[0].Base || lt.checkFirstSnapshot() != nil {
		return 0, nil
	}
	if d := l.damage.List(); d.Stale && !d.Lacks(d.StaleFrom, never) {
		return 0, nil // The later snapshots are about to be derived again from the first one.
	}
	if segment.Floor(list, start) > 0 {
		// With an older start offset, the deleted records would seem to be lost after a crash.
		if err := l.CheckpointStartOffset(); err != nil {
			return 0, err
		}
	}
	return bound, l.flushAndCheckpoint()
}

// expireLocalLocked is the end of expire for a tiered log. Of the first n segments, which
// are past local retention, it deletes those below offset deletable that still have a remote copy
// or are below the log start offset. The log start offset does not move.
func (lt *localTier) expireLocalLocked(n int, deletable int64, reason string) error {
	l := lt.l
	list, bound := l.segmentList(), max(l.RemoteEnd(), l.StartOffset())
	if n == len(list) && bound >= l.active().Base {
		// As in Kafka, an expired active segment is rolled so that it can be uploaded.
		if err := l.rollLocked(l.EndOffset()); err != nil {
			return err
		}
		list = l.segmentList()
	}
	for _, r := range l.damage.List().Ranges {
		// The remote copy replaces a damaged first segment, and one that no replica can repair.
		last := segment.Floor(list, r.To-1)
		if (last == 0 || r.NoCopy) && last >= n && last+1 < len(list) && list[last+1].Base <= bound {
			n, reason = last+1, "damaged"
		}
	}
	if n = min(n, segment.Floor(list, min(bound, deletable, l.HighWatermark()))); n == 0 {
		return nil
	}
	next, truncations := list[n].Base, l.truncations.Load()
	// Appends continue during the syncs. The caller's flushMu excludes truncations and rewrites.
	l.mu.Unlock()
	err := lt.saveStateAt(next)
	l.mu.Lock()
	if err != nil || l.truncations.Load() != truncations || next > max(l.RemoteEnd(), l.StartOffset()) {
		return err
	}
	list = l.segmentList()
	l.setSegments(slices.Clone(list[n:]))
	l.damage.Clip(l.LocalStartOffset(), l.EndOffset())
	l.env.log.WithField("partition", l.tp.String()).Infof(
		"Deleting segments with offsets %d to %d from the local log (%s); segments deleted: %d", list[0].Base, next-1, reason, n)
	for gone := range slices.Chunk(list[:n], segmentsPerDeletion) {
		if err := l.discardLocked(gone); err != nil {
			return l.parent.Fail(err)
		}
		l.mu.Unlock() // lets waiting appends pass
		l.mu.Lock()
	}
	return nil
}

// saveStateAt makes durable what the log needs once its first segment is the one at base. The
// caller holds flushMu.
func (lt *localTier) saveStateAt(base int64) error {
	l := lt.l
	if err := l.syncCreationLocked(); err != nil {
		return err
	}
	if err := l.syncLedgerLocked(); err != nil {
		return err
	}
	if err := lt.markTiered(); err != nil {
		return l.fail(err)
	}
	if base > l.StartOffset() && !lt.knowsProducersAt(base) {
		return lt.dropSnapshotsUpTo(base)
	}
	snapshot, err := lt.snapshotAt(base)
	if err != nil {
		return l.readError(err)
	}
	if err := logdir.ReplaceFile(l.env.fs, l.Dir(), snapshotName(base), snapshot); err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, found := slices.BinarySearch(l.mu.snapshots, base); !found {
		l.mu.snapshots = slices.Insert(l.mu.snapshots, i, base)
	}
	return nil
}

// knowsProducersAt reports whether the local files give the producer state at a segment's base
// without a replay that lacks damaged batches.
func (lt *localTier) knowsProducersAt(base int64) bool {
	d := lt.l.damage.List()
	if d.Stale && d.StaleFrom < base {
		return false
	}
	if !d.Lacks(0, base) {
		return true
	}
	return segment.CheckSnapshot(lt.l.env.fs, lt.l.Dir(), base) == nil
}

// dropSnapshotsUpTo durably removes the snapshots after the first segment's, up to base. Once the log
// begins there, it gets that snapshot from remote storage: see LacksFirstSnapshot. The caller holds
// flushMu.
func (lt *localTier) dropSnapshotsUpTo(base int64) error {
	l := lt.l
	if err := l.saveDamageLocked(); err != nil {
		return err
	}
	first := l.segmentList()[0].Base
	dropped := func(o int64) bool { return first < o && o <= base }
	l.mu.Lock()
	all := l.mu.snapshots
	l.mu.snapshots, l.mu.unsynced = slices.DeleteFunc(slices.Clone(all), dropped), slices.DeleteFunc(l.mu.unsynced, dropped)
	l.mu.Unlock()
	for _, o := range all {
		if !dropped(o) {
			continue
		}
		if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(o, fileformat.SnapshotSuffix)); err != nil {
			return l.fail(err)
		}
	}
	return l.fail(l.env.fs.SyncDir(l.Dir()))
}

// markTiered creates the file that tells offline tools why the first segments are absent.
func (lt *localTier) markTiered() error {
	lt.wasTiered.Store(true) // DropRemote may have run since the caller checked
	if lt.markedTiered() {
		return nil
	}
	return logdir.ReplaceFile(lt.l.env.fs, lt.l.Dir(), fileformat.TieredFile, nil)
}

func (lt *localTier) markedTiered() bool {
	_, err := lt.l.env.fs.Stat(lt.l.files.PathOf(fileformat.TieredFile))
	return err == nil
}

// loadTieredStart sets the log start offset of a tiered log that is being loaded.
func (ld *loader) loadTieredStart(plan recovery.FilePlan, epochs leaderepoch.List) error {
	start, local := ld.c.start, ld.l.segmentList()[0].Base
	// Tiering may have been turned on since the last checkpoint, which like Kafka's omits the start
	// offset of an untiered log that begins with its first segment.
	newlyTiered := start < local && !ld.c.startListed && !ld.l.tier.markedTiered()
	if newlyTiered && len(epochs) == 0 {
		start = ld.firstUndeleted(plan)
	} else if newlyTiered && epochs[0].Start <= local {
		start = max(start, epochs[0].Start)
	}
	ld.l.start.Store(start)
	if start >= local {
		return nil
	}
	return ld.l.tier.markTiered()
}

// firstUndeleted returns the base offset of the first segment, or of an earlier one whose loss the
// ledger or an orphaned index shows.
func (ld *loader) firstUndeleted(plan recovery.FilePlan) int64 {
	first := ld.l.segmentList()[0].Base
	deleted := plan.DeletedUpTo(ld.c.start, nil)
	for _, lost := range ld.l.ledger.Segments().Missing(plan.Segments, deleted) {
		first = min(first, lost.From)
	}
	for _, lost := range recovery.LostUnlisted(plan, deleted, nil) {
		first = min(first, lost.From)
	}
	return first
}
