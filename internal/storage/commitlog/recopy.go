package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// A recopy fetches a log again, if it cannot go on from where it ends (purges.go).
//
// The new copy is a Log beside the old one, which stays the partition's log until the copy is complete.
// So elections and repairs still find the old records. The copy's directory has the name of a deleted
// log, so that any broker deletes it after a restart. Until it is complete, the copy therefore needs no
// sync and no checkpoint, and its errors do not concern the log directory.
//
// A complete copy takes over in four steps, of which many recopies share the second and the fourth:
//
//  1. Recopy.Sync makes the copy durable.
//  2. Manager.PrepareReplacements drops the old log's line from the cleaner's checkpoint.
//  3. Recopy.Replace renames both logs.
//  4. Manager.CheckpointReplacements writes the other checkpoints. Only then may the log be appended to.

// Recopy is the new copy of a log.
type Recopy struct {
	m         *Manager
	old, next *Log
	dir       string // the copy's directory before its rename
	disk      *logdir.DeferredSyncs

	mu sync.Mutex // keeps files from being created in a discarded copy; not held across a sync
}

// BeginRecopy returns an empty copy that starts at an offset.
func (m *Manager) BeginRecopy(old *Log, start int64) (*Recopy, error) {
	name, err := fileformat.DirName(old.tp.Topic, old.tp.Partition, fileformat.DeletedDir)
	if err = errors.Join(err, old.Err()); err != nil {
		return nil, err
	}
	next := newLog(m.env, old.parent, old.tp, filepath.Join(old.parent.Path, name), *old.Config())
	r := &Recopy{m: m, old: old, next: next, dir: next.Dir(), disk: logdir.DeferSyncs(m.cfg.FS)}
	next.env, next.files.FS = m.env.detached(r.disk), r.disk
	next.parent = &logDir{Health: logdir.Health{Path: old.parent.Path}}
	if err := r.create(start); err != nil {
		r.Discard()
		return nil, err
	}
	return r, nil
}

// create leaves out the topic id: Kafka loads a deleted log before it removes it, and fails the log
// directory if a power failure has left an empty partition.metadata.
func (r *Recopy) create(start int64) error {
	if err := r.disk.MkdirAll(r.dir, 0o750); err != nil {
		return err
	}
	if err := r.next.create(topicref.TopicID{}, false); err != nil {
		return err
	}
	if err := r.next.syncCreation(); err != nil || start == 0 {
		return err
	}
	return r.next.TruncateFullyAndStartAt(start, noOffset)
}

// detached returns an environment for a log that no checkpoint lists, and no background work visits.
func (e *environment) detached(disk *logdir.DeferredSyncs) *environment {
	nothing := func(*Log) error { return nil }
	remove := func(l *Log, _ int64, names []string) { // at once, since nothing reads the log
		for _, name := range names {
			_ = l.parent.Fail(logdir.RemoveIfExists(disk, l.files.PathOf(name)))
		}
	}
	d := &environment{
		fs: disk, space: e.space, now: e.now, clock: e.clock, log: e.log, files: e.files, limits: e.limits, storedLimits: e.storedLimits,
		flushSoon: func(*Log) {}, removeLater: remove,
		checkpointFlushed: nothing, ensureCheckpointed: nothing, checkpointLowered: nothing,
		checkpointStart: nothing, checkpointCleaned: nothing, writeStart: nothing,
	}
	d.expirationMs.Store(e.expirationMs.Load())
	return d
}

// Log returns the copy, for appends.
func (r *Recopy) Log() *Log { return r.next }

// Check returns an error if the copy's directory is gone. Appends to its open files would still succeed.
func (r *Recopy) Check() error {
	_, err := r.disk.Stat(r.dir)
	return err
}

// Discard closes a copy that has not replaced the old log, and has its files deleted.
func (r *Recopy) Discard() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next.closed.Load() {
		return
	}
	r.next.markClosed()
	r.old.replacement.CompareAndSwap(r, nil)
	if r.next.Dir() == r.dir { // otherwise the log directory has failed just after the rename
		r.m.removeLeftoverLater(r.old.parent, 0, r.next)
	}
}

// Sync makes a complete copy durable. It fails if one of the copy's files is missing.
func (r *Recopy) Sync() error {
	if err := r.complete(); err != nil {
		return err
	}
	return r.disk.Sync(r.dir)
}

// complete writes the files that the copy needs as the partition's log.
func (r *Recopy) complete() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	old, next := r.old, r.next
	if err := next.SetTopicID(old.TopicID()); err != nil {
		return err
	}
	moves, err := readMoveCount(old)
	if err == nil && moves > 0 {
		err = logdir.ReplaceFile(r.disk, next.Dir(), moveCountFile, fmt.Appendf(nil, "%d\n", moves))
	}
	if err != nil {
		return err
	}
	// After a crash that follows the renames, recovery has the old log's checkpoints. It would take a
	// compaction gap above them for damage, unless the gap is in or after a listed segment.
	if err := errors.Join(next.Roll(), next.Flush(), next.listSegments()); err != nil {
		return err
	}
	old.replacement.Store(r)
	return nil
}

// PrepareReplacements follows the Sync of copies in a log directory. The cleaner's checkpoint must not
// claim that a copy was compacted as far as the log that it replaces.
func (m *Manager) PrepareReplacements(dir string) error {
	return m.writeOffsets(m.dirAt(dir), cleanedOffsets)
}

// Replace makes the copy the partition's log, and has the old one deleted. The caller prevents appends and
// truncations until it returns. A crash between the renames leaves the old log as a stray one.
func (r *Recopy) Replace() (replaced bool, _ error) {
	m, old, next := r.m, r.old, r.next
	if err := errors.Join(old.Err(), next.Err(), r.disk.Check()); err != nil {
		return false, err
	}
	r.attach()
	if err := r.prepareLogs(); err != nil {
		return false, err
	}
	if err := old.renameAs(fileformat.StrayDir); err != nil {
		return false, err
	}
	if _, err := next.rename(old.tp.String(), false); err != nil {
		return false, err
	}
	next.inheritPolicy(old)
	m.mu.Lock()
	next.setConfig(old.Config())
	m.mu.current[old.tp] = next
	m.logsChangedLocked()
	next.startTasks()
	m.mu.Unlock()
	if err := moveQuarantine(old, next); err != nil {
		return true, old.parent.Fail(err)
	}
	if err := old.renameAs(fileformat.DeletedDir); err != nil {
		return true, err
	}
	m.removeLeftoverLater(old.parent, old.Config().FileDeleteDelayMs, old)
	return true, nil
}

// attach makes the copy an ordinary log of its log directory. Its open files would go on skipping syncs.
func (r *Recopy) attach() {
	next := r.next
	for _, s := range next.segmentList() {
		for _, h := range []*filecache.Handle{&s.File, &s.Offsets.Handle, &s.Times.Handle} {
			h.Pin(false)
			h.CloseIfIdle()
		}
	}
	next.env, next.files.FS, next.parent = r.m.env, r.m.env.fs, r.old.parent
}

// prepareLogs does what depends on the old log's last state.
func (r *Recopy) prepareLogs() error {
	old, next := r.old, r.next
	if future := r.m.GetFuture(old.tp); future != nil { // it has the old log's records
		if err := (logMove{future, next}).restart(); err != nil {
			return err
		}
	}
	if old.IsIncomplete() { // records were lost, and the leader may have changed again since the truncation
		shared := old.epochList().AgreeUntil(next.epochList(), max(old.StartOffset(), next.StartOffset()), min(old.EndOffset(), next.EndOffset()))
		if _, err := old.TruncateAndKeep(shared); err != nil {
			return err
		}
	}
	return next.SetTopicID(old.TopicID())
}

// CheckpointReplacements follows the Replace of copies in a log directory. Until then, the checkpoints
// have the old logs' offsets, and a recovery would trust unsynced records below them.
func (m *Manager) CheckpointReplacements(dir string) error { return m.checkpointDir(m.dirAt(dir)) }

// renameAs closes the log, and durably renames its directory as deleted or stray.
func (l *Log) renameAs(state fileformat.DirState) error {
	name, err := fileformat.DirName(l.tp.Topic, l.tp.Partition, state)
	if err == nil {
		_, err = l.rename(name, true)
	}
	return err
}

func moveQuarantine(old, next *Log) error {
	_, err := old.env.fs.Stat(old.files.PathOf(QuarantineDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	defer next.quarantine.NoteChange()
	return old.quarantine.MoveInto(next.Dir())
}
