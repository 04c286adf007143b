package commitlog

import (
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// environment is what all logs of a manager share.
type environment struct {
	fs           vfs.FS
	space        DiskSpace // may be nil
	now          func() time.Time
	log          *logrus.Entry
	files        *filecache.Cache
	limits       record.Limits // for batches from clients
	storedLimits record.Limits // for batches that are already in a log
	expirationMs atomic.Int64  // producer.id.expiration.ms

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

// producerExpiry returns the rule by which producers are forgotten now.
func (e *environment) producerExpiry() producerstate.Expiry {
	return producerstate.Expiry{NowMs: e.nowMs(), AfterMs: e.expirationMs.Load()}
}

// logView is a log as the packages under internal/ see it.
type logView struct{ *Log }

func (v logView) IndexInterval() int64 { return int64(v.Config().IndexInterval) }

func (v logView) Name() string              { return v.tp.String() }
func (v logView) Logger() *logrus.Entry     { return v.env.log.WithField("partition", v.Name()) }
func (v logView) Now() time.Time            { return v.env.now() }
func (v logView) FS() vfs.FS                { return v.env.fs }
func (v logView) PathOf(name string) string { return v.files.PathOf(name) }
func (v logView) MayBeCompacted() bool      { return v.mayBeCompacted() }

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
