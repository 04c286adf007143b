package commitlog

import (
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/arrival"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/invariants"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/quarantine"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// Log is the log of one partition. Appends, truncations and rolls are serialized; reads take no
// lock.
//
// Package invariants has the lock order, and checks it under its build tag. mu is held while an
// append writes. flushMu is held across an fsync; mu only when a log is truncated, emptied or closed,
// or a transaction index is replaced.
//
// An append publishes its results in an order that keeps lock-free reads consistent: first the
// bytes, then the segment's size, then the log end offset. It publishes the first unstable offset
// before it returns, and so before the high watermark can pass that offset.
type Log struct {
	restored atomic.Pointer[KeptLog] // see Restored
	policy   atomic.Pointer[Policy]  // never modified; nil is the zero Policy

	tp     topicref.TopicPartition
	env    *environment
	parent *logDir
	files  segment.Files

	topicID      atomic.Pointer[topicref.TopicID]
	config       atomic.Pointer[Config]
	configuredMs atomic.Int64                    // when the config last changed
	corrupt      atomic.Pointer[CorruptionError] // recovery found that committed data is damaged
	closed       atomic.Bool
	future       atomic.Bool
	// The log start offset has passed a damaged range. The damage file keeps that range until the start
	// offset is on disk, or a crash would bring the offsets back as a silent gap.
	damageBelowStart atomic.Bool
	// A bit for each periodic task that has the log in its queue (changes.go).
	queuedTasks atomic.Uint32

	// The segments in offset order; the last one is active. The slice is never empty, and its
	// elements never change.
	segments         atomic.Pointer[[]*segment.Segment]
	start            atomic.Int64
	end              atomic.Pointer[Position]
	highWatermarkPos atomic.Pointer[Position]
	// First unstable offset; nil if no transaction is open or has an unreplicated marker.
	firstUnstable atomic.Pointer[Position]
	readCursors   readCursors
	epochs        atomic.Pointer[leaderepoch.List] // replaced under mu
	txnCheck      txnCheck
	recent        atomic.Pointer[recentAppends]
	producerUsage producerUsage
	arrivals      atomic.Pointer[arrival.List] // nil until a batch is late

	// The parts of a log with jobs of their own.
	ledger     ledger.Ledger
	damage     damage.Tracker
	inspector  inspector
	rewriter   rewriter
	quarantine quarantine.Dir
	tier       localTier
	purges     purges

	recovered      Recovery
	recoveredPoint int64 // the checkpointed recovery point from which recovery ran
	recoveredBytes int64 // how many bytes of batches it checked
	loadedEnd      int64 // the log end offset when the log was opened
	// The checkpoints do not describe the log, so it is unknown whether it was ever compacted.
	lacksCheckpoints bool
	lossAccepted     atomic.Bool
	// committedBeforeLoss is the offset known to have been committed before a crash, if recovery
	// ended below it. It stays in the high watermark checkpoint, so that another restart does not
	// forget the loss, until the replica continues from its shorter log as leader or follower.
	committedBeforeLoss atomic.Int64
	presumedHigh        atomic.Int64 // see PresumedHighWatermark; 0 once a leader has set the real one
	recoveryPoint       atomic.Int64
	lastFlush           atomic.Int64             // time of the last flush, in ms
	resumePoint         atomic.Pointer[Position] // nil if there is none; see resume_point.go
	resumeWait          resumeWait
	// Counts truncations, so that a concurrent flush or cleaning notices one.
	truncations atomic.Int64
	// During a truncation, the offset at which a crash could leave the log's end; else nil.
	truncatingTo atomic.Pointer[int64]
	// The cleaner's checkpoint: the log is compacted below this offset. It is noOffset if the log
	// was never compacted.
	cleanerCheckpoint atomic.Int64
	cleaning          cleaningState
	// A complete recopy that is about to replace the log. The cleaner's checkpoint then omits the log.
	replacement  atomic.Pointer[Recopy]
	dirNeedsSync atomic.Bool // files were created or removed, and the directory is not synced yet
	// There is a gap between segments above the checkpointed recovery point.
	unflushedGaps    atomic.Bool
	creationUnsynced atomic.Bool // the log is new, and none of its files is synced yet
	// Set while completed transactions wait for the high watermark to pass their markers.
	hasUnreplicatedTxns atomic.Bool

	// offsetsMu serializes changes of the start offset and high watermark, and decreases of the end
	// offset.
	offsetsMu invariants.Mutex[invariants.Offsets]

	flushMu invariants.Mutex[invariants.Flush]

	mu struct {
		invariants.Mutex[invariants.Log]
		producers producerstate.State
		snapshots []int64 // offsets of the producer snapshot files, in order
		unsynced  []int64 // offsets of the snapshots that are not synced yet
		warned    bool    // the warning about future timestamps has been logged
		// The log is being loaded after a crash, and does not have the presumed arrivals yet.
		lacksArrivals bool
	}
}

// TP returns the log's topic and partition.
func (l *Log) TP() topicref.TopicPartition { return l.tp }

// Dir returns the partition's directory.
func (l *Log) Dir() string { return *l.files.Path.Load() }

// ParentDir returns the log directory that the partition's directory is in.
func (l *Log) ParentDir() string { return l.parent.Path }

// IsIn reports whether the log is in a log directory. The path need not be clean.
func (l *Log) IsIn(dir string) bool { return l.parent.Path == filepath.Clean(dir) }

// IsFuture reports whether this is a future replica, which will replace the current log.
func (l *Log) IsFuture() bool { return l.future.Load() }

// Config returns the log's config. The caller must not modify it; see SetConfig.
func (l *Log) Config() *Config { return l.config.Load() }

// Limits returns the limits for decompressing a batch of this log.
func (l *Log) Limits() record.Limits { return l.env.storedLimits }

// SetConfig replaces the log's config.
func (l *Log) SetConfig(c Config) { l.setConfig(l.env.configs.share(c)) }

func (l *Log) setConfig(c *Config) {
	if l.Config().Tiered {
		l.tier.wasTiered.Store(true)
	} else {
		l.tier.remoteEnd.Store(0) // the objects of an earlier time as a tiered log may be deleted
	}
	if old := l.config.Swap(c); old != c {
		if *old != *c {
			l.configuredMs.Store(l.env.nowMs())
		}
		l.queueForAllTasks()
	}
}

// Err returns nil if the log is usable. It returns KAFKA_STORAGE_ERROR if the log directory has
// failed, recovery found corruption, or the log is closed.
func (l *Log) Err() error {
	if err := l.parent.Err(); err != nil {
		return err
	}
	if c := l.corrupt.Load(); c != nil {
		return c
	}
	if l.closed.Load() {
		return fmt.Errorf("%w: the log of %s is closed", kerr.KafkaStorageError, l.tp)
	}
	return nil
}

// Size is the number of bytes in all segments.
func (l *Log) Size() int64 {
	var size int64
	for _, s := range l.segmentList() {
		size += s.Size.Load()
	}
	return size
}

// Segments is the number of segments.
func (l *Log) Segments() int { return len(l.segmentList()) }

func (l *Log) segmentList() []*segment.Segment { return *l.segments.Load() }

func (l *Log) active() *segment.Segment {
	list := l.segmentList()
	return list[len(list)-1]
}

func (l *Log) segmentPath(base int64, suffix string) string {
	return filepath.Join(l.Dir(), fileformat.FileName(base, suffix))
}

func (l *Log) warnf(format string, args ...any) {
	l.env.log.WithField("partition", l.tp.String()).Warnf(format, args...)
}
