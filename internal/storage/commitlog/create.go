package commitlog

import (
	"errors"
	"os"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Creating a log. The new files are not synced when they are created, but before the first append.

// newLog returns an empty log, without touching any file.
func newLog(env *environment, parent *logDir, tp topicref.TopicPartition, dir string, c Config) *Log {
	l := &Log{tp: tp, env: env, parent: parent}
	l.ledger.Dir = &l.files.Dir
	l.damage.Init(logView{l}, &env.damage.Counters)
	l.quarantine.Init(logView{l}, &l.damage, &parent.quarantines)
	l.inspector.l, l.rewriter.l, l.tier.l, l.txnCheck.l, l.cleaning.l = l, l, l, l, l
	// Mark the log as already queued for all periodic tasks, so that none visits it before
	// startTasks is called.
	l.queuedTasks.Store(uint32(allTasks))
	l.files.FS, l.files.Cache, l.files.Damage, l.files.Log = env.fs, env.files, &l.damage, logView{l}
	l.files.Path.Store(&dir)
	l.config.Store(env.configs.share(c))
	s := segment.Empty(&l.files, 0, env.nowMs())
	s.Jitter = jitter(tp, 0, &c)
	l.segments.Store(&[]*segment.Segment{s})
	l.end.Store(&zeroPosition)
	l.highWatermarkPos.Store(&zeroPosition)
	l.lastFlush.Store(env.nowMs())
	l.cleanerCheckpoint.Store(noOffset)
	return l
}

// zeroPosition is the log end position that all logs without appends share.
var zeroPosition Position

// create creates the files of a new log, whose directory exists. Nothing is synced before the first
// append (syncCreation): a broker that gets thousands of new replicas would wait for tens of
// thousands of fsyncs, and an empty log lost in a power failure is simply created again.
//
// The segment's files are not created before that append either, unless the directory already
// existed and may contain files with those names. Like Kafka, load treats a directory without
// segments as an empty log.
func (l *Log) create(id topicref.TopicID, dirExisted bool) error {
	if !id.IsZero() {
		f, err := l.env.fs.OpenFile(l.files.PathOf(fileformat.PartitionMetadataFile), openCreate|os.O_TRUNC, 0o644)
		if err != nil {
			return err
		}
		if err := errors.Join(f.Append(fileformat.EncodePartitionMetadata(id)), f.Close()); err != nil {
			return err
		}
		l.topicID.Store(&id)
	}
	if !dirExisted {
		l.active().NotCreated.Store(true)
	} else if err := l.active().CreateFiles(); err != nil {
		return err
	}
	l.creationUnsynced.Store(true)
	l.dirNeedsSync.Store(true)
	return nil
}

// IsCreationUnsynced reports whether the next append first waits for the syncs of the log's creation.
func (l *Log) IsCreationUnsynced() bool { return l.creationUnsynced.Load() }

// syncCreation makes the creation of the log durable. The topic id is synced before any data, so
// that data is never found without it (H36).
func (l *Log) syncCreation() error {
	if !l.creationUnsynced.Load() {
		return nil
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	return l.syncCreationLocked()
}

// syncCreationLocked is syncCreation for a caller that holds flushMu.
func (l *Log) syncCreationLocked() error {
	if !l.creationUnsynced.Load() {
		return nil
	}
	if s := l.segmentList()[0]; s.NotCreated.Load() {
		if err := l.Err(); err != nil {
			return err // a closed log's directory may belong to another log by now
		}
		if err := s.CreateFiles(); err != nil {
			return l.parent.Fail(err)
		}
	}
	if !l.TopicID().IsZero() {
		f, err := l.env.fs.OpenFile(l.files.PathOf(fileformat.PartitionMetadataFile), os.O_RDWR, 0)
		if err != nil {
			return l.parent.Fail(err)
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return l.parent.Fail(err)
		}
	}
	l.recordTopicID()
	if err := errors.Join(l.env.fs.SyncDir(l.Dir()), l.env.fs.SyncDir(l.parent.Path)); err != nil {
		return l.parent.Fail(err)
	}
	l.creationUnsynced.Store(false)
	l.queueForAllTasks()
	return nil
}

// openCreate are the flags to open a file for reading and writing, creating it if necessary.
const openCreate = os.O_RDWR | os.O_CREATE
