package commitlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
)

// Files that are removed from a log but may still be needed are moved to a subdirectory of
// "quarantine". quarantine_restore.go repairs the log from them, and quarantine_space.go deletes them.

// QuarantineDir is the directory in a partition's directory that holds damaged files and truncated
// committed records.
const QuarantineDir = "quarantine"

// quarantine is the quarantine directory of one log.
type quarantine struct {
	l *Log

	registered atomic.Bool // the log is loaded, so its damage list says which files are needed
	changed    atomic.Bool // files is out of date

	// The last listing; guarded by dirQuarantines.mu.
	files    []*eviction.File
	listedMs int64

	rereads map[string]*reread // by Damage.KeptFile; guarded by rewriter.mu
	noSpace failures           // of keepTruncated; guarded by flushMu
}

// noteChange has the quarantine listed by the next sweep. A start only notes that it exists.
func (q *quarantine) noteChange() {
	q.changed.Store(true)
	if q.registered.Load() {
		q.l.parent.quarantines.logs.Store(q.l, nil)
	}
}

func (q *quarantine) register() {
	if q.registered.Store(true); q.changed.Swap(false) {
		q.l.parent.quarantines.logs.Store(q.l, nil) // to be listed in turn, since there may be thousands
	}
}

func (q *quarantine) pathOf(name string) string { return filepath.Join(q.l.Dir(), QuarantineDir, name) }

// unusedName returns a name for a new directory in the quarantine.
func (q *quarantine) unusedName(cause eviction.Cause) (string, error) {
	first := eviction.DirName(q.l.env.now(), cause)
	for name, n := first, 2; ; name, n = fmt.Sprintf("%s-%d", first, n), n+1 {
		if _, err := q.l.env.fs.Stat(q.pathOf(name)); errors.Is(err, fs.ErrNotExist) {
			return name, nil
		} else if err != nil {
			return "", err
		}
	}
}

// fileFor returns the path inside the quarantine for a damaged segment. If an earlier rewrite of the
// segment did not finish, that is the path which its ranges already have.
func (q *quarantine) fileFor(s segmentState, cause eviction.Cause) (string, error) {
	name := fileformat.FileName(s.base, fileformat.LogSuffix)
	for _, r := range q.l.damage.list().Ranges {
		if filepath.Base(r.KeptFile) != name {
			continue
		}
		if _, err := q.l.env.fs.Stat(q.pathOf(r.KeptFile)); errors.Is(err, fs.ErrNotExist) {
			return r.KeptFile, nil
		}
	}
	dir, err := q.unusedName(cause)
	return filepath.Join(dir, name), err
}

// newDir creates a directory in the quarantine and returns its path. If name is "", it is named
// after cause. The caller holds flushMu.
func (q *quarantine) newDir(cause eviction.Cause, name string) (dir string, err error) {
	if name == "" {
		if name, err = q.unusedName(cause); err != nil {
			return "", err
		}
	}
	fsys, dir := q.l.env.fs, q.pathOf(name)
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return dir, errors.Join(fsys.SyncDir(filepath.Dir(dir)), fsys.SyncDir(q.l.Dir()))
}

// move moves the segments' .log files into dir. It does nothing if dir is "".
func (q *quarantine) move(segments []*segment, dir string) error {
	if dir == "" {
		return nil
	}
	defer q.noteChange()
	for _, s := range segments {
		q.syncSegment(s.base)
		name := fileformat.FileName(s.base, fileformat.LogSuffix)
		if err := q.l.env.fs.Rename(q.l.files.PathOf(name), filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return q.l.env.fs.SyncDir(dir)
}

// syncSegment syncs a file that is about to be kept, since no flush of the log covers it afterwards.
// After an error the file is kept as it is.
func (q *quarantine) syncSegment(base int64) {
	if f, err := q.l.env.fs.OpenFile(q.l.segmentPath(base, fileformat.LogSuffix), os.O_RDWR, 0); err == nil {
		_, _ = f.Sync(), f.Close()
	}
}

// finishMove moves a damaged segment with a base offset in [low, high) to the quarantine, if a crash
// has interrupted its swap. The start that completes the swap would delete it.
func (q *quarantine) finishMove(low, high int64) error {
	list, _ := readDamage(q.l.env.fs, q.l.Dir()) // loading the list reports the error
	for _, r := range list.Ranges {
		base, _, ok := fileformat.ParseFileName(filepath.Base(r.KeptFile))
		if !ok || base < low || base >= high {
			continue
		}
		if _, err := q.l.env.fs.Stat(q.pathOf(r.KeptFile)); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		dir, err := q.newDir(eviction.Damaged, filepath.Dir(r.KeptFile))
		if err == nil {
			err = q.move([]*segment{{base: base}}, dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copy copies a segment from a position on into dir, as a segment that begins at
// offset. Unless strict is set, unreadable blocks are copied as zeros.
func (q *quarantine) copy(s *segment, pos, offset int64, dir string, strict bool) error {
	defer q.noteChange()
	size := s.size.Load()
	if pos >= size {
		return nil
	}
	from, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	to, err := q.l.env.fs.OpenFile(filepath.Join(dir, fileformat.FileName(offset, fileformat.LogSuffix)), openCreate|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	source, buf := &tolerantReader{f: from, strict: strict}, make([]byte, min(size-pos, walkWindow))
	for err == nil && pos < size {
		piece := buf[:min(size-pos, int64(len(buf)))]
		if _, err = source.ReadAt(piece, pos); err == nil {
			err = to.Append(piece)
		} else {
			err = &readFailure{from.Name(), pos, err}
		}
		pos += int64(len(piece))
	}
	if err == nil {
		err = to.Sync()
	}
	return errors.Join(err, to.Close(), q.l.env.fs.SyncDir(dir))
}

// TruncateAndKeep is like TruncateTo, but for a follower. If it removes records below the high
// watermark, it saves all truncated records in a quarantine directory and returns that path. If
// there is no disk space for them, it truncates nothing at first; after a minute of retries it saves
// only what needs no space.
func (l *Log) TruncateAndKeep(offset int64) (kept string, err error) {
	return l.truncateAndKeep(offset, l.PresumedHighWatermark())
}

// TruncateAndKeepAll is like TruncateAndKeep, but saves the records wherever the high watermark is.
func (l *Log) TruncateAndKeepAll(offset int64) (kept string, err error) {
	return l.truncateAndKeep(offset, l.EndOffset())
}

func (l *Log) truncateAndKeep(offset, keepBelow int64) (kept string, err error) {
	if offset > 0 && offset < l.EndOffset() {
		offset = max(l.endBefore(offset), min(offset, l.StartOffset()))
	}
	if kept, err = l.truncateTo(offset, keepBelow); err != nil {
		return kept, err
	}
	return kept, l.checkpointAboveGaps()
}

// endBefore returns the end offset of the last batch that precedes offset in the same segment. If
// there is an offset gap before offset, a damaged base offset may have caused it, so a follower
// truncates at the start of the gap and fetches it again. On an error endBefore returns offset, and
// the truncation then reports the error.
func (l *Log) endBefore(offset int64) int64 {
	logEnd, list := *l.end.Load(), l.segmentList()
	i := floorSegmentIndex(list, offset)
	s := list[i]
	f, err := s.open()
	if err != nil {
		return offset
	}
	defer s.file.Release()
	r := l.readOf(list, i, f, offset, logEnd)
	e, pos, err := s.locate(f, offset, r.size)
	if err != nil || e.Magic < 2 {
		return offset
	}
	end, err := r.checkBefore(pos)
	if err != nil || l.damage.list().Knows(end, offset) {
		return offset
	}
	return min(offset, end)
}

// keepTruncated copies the truncated part of the new last segment to the quarantine. The
// truncation itself moves the later segments there.
func (q *quarantine) keepTruncated(offset int64) (string, error) {
	l := q.l
	list := l.segmentList()
	s := list[floorSegmentIndex(list, offset)]
	pos := s.size.Load()
	if offset >= s.base {
		f, err := s.open()
		if err != nil {
			return "", l.fail(err)
		}
		defer s.file.Release()
		if _, at, err := s.locate(f, offset, pos); err == nil {
			pos = at
		} else if err != io.EOF {
			return "", l.fail(err)
		}
	}
	// Without the truncation the replica never rejoins the ISR, and a full disk may even need it.
	lastTry := q.noSpace.lasted(l.env.now(), truncationPatience)
	dir, err := "", q.requireSpace(s.size.Load()-pos, lastTry)
	if err == nil {
		dir, err = q.newDir(eviction.Truncated, "")
	}
	if err == nil {
		// A read error fails the truncation, until it ends or the whole file is in the quarantine.
		err = q.copy(s, pos, offset, dir, true)
	}
	if err != nil && dir != "" {
		_ = l.env.fs.RemoveAll(dir) // nothing was truncated, so the partial copy is not needed
	}
	switch {
	case err == nil:
	case !logdir.IsResourceShortage(err):
		return "", l.fail(err)
	case !lastTry || !logdir.IsFull(err):
		q.noSpace.add(l.env.now())
		return "", fmt.Errorf("cannot keep the committed records of %s from offset %d on before truncating them: %w",
			l.tp, offset, err)
	default:
		dir = ""
		lost := l.EndOffset()
		if s != l.active() { // later segments are moved, which takes no space
			if made, err := q.newDir(eviction.Truncated, ""); err == nil {
				dir, lost = made, list[floorSegmentIndex(list, offset)+1].base
			}
		}
		l.env.log.WithField("partition", l.tp.String()).Errorf(
			"Data loss: truncating the committed offsets %d to %d without keeping a copy: %v", offset, lost-1, err)
	}
	q.noSpace = failures{}
	return dir, nil
}

// truncationPatience is how long a follower waits for the space to keep what it has to truncate.
const truncationPatience = time.Minute

// requireSpace returns an error unless a copy fits on the disk. Only a last try may use the reserve,
// and only half of what is left.
func (q *quarantine) requireSpace(bytes int64, lastTry bool) error {
	if bytes == 0 || q.l.rewriter.requireFreeSpace(bytes) == nil {
		return nil
	}
	if _, usable, err := q.l.env.fs.Space(q.l.parent.Path); err == nil && lastTry && bytes <= usable/2 {
		return nil
	}
	return fmt.Errorf("a copy needs %d bytes and a reserve in %s: %w", bytes, q.l.parent.Path, syscall.ENOSPC)
}

// keepTail quarantines what recovery is about to truncate, from the i'th segment on. What
// looks like a torn write can be one damaged byte, followed by committed records.
func (q *quarantine) keepTail(i int, pos, offset int64) {
	list := q.l.segmentList()
	dir, err := q.newDir(eviction.Recovery, "")
	if err == nil {
		err = q.copy(list[i], pos, offset, dir, false)
	}
	if err == nil {
		err = q.move(newestFirst(list[i+1:]), dir)
	}
	if err != nil {
		// Only warn: a full disk must not prevent the broker from starting.
		q.l.warnf("Cannot keep what recovery truncates: %v", err)
		return
	}
	q.l.warnf("Keeping what recovery truncates in %s", dir)
}
