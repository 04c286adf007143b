package commitlog

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
)

// Counting the quarantines of a log directory and deleting their files, as package eviction decides.

const (
	quarantineSweepInterval = time.Second
	// An unchanged quarantine is listed again this often, to notice what the operator did.
	quarantineListInterval = 10 * time.Second
	// A sweep lists at most so many unchanged quarantines, so that it delays no other job for long.
	quarantineListsPerSweep = 500
	// The default limit is 1/quarantineShare of the volume. Repaired segments also go once less
	// than that share is free, or less than quarantineHeadroom on a large volume.
	quarantineShare    = 20
	quarantineHeadroom = 4 << 30
)

// QuarantineUsage describes the quarantines of one log directory.
type QuarantineUsage struct {
	Bytes         int64
	LastCopyBytes int64  // in files with truncated records, which no replica may have
	Largest       string // the path of the largest quarantine
}

// dirQuarantines is the set of a log directory's logs that have a quarantine.
type dirQuarantines struct {
	logs  sync.Map // of *Log
	usage atomic.Pointer[QuarantineUsage]
	// mu guards the logs' listings. It may be taken under a log's locks, so its holder waits for none.
	mu sync.Mutex
}

func (dq *dirQuarantines) currentUsage() QuarantineUsage {
	if u := dq.usage.Load(); u != nil {
		return *u
	}
	return QuarantineUsage{}
}

// quarantineFiles maps the files in the quarantines of a log directory to their logs.
type quarantineFiles map[*eviction.File]*Log

// withFiles calls evict, unless there is no file, and then updates the usage.
func (dq *dirQuarantines) withFiles(evict func(logs []*Log, files quarantineFiles)) {
	dq.mu.Lock()
	defer dq.mu.Unlock()
	var logs []*Log
	for key := range dq.logs.Range {
		if l := key.(*Log); l.closed.Load() {
			dq.logs.Delete(l)
		} else {
			logs = append(logs, l)
		}
	}
	slices.SortFunc(logs, func(a, b *Log) int { // a fixed order also keeps simulations deterministic
		return cmp.Or(cmp.Compare(a.quarantine.listedMs, b.quarantine.listedMs), compareLogs(a, b))
	})
	files := quarantineFiles{}
	for i, l := range logs {
		q := &l.quarantine
		due := i < quarantineListsPerSweep && l.env.now().Sub(time.UnixMilli(q.listedMs)).Abs() >= quarantineListInterval
		renamed := len(q.files) > 0 && !strings.HasPrefix(q.files[0].Path, q.pathOf(""))
		if q.changed.Swap(false) || due || renamed {
			q.refresh()
		}
		q.markHeld()
		for _, f := range q.files {
			files[f] = l
		}
	}
	if len(files) > 0 {
		evict(logs, files)
	}
	usage, largest := QuarantineUsage{}, int64(0)
	for _, l := range logs {
		bytes := eviction.Bytes(l.quarantine.files)
		if usage.Bytes += bytes; bytes > largest {
			usage.Largest, largest = l.files.PathOf(QuarantineDir), bytes
		}
	}
	for f := range files {
		if f.LastCopy() {
			usage.LastCopyBytes += f.Bytes
		}
	}
	dq.usage.Store(&usage)
}

func (qf quarantineFiles) all() []*eviction.File { return slices.Collect(maps.Keys(qf)) }

// evict deletes files, and returns their size.
func (qf quarantineFiles) evict(reason string, files ...*eviction.File) (freed int64) {
	for _, f := range files {
		l := qf[f]
		if err := logdir.RemoveIfExists(l.env.fs, f.Path); err != nil {
			l.warnf("Cannot delete %s: %v", f.Path, err)
		} else if freed += f.Bytes; f.LastCopy() {
			l.warnf("Deleted %s, which may have been the last copy of its records: %s", f.Path, reason)
		} else {
			l.env.log.WithField("partition", l.tp.String()).Infof("Deleted %s: %s", f.Path, reason)
		}
		delete(qf, f) // a file that could not be deleted is back with the next listing
		l.quarantine.files = slices.DeleteFunc(l.quarantine.files, func(g *eviction.File) bool { return g == f })
		l.quarantine.removeIfEmpty(filepath.Dir(f.Path))
	}
	return freed
}

const lowOnSpace = "the disk is nearly full"

// sweepQuarantines deletes the quarantined files that are obsolete, over the limit or in the way.
func (m *Manager) sweepQuarantines(now time.Time) {
	for _, dir := range m.dirs {
		d := dir.instance.Load()
		if d.Err() != nil && !d.Full() {
			continue
		}
		d.quarantines.withFiles(func(logs []*Log, files quarantineFiles) {
			for _, l := range logs {
				l.quarantine.evictObsolete(files, now)
			}
			total, usable, err := m.cfg.FS.Space(d.Path)
			if err != nil || total <= 0 {
				return
			}
			limit := m.cfg.QuarantineBytes()
			if limit < 0 {
				limit = total / quarantineShare
			}
			if eviction.Bytes(files.all()) > limit {
				usable += files.evict("the quarantine is over barnabas.quarantine.max.bytes", eviction.OverLimit(files.all(), limit)...)
			}
			if need := min(total/quarantineShare, quarantineHeadroom) - usable; need > 0 {
				files.evict(lowOnSpace, eviction.Repaired(files.all(), need)...)
			}
		})
	}
}

// trimQuarantine frees needBytes in a log directory by deleting quarantined files, and returns how
// much it freed. Possible last copies go last, and only if that is enough. A file with offsets that
// its log still lacks stays. The caller may hold a log's locks.
func (m *Manager) trimQuarantine(d *logDir, needBytes int64) int64 {
	return d.quarantines.trim(eviction.ForSpace, needBytes)
}

func (dq *dirQuarantines) trim(choose func([]*eviction.File, int64) []*eviction.File, need int64) (freed int64) {
	dq.withFiles(func(_ []*Log, files quarantineFiles) { freed = files.evict(lowOnSpace, choose(files.all(), need)...) })
	return freed
}

// list returns the files in the quarantine, and its empty directories.
func (q *quarantine) list() (files []*eviction.File, dirs []string, err error) {
	parent := q.l.files.PathOf(QuarantineDir)
	entries, err := q.l.env.fs.ReadDir(parent)
	for _, e := range entries {
		dir, inside := parent, []fs.DirEntry{e}
		since, cause, ours := eviction.ParseDirName(e.Name())
		if e.IsDir() {
			dir = filepath.Join(parent, e.Name())
			inside, _ = q.l.env.fs.ReadDir(dir) // the operator may be deleting it
		}
		if ours = ours && e.IsDir(); ours && len(inside) == 0 {
			dirs = append(dirs, dir)
		}
		for _, file := range inside {
			if info, err := file.Info(); err == nil && !file.IsDir() {
				f := &eviction.File{Path: filepath.Join(dir, file.Name()), Since: since, Bytes: info.Size()}
				if base, suffix, ok := fileformat.ParseFileName(file.Name()); ours && ok && suffix == fileformat.LogSuffix {
					f.Cause, f.Base = cause, base
				}
				files = append(files, f)
			}
		}
	}
	return files, dirs, err
}

// refresh lists the quarantine again, and removes its empty directories.
func (q *quarantine) refresh() {
	q.listedMs = q.l.env.nowMs()
	files, empty, err := q.list()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	for _, f := range files {
		if i := slices.IndexFunc(q.files, func(g *eviction.File) bool { return g.Path == f.Path && g.Bytes == f.Bytes }); i >= 0 {
			f.End = max(q.files[i].End, 0)
		}
	}
	q.files = files
	for _, dir := range empty {
		q.removeIfEmpty(dir)
	}
}

// removeIfEmpty removes a directory of the quarantine, unless the broker or the operator may be
// about to put a file there. A later refresh tries again.
func (q *quarantine) removeIfEmpty(dir string) {
	if len(q.l.damage.list().Ranges) == 0 && q.l.flushMu.TryLock() {
		defer q.l.flushMu.Unlock()
		if q.l.env.fs.Remove(dir) == nil {
			_ = q.l.env.fs.Remove(filepath.Dir(dir))
		}
	}
}

// markHeld marks the files that may have offsets which the log lacks. It must follow the listing: a
// range is in the damage list before its file is in the quarantine.
func (q *quarantine) markHeld() {
	l := q.l
	unknown := l.corrupt.Load() != nil || l.damage.listLost.Load() && l.NeedsRepair()
	ranges, segments := l.damage.list().Ranges, l.segmentList()
	for _, f := range q.files {
		f.Held = unknown
		for _, r := range ranges {
			if r.KeptFile != "" {
				f.Held = f.Held || f.Path == q.pathOf(r.KeptFile)
			} else { // any copy of the range's segment may have it
				f.Held = f.Held || segments[floorSegmentIndex(segments, r.From)].base <= f.Base && f.Base < r.To
			}
		}
	}
}

func (q *quarantine) evictObsolete(files quarantineFiles, now time.Time) {
	l, c := q.l, q.l.Config()
	state := eviction.Log{Start: l.StartOffset(), Cleaned: l.cleanerCheckpoint.Load(), MaxAgeMs: never}
	if c.CleanupCompact {
		state.MaxAgeMs = c.MaxCompactionLagMs
	}
	if c.CleanupDelete && c.RetentionMs >= 0 {
		state.MaxAgeMs = min(state.MaxAgeMs, c.RetentionMs)
	}
	for _, f := range slices.Clone(q.files) {
		if f.LastCopy() && f.End == 0 && f.Base < state.Start {
			f.End = q.endOf(f)
		}
		if reason := eviction.Obsolete(f, q.files, state, now); reason != "" {
			files.evict(reason, f)
		}
	}
}

// endOf returns the offset after the last good batch of a file, or -1 if it cannot be read. It
// searches from the end, since the file may be large and have bad bytes anywhere.
func (q *quarantine) endOf(file *eviction.File) int64 {
	f, err := q.l.env.fs.OpenFile(file.Path, os.O_RDONLY, 0)
	if err != nil {
		return -1
	}
	defer f.Close()
	for tail := int64(walkWindow); ; tail *= 8 {
		x := examination{
			sc: newScanner(f, max(0, f.Size()-tail), f.Size(), walkWindow), base: file.Base, bound: never,
			density: density{sparse: true}, indexed: func(int64) bool { return true },
		}
		if x.run() != nil {
			return -1
		}
		if len(x.good) > 0 || tail >= f.Size() {
			return max(x.next, file.Base+1)
		}
	}
}
