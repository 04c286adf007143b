package commitlog

import (
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/clusterclock"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// environment is what all logs of a manager share.
type environment struct {
	fs           vfs.FS
	space        DiskSpace // may be nil
	now          func() time.Time
	clock        *clusterclock.Clock // may be nil
	log          *logrus.Entry
	files        *filecache.Cache
	limits       record.Limits // for batches from clients
	storedLimits record.Limits // for batches that are already in a log
	expirationMs atomic.Int64  // producer.id.expiration.ms

	ignoresArrivals atomic.Bool // see Manager.CountFromArrival
	earlyExpiries   earlyExpiries

	// flushSoon flushes sealed segments in the background.
	flushSoon func(l *Log)
	// removeLater deletes files of a log after a delay, even if its directory is renamed.
	removeLater func(l *Log, delayMs int64, names []string)

	// These functions write a checkpoint file of the log directory synchronously.
	checkpointFlushed  func(l *Log) error // writes the recovery point
	ensureCheckpointed func(l *Log) error // writes the recovery point if the file lacks the log
	checkpointLowered  func(l *Log) error // writes offsets that decreased, before the next append
	checkpointStart    func(l *Log) error // writes the log start offset
	checkpointCleaned  func(l *Log) error // writes the cleaner's checkpoint
	writeStart         func(l *Log) error // checkpointStart, for a caller that holds flushMu

	damage   damageRegistry
	stopping atomic.Bool // set at shutdown, so that damage scans and repairs end early
	configs  sharedConfigs
	metrics  logMetrics
}

func (e *environment) nowMs() int64 { return e.now().UnixMilli() }

// expiryMs returns the time by which stored data expires.
func (e *environment) expiryMs() int64 { return e.clock.Expiry(e.nowMs()) }

// stampMs returns the time to store with data that expires.
func (e *environment) stampMs() int64 { return e.clock.Stamp(e.nowMs()) }

// logView is a log as the packages under internal/ see it.
type logView struct{ *Log }

func (v logView) IndexInterval() int64 { return int64(v.Config().IndexInterval) }

func (v logView) Name() string              { return v.tp.String() }
func (v logView) Logger() *logrus.Entry     { return v.env.log.WithField("partition", v.Name()) }
func (v logView) Now() time.Time            { return v.env.now() }
func (v logView) FS() vfs.FS                { return v.env.fs }
func (v logView) PathOf(name string) string { return v.files.PathOf(name) }
func (v logView) MayBeCompacted() bool      { return v.mayBeCompacted() }

func (v logView) StampTime() time.Time  { return time.UnixMilli(v.env.stampMs()) }
func (v logView) ExpiryTime() time.Time { return time.UnixMilli(v.env.expiryMs()) }

func (v logView) RequireSpace(bytes int64) error { return v.env.requireSpace(v.parent, bytes) }

func (v logView) SegmentBase(offset int64) int64 {
	list := v.segmentList()
	return list[segment.Floor(list, offset)].Base
}

func (v logView) SegmentList() []*segment.Segment { return v.segmentList() }
func (v logView) History() *leaderepoch.History   { return v.history() }
func (v logView) EpochList() leaderepoch.List     { return v.epochList() }

func (v logView) RequireFreeSpace(bytes int64) error { return v.rewriter.requireFreeSpace(bytes) }

func (v logView) IsCompactedAt(offset int64) bool {
	return !v.tiered() && (v.Config().CleanupCompact || offset < v.cleanerCheckpoint.Load())
}
