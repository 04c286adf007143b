package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// stalledAfter is how long a call waits for a permit before its directory is reported as stalled.
const stalledAfter = 10 * time.Second

// Bounded is the OS file system with a limit, for each configured directory, on the threads blocked
// in system calls. A stalled disk then takes a fixed number of threads, and none that another
// directory needs.
//
// Paths must be clean and have a configured directory as their prefix. Other paths have no limit.
type Bounded struct {
	dirs []boundedDir // longest path first, since one may be mounted below another
}

// boundedDir holds the permits of one directory. Calls that are slow even on a healthy disk have
// other permits than calls that the page cache serves, so that a burst of syncs does not delay
// fetches, and cold or hung reads delay no append.
type boundedDir struct {
	path  string
	io    *Permits // writes, opens and the like
	reads *Permits // reads of open files
	syncs *Permits // syncs and deletions
	space *Permits // statfs, which most file systems serve from memory while their disk is stalled

	reading, writing, syncing *callProgress
	retry                     *readRetry
}

// NewBounded allows each directory up to limit concurrent writes, and as many reads and as many
// syncs. onStall, if not nil, is called when a call has waited long for a permit, and again when
// that wait is over.
func NewBounded(dirs []string, limit int, onStall func(dir string, waited time.Duration, over bool)) *Bounded {
	b := &Bounded{}
	for _, dir := range dirs {
		var s *stallReporter
		if onStall != nil {
			s = &stallReporter{after: stalledAfter, report: func(waited time.Duration, over bool) { onStall(dir, waited, over) }}
		}
		b.dirs = append(b.dirs, boundedDir{
			path: filepath.Clean(dir),
			io:   newPermits(limit, s), reads: newPermits(limit, s), syncs: newPermits(limit, s), space: newPermits(1, s),
			reading: new(callProgress), writing: new(callProgress), syncing: new(callProgress),
			retry: new(readRetry),
		})
	}
	slices.SortFunc(b.dirs, func(x, y boundedDir) int { return len(y.path) - len(x.path) })
	return b
}

// Resize changes the limit. Calls in progress finish even if they exceed the new limit.
func (b *Bounded) Resize(limit int) {
	for _, d := range b.dirs {
		d.io.resize(limit)
		d.reads.resize(limit)
		d.syncs.resize(limit)
	}
}

func (b *Bounded) dirOf(name string) boundedDir {
	const separator = string(filepath.Separator)
	for _, d := range b.dirs {
		rest, ok := strings.CutPrefix(name, d.path)
		if ok && (rest == "" || strings.HasPrefix(rest, separator) || d.path == separator) {
			return d
		}
	}
	return boundedDir{}
}

// acquirePermit acquires a permit and returns p, so that a caller can write `defer
// hold(p).Release()`.
func acquirePermit(p *Permits) *Permits {
	p.Acquire()
	return p
}

// OpenFile implements FS. The file's calls count against its directory's limit.
func (b *Bounded) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	d := b.dirOf(name)
	if flag&os.O_CREATE != 0 {
		defer d.writing.begin().end()
	}
	defer acquirePermit(d.io).Release()
	if flag&os.O_CREATE == 0 {
		defer d.reading.begin().end()
	}
	f, err := osFS{}.OpenFile(name, flag, perm)
	if opened, ok := f.(*osFile); ok {
		opened.io, opened.reads, opened.syncs = d.io, d.reads, d.syncs
		opened.reading, opened.writing, opened.syncing = d.reading, d.writing, d.syncing
		opened.retry = d.retry
	}
	return f, err
}

// Rename implements FS.
func (b *Bounded) Rename(from, to string) error {
	d := b.dirOf(from)
	defer d.writing.begin().end()
	defer acquirePermit(d.io).Release()
	return OS.Rename(from, to)
}

// Remove implements FS.
func (b *Bounded) Remove(name string) error {
	defer acquirePermit(b.dirOf(name).syncs).Release()
	return OS.Remove(name)
}

// RemoveAll implements FS.
func (b *Bounded) RemoveAll(name string) error {
	defer acquirePermit(b.dirOf(name).syncs).Release()
	return OS.RemoveAll(name)
}

// MkdirAll implements FS.
func (b *Bounded) MkdirAll(name string, perm fs.FileMode) error {
	d := b.dirOf(name)
	defer d.writing.begin().end()
	defer acquirePermit(d.io).Release()
	return OS.MkdirAll(name, perm)
}

// ReadDir implements FS.
func (b *Bounded) ReadDir(name string) ([]fs.DirEntry, error) {
	defer acquirePermit(b.dirOf(name).io).Release()
	return OS.ReadDir(name)
}

// Stat implements FS.
func (b *Bounded) Stat(name string) (fs.FileInfo, error) {
	d := b.dirOf(name)
	defer acquirePermit(d.io).Release()
	defer d.reading.begin().end()
	return OS.Stat(name)
}

// SetModified implements FS.
func (b *Bounded) SetModified(name string, at time.Time) error {
	defer acquirePermit(b.dirOf(name).io).Release()
	return OS.SetModified(name, at)
}

// SyncDir implements FS.
func (b *Bounded) SyncDir(dir string) error {
	d := b.dirOf(dir)
	defer d.syncing.begin().end()
	defer acquirePermit(d.syncs).Release()
	return OS.SyncDir(dir)
}

// Lock implements FS.
func (b *Bounded) Lock(name string) (Lock, error) {
	defer acquirePermit(b.dirOf(name).io).Release()
	return OS.Lock(name)
}

// Space implements FS.
func (b *Bounded) Space(dir string) (total, usable int64, err error) {
	defer acquirePermit(b.dirOf(dir).space).Release()
	return OS.Space(dir)
}
