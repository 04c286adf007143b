package commitlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
)

// Files that are removed from a log but may still be needed are moved to a subdirectory of
// "quarantine". They stay there until the operator deletes them or the replica is deleted.

// QuarantineDir is the directory in a partition's directory that holds damaged files and truncated
// committed records.
const QuarantineDir = "quarantine"

// quarantine is the quarantine directory of one log.
type quarantine struct{ l *Log }

// newDir creates a uniquely named directory in the quarantine and returns its path. The
// caller holds flushMu.
func (q *quarantine) newDir(cause string) (string, error) {
	l := q.l
	parent := l.files.PathOf(QuarantineDir)
	name := l.env.now().UTC().Format("20060102T150405Z") + "-" + cause
	dir := filepath.Join(parent, name)
	for n := 2; ; n++ {
		if _, err := l.env.fs.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			break
		} else if err != nil {
			return "", err
		}
		dir = filepath.Join(parent, fmt.Sprintf("%s-%d", name, n))
	}
	if err := l.env.fs.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return dir, errors.Join(l.env.fs.SyncDir(parent), l.env.fs.SyncDir(l.Dir()))
}

// move moves the segments' .log files into dir. It does nothing if dir is "".
func (q *quarantine) move(segments []*segment, dir string) error {
	if dir == "" {
		return nil
	}
	for _, s := range segments {
		name := fileformat.FileName(s.base, fileformat.LogSuffix)
		if err := q.l.env.fs.Rename(q.l.files.PathOf(name), filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return q.l.env.fs.SyncDir(dir)
}

// copy copies a segment from a position on into dir, as a segment that begins at
// offset.
func (q *quarantine) copy(s *segment, pos, offset int64, dir string) error {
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
	source, buf := &tolerantReader{f: from}, make([]byte, min(size-pos, walkWindow))
	for err == nil && pos < size {
		piece := buf[:min(size-pos, int64(len(buf)))]
		if _, err = source.ReadAt(piece, pos); err == nil {
			err = to.Append(piece)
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
// there is no disk space for them, it truncates nothing.
func (l *Log) TruncateAndKeep(offset int64) (kept string, err error) {
	return l.truncateAndKeep(offset, l.HighWatermark())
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
	list := l.segmentList()
	s := list[floorSegmentIndex(list, offset)]
	f, err := s.open()
	if err != nil {
		return offset
	}
	defer s.file.Release()
	r := segmentRead{l: l, s: s, f: f, from: offset, size: s.size.Load(), bound: never}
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
	dir, err := q.newDir("truncated")
	if err == nil {
		err = q.copy(s, pos, offset, dir)
	}
	if err == nil {
		return dir, nil
	}
	if dir != "" {
		_ = l.env.fs.RemoveAll(dir) // nothing was truncated, so the partial copy is not needed
	}
	if logdir.IsResourceShortage(err) {
		return "", fmt.Errorf("cannot keep the committed records of %s from offset %d on before truncating them: %w",
			l.tp, offset, err)
	}
	return "", l.fail(err)
}

// keepTail quarantines what recovery is about to truncate, from the i'th segment on. What
// looks like a torn write can be one damaged byte, followed by committed records.
func (q *quarantine) keepTail(i int, pos, offset int64) {
	list := q.l.segmentList()
	dir, err := q.newDir("recovery")
	if err == nil {
		err = q.copy(list[i], pos, offset, dir)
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
