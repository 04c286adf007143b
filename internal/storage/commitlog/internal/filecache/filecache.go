// Package filecache opens the files of segments on demand and closes them when they are idle, so
// that ten thousand quiet partitions hold no file descriptors. A file that is in use, by an append
// or by a range being sent to a socket, stays open even if it is deleted.
package filecache

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"barnabas/internal/host/vfs"
)

// Dir is the directory in which handles open their files.
type Dir struct {
	FS    vfs.FS
	Path  atomic.Pointer[string] // changes when the log is renamed
	Cache *Cache
}

// PathOf returns the path of a file in the directory.
func (p *Dir) PathOf(name string) string { return filepath.Join(*p.Path.Load(), name) }

// Handle is one file, open or not.
type Handle struct {
	mu      sync.Mutex
	f       vfs.File
	used    int64 // the value of Cache.tick when the file was last acquired
	refs    int32
	closing bool // close the file as soon as it is not in use
	// Keep the file open: it has unsynced bytes, and closing it could hide a disk error.
	pinned bool
}

// Acquire opens the file if necessary. Each successful call must be paired with Release.
func (h *Handle) Acquire(p *Dir, name string) (vfs.File, error) {
	return h.Get(p, func() string { return name }, os.O_RDWR)
}

// Create is like Acquire, but creates the file if it does not exist.
func (h *Handle) Create(p *Dir, name string) (vfs.File, error) {
	return h.Get(p, func() string { return name }, os.O_RDWR|os.O_CREATE)
}

// Get is like Acquire, but with open flags. It calls name only if the file is not open.
func (h *Handle) Get(p *Dir, name func() string, flag int) (vfs.File, error) {
	f, opened, err := h.acquireOrOpen(p, name, flag)
	if opened {
		p.Cache.add(h)
	}
	return f, err
}

func (h *Handle) acquireOrOpen(p *Dir, name func() string, flag int) (f vfs.File, opened bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.f == nil && h.closing {
		// Do not reopen the file: its name may belong to another segment by now.
		return nil, false, &fs.PathError{Op: "open", Path: p.PathOf(name()), Err: fs.ErrNotExist}
	}
	if h.f == nil {
		f, err := p.FS.OpenFile(p.PathOf(name()), flag, 0o644)
		if err != nil {
			return nil, false, err
		}
		h.f, opened = f, true
	}
	h.refs++
	h.used = p.Cache.tick.Load()
	return h.f, opened, nil
}

// Release ends one use of the file.
func (h *Handle) Release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refs--
	if h.closing {
		h.closeIfIdleLocked()
	}
}

// Pin sets whether the file stays open while it is idle.
func (h *Handle) Pin(on bool) {
	h.mu.Lock()
	h.pinned = on
	h.mu.Unlock()
}

// Discard closes and removes the file unless it is in use, so that the next use makes a new one.
func (h *Handle) Discard(p *Dir, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.refs > 0 || h.closing {
		return
	}
	h.pinned = false
	h.closeIfIdleLocked()
	_ = p.FS.Remove(p.PathOf(name)) // if this fails, the file is overwritten later
}

// CloseWhenIdle closes the file as soon as it is not in use. It is never opened again.
func (h *Handle) CloseWhenIdle() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closing, h.pinned = true, false
	h.closeIfIdleLocked()
}

// CloseIfIdle closes the file unless it is in use. The next use opens it again.
func (h *Handle) CloseIfIdle() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closeIfIdleLocked()
}

func (h *Handle) closeIfIdleLocked() bool {
	if h.refs > 0 || h.pinned {
		return false
	}
	if h.f != nil {
		_ = h.f.Close() // the file was only read or is already synced, so an error loses nothing
		h.f = nil
	}
	return true
}

// MaxIdleFiles is how many idle files may stay open between two calls of Cache.Sweep.
const MaxIdleFiles = 2048

// Cache tracks the open handles of all logs. The holder of mu never waits for a handle's lock,
// because a handle that is being opened may be waiting for mu.
type Cache struct {
	tick           atomic.Int64
	mu             sync.Mutex
	open           map[*Handle]struct{}
	closeIdleAbove int // above this many open handles, idle ones are closed immediately
}

// add registers an open handle. If many are open, it closes the idle ones without waiting for a
// sweep: recovering ten thousand logs opens thirty thousand files within seconds.
func (o *Cache) add(h *Handle) {
	o.mu.Lock()
	if o.open == nil {
		o.open, o.closeIdleAbove = map[*Handle]struct{}{}, MaxIdleFiles
	}
	o.open[h] = struct{}{}
	many := len(o.open) > o.closeIdleAbove
	o.mu.Unlock()
	if many {
		o.closeIdle()
	}
}

// closeIdle closes the files that are not in use. It closes them outside of mu, which all log
// directories share.
func (o *Cache) closeIdle() {
	var idle []vfs.File
	o.mu.Lock()
	for h := range o.open {
		if !h.mu.TryLock() {
			continue // another goroutine is using the handle
		}
		if h.refs == 0 && !h.pinned {
			if h.f != nil {
				idle = append(idle, h.f)
			}
			h.f = nil
			delete(o.open, h)
		}
		h.mu.Unlock()
	}
	// Raise the threshold, so that not every new handle causes a scan of all busy ones.
	o.closeIdleAbove = max(MaxIdleFiles, 2*len(o.open))
	o.mu.Unlock()
	for _, f := range idle {
		_ = f.Close() // the file was only read or is already synced, so an error loses nothing
	}
}

// Sweep closes the files that have been idle for two whole intervals between calls of Sweep.
func (o *Cache) Sweep() {
	now := o.tick.Add(1)
	o.mu.Lock()
	list := make([]*Handle, 0, len(o.open))
	for h := range o.open {
		list = append(list, h)
	}
	o.mu.Unlock()
	for _, h := range list {
		h.mu.Lock()
		closed := h.f == nil || h.used < now-1 && h.closeIfIdleLocked()
		h.mu.Unlock()
		if closed {
			o.forget(h)
		}
	}
}

func (o *Cache) forget(h *Handle) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !h.mu.TryLock() {
		return // the handle is busy; the next Sweep tries again
	}
	defer h.mu.Unlock()
	if h.f == nil { // the file may have been reopened meanwhile
		delete(o.open, h)
	}
}

// CloseAll closes every file as soon as it is not in use, for a shutdown.
func (o *Cache) CloseAll() {
	o.mu.Lock()
	list := make([]*Handle, 0, len(o.open))
	for h := range o.open {
		list = append(list, h)
	}
	o.mu.Unlock()
	for _, h := range list {
		h.CloseWhenIdle()
	}
	o.Sweep()
}
