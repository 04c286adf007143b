package commitlog

import (
	"fmt"
	"io"
	"syscall"
	"time"

	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/quarantine"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// The log's side of its quarantine: what a truncation keeps, and when files are deleted.

// QuarantineDir is the directory in a partition's directory that holds damaged files and truncated
// committed records.
const QuarantineDir = quarantine.Name

// QuarantineUsage describes the quarantines of one log directory: Bytes, LastCopyBytes and Largest.
type QuarantineUsage = quarantine.Usage

const quarantineSweepInterval = time.Second

func (s dirSet) sweepQuarantines(now time.Time) {
	for _, dir := range s.dirs {
		d := dir.instance.Load()
		if d.Err() != nil && !d.Full() {
			continue
		}
		d.quarantines.Sweep(s.m.cfg.FS, d.Path, s.m.cfg.QuarantineBytes, time.UnixMilli(s.m.env.clock.Expiry(now.UnixMilli())))
	}
}

// trimQuarantine frees needBytes in a log directory by deleting quarantined files, and returns how
// much it freed. eviction.ForSpace chooses the files. The caller may hold a log's locks.
func (m *Manager) trimQuarantine(d *logDir, needBytes int64) int64 {
	return d.quarantines.Trim(eviction.ForSpace, needBytes)
}

func (v logView) IsClosed() bool { return v.closed.Load() }

func (v logView) UnlessBusy(do func()) {
	if v.flushMu.TryLock() {
		defer v.flushMu.Unlock()
		do()
	}
}

func (v logView) Retention() eviction.Log {
	c := v.Config()
	state := eviction.Log{Start: v.StartOffset(), Cleaned: v.cleanerCheckpoint.Load(), MaxAgeMs: never}
	state.ReportedSince, state.ReportedUntil = v.Policy().Loss.period()
	if c.CleanupCompact {
		state.MaxAgeMs = c.MaxCompactionLagMs
	}
	if c.CleanupDelete && c.RetentionMs >= 0 {
		state.MaxAgeMs = min(state.MaxAgeMs, c.RetentionMs)
	}
	return state
}

// TruncateAndKeep is like TruncateTo, but for a follower. If it removes records below the high
// watermark, it saves all truncated records in a quarantine directory and returns that path. If
// there is no disk space for them, it truncates nothing at first; after a minute of retries it saves
// only what needs no space.
func (l *Log) TruncateAndKeep(offset int64) (kept string, err error) {
	return l.truncateAndKeep(offset, l.PresumedHighWatermark(), eviction.Truncated)
}

// TruncateAndKeepAll is like TruncateAndKeep, but saves the records wherever the high watermark is.
func (l *Log) TruncateAndKeepAll(offset int64) (kept string, err error) {
	return l.truncateAndKeep(offset, l.EndOffset(), eviction.Truncated)
}

// SetAside is like TruncateAndKeepAll, for the records that a mirror gives up. It truncates nothing
// unless it can save them all, and neither a size limit nor a full disk deletes them later.
func (l *Log) SetAside(offset int64) (kept string, err error) {
	return l.truncateAndKeep(offset, l.EndOffset(), eviction.Mirror)
}

// LastCopies returns the directories in the quarantine whose records may exist nowhere else, with
// their sizes.
func (l *Log) LastCopies() map[string]int64 { return l.quarantine.LastCopies() }

// DeleteLastCopies deletes one of those directories.
func (l *Log) DeleteLastCopies(dir string) error { return l.quarantine.DeleteLastCopies(dir) }

func (l *Log) truncateAndKeep(offset, keepBelow int64, cause eviction.Cause) (kept string, err error) {
	if offset > 0 && offset < l.EndOffset() {
		offset = max(l.endBefore(offset), min(offset, l.StartOffset()))
	}
	return l.truncateTo(offset, keepBelow, cause)
}

// endBefore returns the end offset of the last batch that precedes offset in the same segment. If
// there is an offset gap before offset, a damaged base offset may have caused it, so a follower
// truncates at the start of the gap and fetches it again. On an error endBefore returns offset, and
// the truncation then reports the error.
func (l *Log) endBefore(offset int64) int64 {
	logEnd, list := *l.end.Load(), l.segmentList()
	i := segment.Floor(list, offset)
	s := list[i]
	f, err := s.Open()
	if err != nil {
		return offset
	}
	defer s.File.Release()
	r := l.readOf(list, i, f, offset, logEnd)
	e, pos, err := s.Locate(f, offset, r.size)
	if err != nil || e.Magic < 2 {
		return offset
	}
	end, err := r.checkBefore(pos)
	if err != nil || l.damage.List().Knows(end, offset) {
		return offset
	}
	return min(offset, end)
}

// keepTruncated copies the truncated part of the new last segment to the quarantine. The
// truncation itself moves the later segments there.
func (rw *rewriter) keepTruncated(offset int64, cause eviction.Cause) (string, error) {
	l := rw.l
	list := l.segmentList()
	s := list[segment.Floor(list, offset)]
	pos := s.Size.Load()
	if offset >= s.Base {
		f, err := s.Open()
		if err != nil {
			return "", l.fail(err)
		}
		defer s.File.Release()
		if _, at, err := s.Locate(f, offset, pos); err == nil {
			pos = at
		} else if err != io.EOF {
			return "", l.fail(err)
		}
	}
	// Without the truncation the replica never rejoins the ISR, and a full disk may even need it.
	// A mirror can wait instead.
	lastTry := cause != eviction.Mirror && rw.noSpace.lasted(l.env.now(), truncationPatience)
	dir, err := "", rw.requireSpaceToKeep(s.Size.Load()-pos, lastTry)
	if err == nil {
		dir, err = rw.l.quarantine.NewDir(cause, "")
	}
	if err == nil {
		// A read error fails the truncation, until it ends or the whole file is in the quarantine.
		err = rw.l.quarantine.Copy(s, pos, offset, dir, true)
	}
	if err != nil && dir != "" {
		_ = l.env.fs.RemoveAll(dir) // nothing was truncated, so the partial copy is not needed
	}
	switch {
	case err == nil:
	case !logdir.IsResourceShortage(err):
		return "", l.fail(err)
	case !lastTry || !logdir.IsFull(err):
		rw.noSpace.add(l.env.now())
		return "", fmt.Errorf("cannot keep the committed records of %s from offset %d on before truncating them: %w",
			l.tp, offset, err)
	default:
		dir = ""
		lost := l.EndOffset()
		if s != l.active() { // later segments are moved, which takes no space
			if made, err := rw.l.quarantine.NewDir(cause, ""); err == nil {
				dir, lost = made, list[segment.Floor(list, offset)+1].Base
			}
		}
		l.env.log.WithField("partition", l.tp.String()).Errorf(
			"Data loss: truncating the committed offsets %d to %d without keeping a copy: %v", offset, lost-1, err)
	}
	rw.noSpace = failures{}
	return dir, nil
}

// truncationPatience is how long a follower waits for the space to keep what it has to truncate.
const truncationPatience = time.Minute

// requireSpaceToKeep returns an error unless a copy fits on the disk. Only a last try may use the reserve,
// and only half of what is left.
func (rw *rewriter) requireSpaceToKeep(bytes int64, lastTry bool) error {
	if bytes == 0 || rw.requireFreeSpace(bytes) == nil {
		return nil
	}
	if _, usable, err := rw.l.env.fs.Space(rw.l.parent.Path); err == nil && lastTry && bytes <= usable/2 {
		return nil
	}
	return fmt.Errorf("a copy needs %d bytes and a reserve in %s: %w", bytes, rw.l.parent.Path, syscall.ENOSPC)
}
