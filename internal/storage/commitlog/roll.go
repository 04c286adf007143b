package commitlog

import (
	"errors"
	"hash/fnv"
	"io/fs"
	"math"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// rollInputs is the input for deciding whether an append rolls a new segment.
type rollInputs struct {
	base, size int64
	// Largest timestamp of the segment's first batch; noRollTime when it is empty.
	firstTime    int64
	created, now int64 // the segment's creation time and the current time, in ms
	offsets      int   // entries in the offset index; times counts those in the time index
	times        int
	appended     int64 // size of the append, in bytes
	maxTime      int64 // largest timestamp of the append
	lastOffset   int64
	lateFor      int64 // if the append is late (arrivals.go), the segment's age in ms
}

func rollInputsOf(s *segment.Segment, entries []segment.AppendEntry, bytes, nowMs int64) (rollInputs, error) {
	first, err := s.FirstTime()
	if err != nil {
		return rollInputs{}, err
	}
	f := rollInputs{
		base: s.Base, size: s.Size.Load(), firstTime: first, created: s.Created, now: nowMs,
		offsets:  s.Offsets.View.Load().Entries(segmentindex.OffsetEntryBytes),
		times:    s.Times.View.Load().Entries(segmentindex.TimeEntryBytes),
		appended: bytes, maxTime: record.NoTimestamp, lastOffset: entries[len(entries)-1].Last,
	}
	for i := range entries {
		f.maxTime = max(f.maxTime, entries[i].MaxTime)
	}
	return f, nil
}

// shouldRoll reports whether to roll. segment.ms is measured in record timestamps, from the
// segment's first batch to this append. So a follower that catches up rolls where the leader did,
// and a jump of the system clock causes no roll (BR-050). The segment's age counts only for records
// without timestamps and for late ones, whose timestamps may hardly advance. An empty segment is
// rolled only if an offset would overflow relative to its base (BR-074).
func (f rollInputs) shouldRoll(c *Config, jitterMs int64) bool {
	if f.lastOffset-f.base > math.MaxInt32 {
		return true
	}
	if f.size == 0 {
		return false
	}
	waited := f.now - f.created
	if f.firstTime >= 0 {
		waited = max(f.maxTime-f.firstTime, f.lateFor)
	}
	return f.size > int64(c.SegmentBytes)-f.appended ||
		waited > c.maxSegmentMs()-jitterMs ||
		f.offsets >= int(c.SegmentIndexBytes)/segmentindex.OffsetEntryBytes ||
		f.times >= int(c.SegmentIndexBytes)/segmentindex.TimeEntryBytes-1
}

// maxSegmentMs is the longest time that records may stay in the active segment, which is never
// compacted.
func (c *Config) maxSegmentMs() int64 {
	if c.CleanupCompact && c.MaxCompactionLagMs > 0 {
		return min(c.SegmentMs, c.MaxCompactionLagMs)
	}
	return c.SegmentMs
}

// jitter spreads the rolls of partitions that began together. It depends on the partition and
// segment only, so that it needs no random source and stays the same over a restart.
func jitter(tp topicref.TopicPartition, base int64, c *Config) int64 {
	bound := min(c.SegmentJitterMs, c.maxSegmentMs())
	if bound <= 0 {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(tp.String()))
	_, _ = h.Write([]byte(fileformat.FileName(base, "")))
	return int64(h.Sum64()>>1) % bound
}

// Roll rolls a new active segment, unless the present one is empty.
func (l *Log) Roll() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil || l.active().Size.Load() == 0 {
		return err
	}
	return l.rollLocked(l.EndOffset())
}

// rollLocked rolls a new active segment at base. The old segment is flushed in the background, and
// the recovery point advances only then.
func (l *Log) rollLocked(base int64) error {
	// Before its first roll, a log needs a line in the recovery point checkpoint (gaps.go). Later
	// rolls skip this, and so never wait for the checkpoint lock.
	if l.Segments() == 1 {
		if err := l.env.ensureCheckpointed(l); err != nil {
			return err
		}
	}
	old := l.active()
	if err := old.Seal(); err != nil {
		return l.fail(err)
	}
	c := l.Config()
	s, err := segment.Create(&l.files, base, l.env.nowMs())
	if err != nil {
		return l.fail(err)
	}
	s.Jitter = jitter(l.tp, base, c)
	l.dirNeedsSync.Store(true)
	l.mu.producers.End = base
	if err := l.takeSnapshotLocked(); err != nil {
		return l.parent.Fail(err)
	}
	old.End.CompareAndSwap(noOffset, max(old.Base, l.EndOffset()))
	l.addSegmentLocked(s)
	if base > l.EndOffset() {
		l.unflushedGaps.Store(true)
	}
	l.moveEndLocked(Position{l.EndOffset(), base, 0})
	l.env.flushSoon(l)
	l.env.log.WithField("partition", l.tp.String()).Infof("Rolled new log segment at offset %d", base)
	return nil
}

// moveEndLocked sets the position of the log end, and of the high watermark if that is at the end.
func (l *Log) moveEndLocked(end Position) {
	l.offsetsMu.Lock()
	defer l.offsetsMu.Unlock()
	l.end.Store(&end)
	if l.highWatermarkPos.Load().Offset >= end.Offset {
		l.highWatermarkPos.Store(&end)
	}
	l.queueForAllTasks()
}

// takeSnapshotLocked writes a producer snapshot at the state's end offset, unless one exists. It
// does not sync: the CRC reveals a torn snapshot, which can be rebuilt from the log.
func (l *Log) takeSnapshotLocked() error {
	if !l.needsSnapshotLocked() {
		return nil
	}
	p := &l.mu.producers
	if err := segment.WriteSnapshot(l.env.fs, l.segmentPath(p.End, fileformat.SnapshotSuffix), p.View()); err != nil {
		return err
	}
	l.addSnapshotLocked(p.End)
	return nil
}

// needsSnapshotLocked reports whether a snapshot at the producer state's end offset is to be written.
func (l *Log) needsSnapshotLocked() bool {
	end, last := l.mu.producers.End, int64(0)
	if n := len(l.mu.snapshots); n > 0 {
		last = l.mu.snapshots[n-1]
	}
	if base := l.segmentList()[0].Base; end == base && base > l.StartOffset() && l.Config().Tiered {
		return false // it would hide that this snapshot is lost: see LacksFirstSnapshot
	}
	return end > last
}

// addSnapshotLocked notes a new snapshot file, which the next flush syncs.
func (l *Log) addSnapshotLocked(offset int64) {
	l.dirNeedsSync.Store(true)
	i, _ := slices.BinarySearch(l.mu.snapshots, offset)
	l.mu.snapshots = slices.Insert(l.mu.snapshots, i, offset)
	l.mu.unsynced = append(l.mu.unsynced, offset)
}

// Flush makes everything appended so far durable and moves the recovery point to the end.
func (l *Log) Flush() error { return l.flushTo(l.EndOffset, (*segment.Segment).Sync) }

// flushSealed makes everything but the active segment durable.
func (l *Log) flushSealed() error {
	return l.flushTo(func() int64 { return l.active().Base }, (*segment.Segment).Sync)
}

// flushTo flushes the log below the offset that bound returns, and advances the recovery point to
// that offset, while appends continue. It syncs in this order: the ledger (recovery trusts it
// below the recovery point), batches and indexes, snapshots, arrival times, the directory. The
// function active syncs the active segment. It may skip that segment's indexes, which change with
// every batch and can be rebuilt.
func (l *Log) flushTo(bound func() int64, active func(*segment.Segment) error) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	return l.flushLocked(bound, active)
}

// flushLocked is flushTo for a caller that holds flushMu.
func (l *Log) flushLocked(bound func() int64, active func(*segment.Segment) error) error {
	if err := l.Err(); err != nil {
		return err
	}
	if err := l.syncCreationLocked(); err != nil {
		return err
	}
	truncations := l.truncations.Load()
	end := bound()
	if err := l.syncLedgerLocked(); err != nil {
		return err
	}
	if end <= l.RecoveryPoint() && !l.dirNeedsSync.Load() {
		return nil
	}
	defer l.queueForAllTasks()
	defer l.env.metrics.flushedSince(time.Now())
	list := l.segmentList()
	// Start one offset below the recovery point. If the recovery point reached a segment's end
	// while that segment was still active, the segment's indexes are not synced yet.
	for i := segment.Floor(list, l.RecoveryPoint()-1); i < len(list) && list[i].Base < end; i++ {
		sync := (*segment.Segment).SyncAll
		if i == len(list)-1 {
			sync = active
		}
		if err := sync(list[i]); err != nil {
			if l.truncations.Load() != truncations && errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return l.fail(err)
		}
	}
	if err := l.syncSnapshots(); err != nil {
		return l.parent.Fail(err)
	}
	if err := l.saveArrivals(); err != nil {
		return l.fail(err)
	}
	if l.dirNeedsSync.Swap(false) {
		if err := l.env.fs.SyncDir(l.Dir()); err != nil {
			return l.parent.Fail(err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncations.Load() == truncations && end > l.RecoveryPoint() {
		l.recoveryPoint.Store(end)
	}
	l.lastFlush.Store(l.env.nowMs())
	return nil
}

func (l *Log) syncSnapshots() error {
	l.mu.Lock()
	offsets := l.mu.unsynced
	l.mu.unsynced = nil
	l.mu.Unlock()
	for _, o := range offsets {
		if err := logdir.SyncIfExists(l.env.fs, l.segmentPath(o, fileformat.SnapshotSuffix)); err != nil {
			return err
		}
	}
	return nil
}
