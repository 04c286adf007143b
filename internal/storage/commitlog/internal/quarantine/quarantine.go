// Package quarantine keeps the files that are removed from a log but may still be needed, and deletes
// them as package eviction decides.
package quarantine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/replica"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Name is the directory in a partition's directory that holds damaged files and truncated
// committed records.
const Name = "quarantine"

// Dir is the quarantine directory of one log.
type Dir struct {
	l      quarantinedLog
	damage *damage.Tracker
	set    *Set

	registered atomic.Bool // the log is loaded, so its damage list says which files are needed
	Changed    atomic.Bool // files is out of date

	// The last listing; guarded by Set.mu.
	files    []*eviction.File
	listedMs int64
}

// quarantinedLog is what a quarantine needs of its log.
type quarantinedLog interface {
	replica.View
	StampTime() time.Time  // the time from which a new file's age counts
	ExpiryTime() time.Time // the time by which files expire
	IsClosed() bool
	Retention() eviction.Log
	UnlessBusy(do func()) // calls do unless the log may be about to add a file
}

// Init must be called before any other method.
func (q *Dir) Init(l quarantinedLog, d *damage.Tracker, set *Set) {
	q.l, q.damage, q.set = l, d, set
}

// NoteChange has the quarantine listed by the next sweep. A start only notes that it exists.
func (q *Dir) NoteChange() {
	q.Changed.Store(true)
	if q.registered.Load() {
		q.set.logs.Store(q, nil)
	}
}

// Register adds the quarantine of a loaded log to its set.
func (q *Dir) Register() {
	if q.registered.Store(true); q.Changed.Swap(false) {
		q.set.logs.Store(q, nil) // to be listed in turn, since there may be thousands
	}
}

// PathOf returns the path of a file in the quarantine.
func (q *Dir) PathOf(name string) string {
	return filepath.Join(q.l.Dir(), Name, name)
}

// unusedName returns a name for a new directory in the quarantine.
func (q *Dir) unusedName(cause eviction.Cause) (string, error) {
	first := eviction.DirName(q.l.StampTime(), cause)
	for name, n := first, 2; ; name, n = fmt.Sprintf("%s-%d", first, n), n+1 {
		if _, err := q.l.FS().Stat(q.PathOf(name)); errors.Is(err, fs.ErrNotExist) {
			return name, nil
		} else if err != nil {
			return "", err
		}
	}
}

// FileFor returns the path inside the quarantine for a damaged segment. If an earlier rewrite of the
// segment did not finish, that is the path which its ranges already have.
func (q *Dir) FileFor(s segment.State, cause eviction.Cause) (string, error) {
	name := fileformat.FileName(s.Base, fileformat.LogSuffix)
	for _, r := range q.damage.List().Ranges {
		if filepath.Base(r.KeptFile) != name {
			continue
		}
		if _, err := q.l.FS().Stat(q.PathOf(r.KeptFile)); errors.Is(err, fs.ErrNotExist) {
			return r.KeptFile, nil
		}
	}
	dir, err := q.unusedName(cause)
	return filepath.Join(dir, name), err
}

// NewDir creates a directory in the quarantine and returns its path. If name is "", it is named
// after cause. The caller holds flushMu.
func (q *Dir) NewDir(cause eviction.Cause, name string) (dir string, err error) {
	if name == "" {
		if name, err = q.unusedName(cause); err != nil {
			return "", err
		}
	}
	fsys, dir := q.l.FS(), q.PathOf(name)
	if err := fsys.MkdirAll(dir, 0o750); err != nil {
		return "", err
	}
	return dir, errors.Join(fsys.SyncDir(filepath.Dir(dir)), fsys.SyncDir(q.l.Dir()))
}

// Move moves the segments' .log files into dir. It does nothing if dir is "".
func (q *Dir) Move(segments []*segment.Segment, dir string) error {
	if dir == "" {
		return nil
	}
	defer q.NoteChange()
	for _, s := range segments {
		q.SyncSegment(s.Base)
		name := fileformat.FileName(s.Base, fileformat.LogSuffix)
		if err := q.l.FS().Rename(q.l.PathOf(name), filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return q.l.FS().SyncDir(dir)
}

// SyncSegment syncs a file that is about to be kept, since no flush of the log covers it afterwards.
// After an error the file is kept as it is.
func (q *Dir) SyncSegment(base int64) {
	_ = logdir.SyncIfExists(q.l.FS(), q.l.PathOf(fileformat.FileName(base, fileformat.LogSuffix)))
}

// FinishMove moves a damaged segment with a base offset in [low, high) to the quarantine, if a crash
// has interrupted its swap. The start that completes the swap would delete it.
func (q *Dir) FinishMove(low, high int64) error {
	list, _ := damage.Read(q.l.FS(), q.l.Dir()) // loading the list reports the error
	for _, r := range list.Ranges {
		base, _, ok := fileformat.ParseFileName(filepath.Base(r.KeptFile))
		if !ok || base < low || base >= high {
			continue
		}
		if _, err := q.l.FS().Stat(q.PathOf(r.KeptFile)); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		dir, err := q.NewDir(eviction.Damaged, filepath.Dir(r.KeptFile))
		if err == nil {
			err = q.Move([]*segment.Segment{{Base: base}}, dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Copy copies a segment from a position on into dir, as a segment that begins at
// offset. Unless strict is set, unreadable blocks are copied as zeros.
func (q *Dir) Copy(s *segment.Segment, pos, offset int64, dir string, strict bool) error {
	defer q.NoteChange()
	size := s.Size.Load()
	if pos >= size {
		return nil
	}
	from, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	to, err := q.l.FS().OpenFile(filepath.Join(dir, fileformat.FileName(offset, fileformat.LogSuffix)), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	source, buf := &inspect.TolerantReader{F: from, Strict: strict}, make([]byte, min(size-pos, segment.WalkWindow))
	for err == nil && pos < size {
		piece := buf[:min(size-pos, int64(len(buf)))]
		if _, err = source.ReadAt(piece, pos); err == nil {
			err = to.Append(piece)
		} else {
			err = &damage.ReadFailure{File: from.Name(), Pos: pos, Err: err}
		}
		pos += int64(len(piece))
	}
	if err == nil {
		err = to.Sync()
	}
	return errors.Join(err, to.Close(), q.l.FS().SyncDir(dir))
}

// KeepTail quarantines what recovery is about to truncate, from a position of list[0] on. What
// looks like a torn write can be one damaged byte, followed by committed records.
func (q *Dir) KeepTail(list []*segment.Segment, pos, offset int64) {
	dir, err := q.NewDir(eviction.Recovery, "")
	if err == nil {
		err = q.Copy(list[0], pos, offset, dir, false)
	}
	if err == nil {
		err = q.Move(segment.NewestFirst(list[1:]), dir)
	}
	if err != nil {
		// Only warn: a full disk must not prevent the broker from starting.
		q.l.Logger().Warnf("Cannot keep what recovery truncates: %v", err)
		return
	}
	q.l.Logger().Warnf("Keeping what recovery truncates in %s", dir)
}
