package vfstest

import (
	"fmt"
	"io"
	"io/fs"
	"syscall"

	"barnabas/internal/host/pagecache"
)

// crashFile is a handle. Like a file of vfs.OS, it tracks the end of the file itself.
type crashFile struct {
	c             *CrashFS
	name          string
	node          int
	end           int64
	reads, writes bool
	closed        bool

	checked   pagecache.Checked
	watchedAt int // the file's number of opens
}

// CheckedRanges is for pagecache.Of.
func (f *crashFile) CheckedRanges() *pagecache.Checked { return &f.checked }

// crashPages is a handle's pagecache.Observer. No page is ever evicted.
type crashPages crashFile

func (f *crashPages) Watch() bool {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	n := f.c.now.nodes[f.node]
	f.watchedAt = n.opens
	return n.opens == n.closes+1
}

func (f *crashPages) Opened() bool {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	return f.c.now.nodes[f.node].opens != f.watchedAt
}

func (f *crashPages) Truncated() bool        { return false }
func (f *crashPages) Modified() bool         { return false }
func (f *crashPages) Cached(_, _ int64) bool { return true }

func (f *crashFile) Name() string { return f.name }

func (f *crashFile) Size() int64 {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	return f.end
}

// check returns an error if the handle does not allow the operation. The caller holds mu.
func (f *crashFile) check(op string, allowed bool) error {
	switch {
	case f.closed:
		return &fs.PathError{Op: op, Path: f.name, Err: fs.ErrClosed}
	case !allowed:
		return &fs.PathError{Op: op, Path: f.name, Err: syscall.EBADF}
	}
	return nil
}

func (f *crashFile) Close() error {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	if err := f.check("close", true); err != nil {
		return err
	}
	f.closed = true
	f.c.now.nodes[f.node].closes++
	return nil
}

func (f *crashFile) ReadAt(p []byte, off int64) (int, error) {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	if err := f.check("read", f.reads); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, &fs.PathError{Op: "readat", Path: f.name, Err: syscall.EINVAL}
	}
	data := f.c.now.nodes[f.node].data
	if off >= int64(len(data)) {
		if len(p) == 0 {
			return 0, nil
		}
		return 0, io.EOF
	}
	n := copy(p, data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *crashFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.checked.Reset()
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	return f.write(p, off)
}

func (f *crashFile) write(p []byte, off int64) (int, error) {
	if err := f.check("write", f.writes); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, &fs.PathError{Op: "writeat", Path: f.name, Err: syscall.EINVAL}
	}
	if len(p) == 0 {
		return 0, nil
	}
	o := change{Op: Op{Kind: OpWrite, Name: f.name, Offset: off, Length: len(p)}, node: f.node, data: append([]byte(nil), p...)}
	n := len(p)
	err := f.c.do(o)
	if err != nil {
		n /= 2
	}
	f.end = max(f.end, off+int64(n))
	return n, err
}

func (f *crashFile) Append(p ...[]byte) error {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	var all []byte
	for _, b := range p {
		all = append(all, b...)
	}
	end := f.end
	if _, err := f.write(all, end); err != nil {
		f.end = end
		if truncateErr := f.truncate(end); truncateErr != nil && f.writes && !f.closed {
			return fmt.Errorf("%w; truncating the partial append also failed: %w", err, truncateErr)
		}
		return err
	}
	return nil
}

// Reserve does nothing: there is nothing to preallocate in memory.
func (f *crashFile) Reserve(int64) {}

func (f *crashFile) Truncate(size int64) error {
	defer f.checked.Reset()
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	return f.truncate(size)
}

func (f *crashFile) truncate(size int64) error {
	if f.closed {
		return &fs.PathError{Op: "truncate", Path: f.name, Err: fs.ErrClosed}
	}
	if !f.writes || size < 0 {
		return &fs.PathError{Op: "truncate", Path: f.name, Err: syscall.EINVAL}
	}
	if size != int64(len(f.c.now.nodes[f.node].data)) {
		if err := f.c.do(change{Op: Op{Kind: OpTruncate, Name: f.name, Offset: size}, node: f.node}); err != nil {
			return err
		}
	}
	f.end = size
	return nil
}

func (f *crashFile) Sync() error {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	if err := f.check("sync", true); err != nil {
		return err
	}
	return f.c.do(change{Op: Op{Kind: OpSync, Name: f.name}, node: f.node})
}
