package commitlog

import (
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/commitlog/internal/filecache"
	"barnabas/broker/record"
	"barnabas/broker/vfs"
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
	// The two halves of checkpointStart. The second is called with flushMu held.
	prepareStartOffsets func(l *Log)
	writeStart          func(l *Log) error

	damage   damageRegistry
	stopping atomic.Bool // set at shutdown, so that damage scans and repairs end early
	configs  sharedConfigs
	metrics  logMetrics
}

func (e *environment) nowMs() int64 { return e.now().UnixMilli() }

// logFiles is the directory in which a log's segments open their files, with a pointer to that log.
type logFiles struct {
	filecache.Dir
	renaming atomic.Bool // set while Path may be outdated
	log      *Log
}
