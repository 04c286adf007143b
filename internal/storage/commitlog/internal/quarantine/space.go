package quarantine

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

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// Counting the quarantines of a log directory and deleting their files, as package eviction decides.

const (
	// An unchanged quarantine is listed again this often, to notice what the operator did.
	QuarantineListInterval = 10 * time.Second
	// A sweep lists at most so many unchanged quarantines, so that it delays no other job for long.
	QuarantineListsPerSweep = 500
	// The default limit is 1/quarantineShare of the volume. Repaired segments also go once less
	// than that share is free, or less than quarantineHeadroom on a large volume.
	quarantineShare    = 20
	quarantineHeadroom = 4 << 30
)

// Usage describes the quarantines of one log directory.
type Usage struct {
	Bytes         int64
	LastCopyBytes int64  // in files with truncated records, which no replica may have
	Largest       string // the path of the largest quarantine
}

// Set is the set of a log directory's logs that have a quarantine.
type Set struct {
	logs  sync.Map // of *Dir
	usage atomic.Pointer[Usage]
	// mu guards the logs' listings. It may be taken under a log's locks, so its holder waits for none.
	mu sync.Mutex
}

// CurrentUsage returns the usage after the last sweep.
func (dq *Set) CurrentUsage() Usage {
	if u := dq.usage.Load(); u != nil {
		return *u
	}
	return Usage{}
}

// quarantineFiles maps the files in the quarantines of a log directory to their logs.
type quarantineFiles map[*eviction.File]*Dir

// withFiles calls evict, unless there is no file, and then updates the usage.
func (dq *Set) withFiles(evict func(logs []*Dir, files quarantineFiles)) {
	dq.mu.Lock()
	defer dq.mu.Unlock()
	var logs []*Dir
	for key := range dq.logs.Range {
		if q := key.(*Dir); q.l.IsClosed() {
			dq.logs.Delete(q)
		} else {
			logs = append(logs, q)
		}
	}
	slices.SortFunc(logs, func(a, b *Dir) int { // a fixed order also keeps simulations deterministic
		return cmp.Or(cmp.Compare(a.listedMs, b.listedMs), cmp.Compare(a.l.Name(), b.l.Name()))
	})
	files := quarantineFiles{}
	for i, q := range logs {
		due := i < QuarantineListsPerSweep && q.l.Now().Sub(time.UnixMilli(q.listedMs)).Abs() >= QuarantineListInterval
		renamed := len(q.files) > 0 && !strings.HasPrefix(q.files[0].Path, q.PathOf(""))
		if q.Changed.Swap(false) || due || renamed {
			q.refresh()
		}
		q.markHeld()
		q.markProtected()
		for _, f := range q.files {
			files[f] = q
		}
	}
	if len(files) > 0 {
		evict(logs, files)
	}
	usage, largest := Usage{}, int64(0)
	for _, q := range logs {
		bytes := eviction.Bytes(q.files)
		if usage.Bytes += bytes; bytes > largest {
			usage.Largest, largest = q.l.PathOf(Name), bytes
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
		q := qf[f]
		if err := logdir.RemoveIfExists(q.l.FS(), f.Path); err != nil {
			q.l.Logger().Warnf("Cannot delete %s: %v", f.Path, err)
		} else if freed += f.Bytes; f.LastCopy() {
			q.l.Logger().Warnf("Deleted %s, which may have been the last copy of its records: %s", f.Path, reason)
		} else {
			q.l.Logger().Infof("Deleted %s: %s", f.Path, reason)
		}
		delete(qf, f) // a file that could not be deleted is back with the next listing
		q.files = slices.DeleteFunc(q.files, func(g *eviction.File) bool { return g == f })
		q.removeIfEmpty(filepath.Dir(f.Path))
	}
	return freed
}

const lowOnSpace = "the disk is nearly full"

// Sweep deletes the files that are obsolete, over the limit or in the way. A negative limit is the default.
func (dq *Set) Sweep(f vfs.FS, dir string, maxBytes func() int64, now time.Time) {
	dq.withFiles(func(logs []*Dir, files quarantineFiles) {
		for _, q := range logs {
			q.evictObsolete(files, now)
		}
		total, usable, err := f.Space(dir)
		if err != nil || total <= 0 {
			return
		}
		limit := maxBytes()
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

// Trim deletes the files that choose returns, and returns their size.
func (dq *Set) Trim(choose func([]*eviction.File, int64) []*eviction.File, need int64) (freed int64) {
	dq.withFiles(func(_ []*Dir, files quarantineFiles) {
		freed = files.evict(lowOnSpace, choose(files.all(), need)...)
	})
	return freed
}

// List returns the files in the quarantine, and its empty directories.
func (q *Dir) List() (files []*eviction.File, dirs []string, err error) {
	parent := q.l.PathOf(Name)
	entries, err := q.l.FS().ReadDir(parent)
	for _, e := range entries {
		dir, inside := parent, []fs.DirEntry{e}
		since, cause, ours := eviction.ParseDirName(e.Name())
		if e.IsDir() {
			dir = filepath.Join(parent, e.Name())
			inside, _ = q.l.FS().ReadDir(dir) // the operator may be deleting it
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
func (q *Dir) refresh() {
	q.listedMs = q.l.Now().UnixMilli()
	files, empty, err := q.List()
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
func (q *Dir) removeIfEmpty(dir string) {
	if len(q.damage.List().Ranges) == 0 {
		q.l.UnlessBusy(func() {
			if q.l.FS().Remove(dir) == nil {
				_ = q.l.FS().Remove(filepath.Dir(dir))
			}
		})
	}
}

// markHeld marks the files that may have offsets which the log lacks. It must follow the listing: a
// range is in the damage list before its file is in the quarantine.
func (q *Dir) markHeld() {
	unknown := fileformat.IsCorruption(q.l.Err()) || q.damage.ListLost.Load() && q.damage.NeedsRepair()
	ranges := q.damage.List().Ranges
	for _, f := range q.files {
		f.Held = unknown
		for _, r := range ranges {
			if r.KeptFile != "" {
				f.Held = f.Held || f.Path == q.PathOf(r.KeptFile)
			} else { // any copy of the range's segment may have it
				f.Held = f.Held || q.l.SegmentBase(r.From) <= f.Base && f.Base < r.To
			}
		}
	}
}

func (q *Dir) markProtected() {
	state, now := q.l.Retention(), q.l.ExpiryTime()
	for _, f := range q.files {
		f.Protection = eviction.ProtectionOf(f, state, now)
	}
}

func (q *Dir) evictObsolete(files quarantineFiles, now time.Time) {
	l, state := q.l, q.l.Retention()
	for _, f := range slices.Clone(q.files) {
		if f.LastCopy() && f.End == 0 && f.Base < state.Start {
			f.End = -1
			if h, err := l.FS().OpenFile(f.Path, os.O_RDONLY, 0); err == nil {
				f.End = inspect.EndOfGoodBatches(h, f.Base)
				_ = h.Close()
			}
		}
		if reason := eviction.Obsolete(f, q.files, state, now); reason != "" {
			files.evict(reason, f)
		}
	}
}
