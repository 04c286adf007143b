package commitlog

import (
	"errors"
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// segmentRetentionInfo describes a segment for retention.
type segmentRetentionInfo struct {
	next int64 // base offset of the segment after it, the log's end for the last one
	size int64
	// The time in ms from which retention counts; see expiryTime.
	time int64
	last bool
}

// countDeletable returns how many of the oldest segments have to be deleted, and the reason for the
// broker's log. It never includes a segment with offsets at or after the high watermark (H41), or
// an empty last segment.
func countDeletable(segments []segmentRetentionInfo, c *Config, start, high, nowMs int64) (n int, reason string) {
	total := int64(0)
	for _, s := range segments {
		total += s.size
	}
	over := int64(-1)
	if c.CleanupDelete && c.RetentionBytes >= 0 {
		over = total - c.RetentionBytes
	}
	bySize, byTime := "retention.bytes exceeded", "retention.ms exceeded"
	if c.Tiered {
		bySize, byTime = "local.retention.bytes exceeded", "local.retention.ms exceeded"
	}
	for _, s := range segments {
		why := ""
		switch {
		case !s.last && s.next <= start:
			why = "below the log start offset"
		case over >= s.size && over >= 0:
			why = bySize
		case c.pastRetention(s.time, nowMs):
			why = byTime
		}
		if why == "" || s.next > high || s.last && s.size == 0 {
			break
		}
		if reason == "" {
			reason = why
		}
		over -= s.size
		n++
	}
	return n, reason
}

func (c *Config) deletesByTime() bool { return c.CleanupDelete && c.RetentionMs >= 0 }

// pastRetention reports whether retention.ms deletes a segment whose newest record has this time.
func (c *Config) pastRetention(timeMs, nowMs int64) bool {
	return c.deletesByTime() && nowMs-timeMs > c.RetentionMs
}

// expiresWithSource reports whether retention only frees what a mirror's source has deleted. The local
// retention of a tiered log deletes no record, so it applies to a copy too.
func expiresWithSource(l *Log, c *Config) bool { return l.FollowsSource() && !c.Tiered }

// retentionConfig returns the config by which the log's local segments expire.
func (l *Log) retentionConfig() Config {
	c := l.Config().localRetention()
	if l.IsFuture() || l.IsFrozen() {
		c.CleanupDelete = false // a future log follows the start offset of the current log
	}
	return c
}

// retentionFactsLocked returns the arguments of countDeletable for a log's segments.
func retentionFactsLocked(l *Log, list []*segment.Segment, nowMs int64) ([]segmentRetentionInfo, Config, error) {
	c := l.retentionConfig()
	facts := make([]segmentRetentionInfo, len(list))
	for i, s := range list {
		facts[i] = segmentRetentionInfo{next: l.EndOffset(), size: s.Size.Load(), last: i == len(list)-1}
		if !facts[i].last {
			facts[i].next = list[i+1].Base
		} else if facts[i].size > 0 && l.env.isFull(l.parent) {
			facts[i].last = false // no append will roll it, so DeleteRecords could not free it
		}
		if needTime := c.CleanupDelete && c.RetentionMs >= 0 && (i == 0 || nowMs-facts[i-1].time > c.RetentionMs); !needTime {
			// Deletion stops at an earlier segment, so this one's timestamp need not be loaded.
			facts[i].time = nowMs
			continue
		}
		t, err := l.tier.expiryTime(list, i, nowMs)
		if err != nil {
			return nil, c, err
		}
		facts[i].time = t
	}
	return facts, c, nil
}

// expiry is the deletion of the segments below an offset that the log start offset has reached. It
// waits until that start offset is checkpointed: if the topic is tiered after a crash, the log
// cannot derive it from its first segment, and the deleted offsets would seem to be lost.
type expiry struct {
	below  int64 // 0: nothing to delete
	reason string
}

// expire advances the log start offset over the segments that are past retention, and returns their
// deletion, also with an error. A tiered log deletes its local segments at once.
func (l *Log) expire(nowMs int64) (expiry, error) {
	deletable, err := l.tier.prepareLocalExpiry()
	if err != nil {
		return expiry{}, err
	}
	l.flushMu.Lock() // keeps the cleaner from replacing segments meanwhile
	defer l.flushMu.Unlock()
	if err := l.lowerArrivals(); err != nil {
		return expiry{}, err
	}
	if err := l.loadExpiryTimes(nowMs); err != nil {
		return expiry{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return expiry{}, err
	}
	list := l.segmentList()
	facts, c, err := retentionFactsLocked(l, list, nowMs)
	if err != nil {
		return expiry{}, l.readError(err)
	}
	limit := l.HighWatermark()
	if expiresWithSource(l, &c) {
		limit = min(limit, l.StartOffset())
	}
	n, reason := countDeletable(facts, &c, l.StartOffset(), limit, nowMs)
	if c.Tiered {
		return expiry{}, l.tier.expireLocalLocked(n, deletable, reason)
	}
	if n == 0 {
		return expiry{}, nil
	}
	// Check for a lost segment after the expired ones. The log start offset must not skip it, since
	// its records may not have expired.
	var gap error
	if next := facts[n-1].next; n < len(list) && next > l.StartOffset() {
		if gap = l.readError(l.inspector.checkGapAfter(list[n-1], next)); gap != nil {
			n-- // still delete the earlier segments: the repair may need the disk space
		}
	}
	if n == 0 {
		return expiry{}, gap
	}
	if n == len(list) {
		if err := l.rollLocked(l.EndOffset()); err != nil {
			return expiry{}, err
		}
	}
	below := l.segmentList()[n].Base
	regular := l.regularStart(list, facts, &c, limit, nowMs)
	if _, err := l.advanceStartLocked(below); err != nil {
		return expiry{}, errors.Join(gap, err)
	}
	l.ReportEarlyExpiry(regular, below)
	return expiry{below, reason}, gap
}

// loadExpiryTimes loads the timestamps of the expired segments, so that appends do not wait for
// those reads. The caller holds flushMu.
func (l *Log) loadExpiryTimes(nowMs int64) error {
	c, list := l.retentionConfig(), l.segmentList()
	if l.Err() != nil || !c.CleanupDelete || c.RetentionMs < 0 {
		return nil
	}
	for i, s := range list {
		// A time index that has lost entries makes a segment seem older than it is.
		if err := l.inspector.ensureTimeIndexed(s, nowMs-c.RetentionMs); err != nil {
			return l.readError(err)
		}
		if i == len(list)-1 {
			break // the time of the active segment changes with appends
		}
		t, err := l.tier.expiryTime(list, i, nowMs)
		if err != nil {
			return l.readError(err)
		}
		if nowMs-t <= c.RetentionMs {
			break
		}
	}
	return nil
}

// retentionDue returns when the oldest segment exceeds retention.ms. No other segment can be
// deleted before it.
func (l *Log) retentionDue() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, list := l.Config().localRetention(), l.segmentList()
	if l.IsFrozen() || l.hasFutureArrival() {
		return dueAtNextRun
	}
	if !c.CleanupDelete || c.RetentionMs < 0 || l.IsFuture() || len(list) == 1 && list[0].Size.Load() == 0 {
		return never
	}
	t, err := l.tier.expiryTime(list, 0, l.env.expiryMs())
	if err != nil {
		return dueAtNextRun
	}
	return millis.After(t, c.RetentionMs)
}

// retentionTime returns the timestamp from which retention.ms counts for the i'th segment. If the
// segment lacks records because of damage, their age is unknown, so the segment counts as no older
// than the next one.
func (l *Log) retentionTime(list []*segment.Segment, i int) (int64, error) {
	if i+1 < len(list) && l.damage.List().Lacks(list[i].Base, list[i+1].Base) {
		own, err := list[i].LargestTimestamp()
		next, nextErr := l.retentionTime(list, i+1)
		return max(own.Timestamp, next), errors.Join(err, nextErr)
	}
	return list[i].RetentionTime()
}

// deleteExpired carries out an expiry, once the log start offset is checkpointed. It also does so if
// the disk was too full for that checkpoint, since nothing else would free it.
func (l *Log) deleteExpired(e expiry) error {
	first, deleted := l.segmentList()[0].Base, 0
	for {
		n, err := l.deleteOldest(e.below)
		deleted += n
		if n == segmentsPerDeletion && err == nil {
			continue
		}
		if deleted > 0 {
			l.env.log.WithField("partition", l.tp.String()).Infof(
				"Deleting segments with offsets %d to %d (%s); segments deleted: %d", first, l.segmentList()[0].Base-1, e.reason, deleted)
		}
		return err
	}
}

// segmentsPerDeletion is how many segments are discarded before appends get the log's lock again.
const segmentsPerDeletion = 16

// deleteOldest deletes up to segmentsPerDeletion segments below an offset, and returns their number.
func (l *Log) deleteOldest(below int64) (int, error) {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil && (!l.parent.Full() || l.closed.Load()) {
		return 0, err
	}
	list := l.segmentList()
	n := segment.Floor(list, min(below, l.StartOffset())) // the log may have been truncated meanwhile
	n = min(n, segmentsPerDeletion)
	if n == 0 {
		return 0, nil
	}
	l.setSegments(list[n:])
	return n, l.parent.Fail(l.discardLocked(list[:n]))
}

// discardLocked renames the files and snapshots of segments that were removed from the log, and
// schedules their deletion. A reader that holds a range of one can continue to read it.
func (l *Log) discardLocked(gone []*segment.Segment) error {
	var names []string
	rename := func(name string) error {
		from := l.files.PathOf(name)
		if _, err := l.env.fs.Stat(from); err != nil {
			return nil // most segments have no .txnindex, and some have no snapshot
		}
		if err := l.env.fs.Rename(from, from+fileformat.DeletedSuffix); err != nil {
			return err
		}
		names = append(names, name+fileformat.DeletedSuffix)
		return nil
	}
	for _, s := range gone {
		// Load the transaction index for readers that still hold a range: once the file is renamed,
		// no transaction would seem aborted.
		_, _ = s.AbortedList()
		for _, suffix := range fileformat.SegmentSuffixes {
			if err := rename(fileformat.FileName(s.Base, suffix)); err != nil {
				return err
			}
		}
		if i, found := slices.BinarySearch(l.mu.snapshots, s.Base); found {
			if err := rename(fileformat.FileName(s.Base, fileformat.SnapshotSuffix)); err != nil {
				return err
			}
			l.mu.snapshots = withoutIndex(l.mu.snapshots, i)
		}
		s.CloseWhenIdle()
	}
	l.dirNeedsSync.Store(true)
	l.env.removeLater(l, l.Config().FileDeleteDelayMs, names)
	return nil
}

// withoutIndex removes an element and leaves the given slice unchanged. It copies nothing for the first
// and the last one, which are those that retention and truncation remove.
func withoutIndex(offsets []int64, i int) []int64 {
	if i == 0 {
		return offsets[1:]
	}
	return append(offsets[:i:i], offsets[i+1:]...)
}

// flushDue returns when flush.ms requires the next flush.
func (l *Log) flushDue() int64 {
	if l.EndOffset() <= l.RecoveryPoint() {
		return never
	}
	return millis.After(l.lastFlush.Load(), l.Config().FlushMs)
}
