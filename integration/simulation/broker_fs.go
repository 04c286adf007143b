package simulation

import (
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"

	"barnabas/internal/host/pagecache"
	"barnabas/internal/host/vfs"
)

// brokerFS is the disk as a broker's logs see it: reads can hang or fail, and appends are observed.
type brokerFS struct {
	vfs.FS
	b    *broker
	mu   sync.Mutex // logs are closed on several goroutines
	open []*brokerFile
}

func (d *brokerFS) locked(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

func (d *brokerFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if flag&os.O_TRUNC != 0 {
		d.b.n.overwrite(name, 0, math.MaxInt64)
	}
	if checked := pagecache.Of(f); d.b.n.s.hasPlantedBug(plantedUnwatchedFile) {
		checked.Observer = blindObserver{checked.Observer}
	}
	file := &brokerFile{f, d, name}
	d.open = append(d.open, file)
	return file, nil
}

func (d *brokerFS) Rename(from, to string) error { return d.moved(from, to, d.FS.Rename(from, to)) }
func (d *brokerFS) Remove(name string) error     { return d.moved(name, "", d.FS.Remove(name)) }
func (d *brokerFS) RemoveAll(name string) error  { return d.moved(name, "", d.FS.RemoveAll(name)) }

func (d *brokerFS) moved(from, to string, err error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.b.n.moveBadBlocks(from, to)
		for _, f := range d.open {
			f.path = nameAfterMove(f.path, from, to)
		}
	}
	return err
}

type brokerFile struct {
	vfs.File
	disk *brokerFS
	path string // the file's present name
}

func (f *brokerFile) Close() error {
	f.disk.locked(func() { f.disk.open = slices.DeleteFunc(f.disk.open, func(o *brokerFile) bool { return o == f }) })
	return f.File.Close()
}

// CheckedRanges is for pagecache.Of. The disk's errors show only once the pages are evicted.
func (f *brokerFile) CheckedRanges() *pagecache.Checked {
	checked, n := pagecache.Of(f.File), f.disk.b.n
	f.disk.locked(func() {
		for _, bad := range n.badBlocks {
			if bad.file == f.path && n.s.w.now < bad.until {
				checked.Loaded(bad.from)
			}
		}
	})
	return checked
}

func (f *brokerFile) ReadAt(p []byte, off int64) (int, error) {
	b := f.disk.b
	err := b.hung.read()
	if err == nil {
		f.disk.locked(func() { err = b.n.readError(f.path, off, off+int64(len(p))) })
	}
	if err != nil && b.n.s.hasPlantedBug(plantedZeros) {
		read, err := f.File.ReadAt(p, off)
		clear(p)
		return read, err
	}
	if err != nil {
		return 0, &fs.PathError{Op: "read", Path: f.Name(), Err: err}
	}
	return f.File.ReadAt(p, off)
}

func (f *brokerFile) WriteAt(p []byte, off int64) (int, error) {
	written, err := f.File.WriteAt(p, off)
	f.disk.locked(func() { f.disk.b.n.overwrite(f.path, off, off+int64(written)) })
	return written, err
}

func (f *brokerFile) Truncate(size int64) error {
	err := f.File.Truncate(size)
	if err == nil {
		f.disk.locked(func() { f.disk.b.n.overwrite(f.path, size, math.MaxInt64) })
	}
	return err
}

func (f *brokerFile) Sync() error {
	if f.disk.b.n.s.bugInjector.skipsSync(f.Name()) {
		return nil
	}
	return f.File.Sync()
}

func (f *brokerFile) Append(p ...[]byte) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if err := f.disk.b.n.takeSpace(f.path, p); err != nil {
		return err
	}
	from := f.Size()
	err := f.File.Append(p...)
	if err == nil {
		f.disk.b.n.overwrite(f.path, from, f.Size()) // the page is written from the page cache
		f.disk.b.n.noteAppend(f.path, p)
	} else if info, _ := f.disk.FS.Stat(f.path); info != nil && info.Size() > from {
		// Recovery keeps the whole batches of a partial write.
		written := slices.Concat(p...)
		f.disk.b.n.s.site.noteAppend(f.disk.b.n, f.path, [][]byte{written[:min(len(written), int(info.Size()-from))]})
	}
	return err
}
