package vfstest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"barnabas/internal/host/vfs"
)

// CrashFS is a file system in memory that models the page cache and the journal of a real one: what
// is written, truncated, created, renamed or removed is seen at once, but is on the disk only after
// Sync or SyncDir. It keeps the history of all it did, and Image builds the disk as a power failure
// at any point of it may have left it.
//
// Inject makes operations fail, as a full or broken disk does.
//
// CrashFS agrees with OS in what calls return (crash_test.go compares the two); permissions and
// links are not modelled, and modification times only after SetClock.
type CrashFS struct {
	mu     sync.Mutex
	base   *tree // the disk's state when this file system was created
	now    *tree // the current state, including unsynced changes
	ops    []change
	locks  map[string]bool
	inject func(Op) error
	clock  func() time.Time // may be nil
}

// NewCrashFS creates an empty file system. Relative names lie below /.
func NewCrashFS() *CrashFS { return mount(newTree()) }

func mount(disk *tree) *CrashFS {
	return &CrashFS{base: disk, now: disk.clone(), locks: map[string]bool{}}
}

// OpKind is what an operation does to the disk.
type OpKind int

// The operations that change a disk or make changes durable. One call may be several of them:
// MkdirAll, RemoveAll, and Append that undoes a partial write.
const (
	OpCreate OpKind = iota
	OpMkdir
	OpWrite
	OpTruncate
	OpRename
	OpRemove
	OpSync
	OpSyncDir
)

var opNames = [...]string{"create", "mkdir", "write", "truncate", "rename", "remove", "sync", "syncdir"}

func (k OpKind) String() string { return opNames[k] }

// Op describes an operation, for History and Inject.
type Op struct {
	Index  int // number of operations before it
	Kind   OpKind
	Name   string
	To     string // the new name, for OpRename
	Offset int64  // the file offset for OpWrite, or the new size for OpTruncate
	Length int    // the number of bytes, for OpWrite
	Failed bool   // an injected error made the operation fail
}

func (o Op) String() string {
	switch o.Kind {
	case OpRename:
		return fmt.Sprintf("%s %s %s", o.Kind, o.Name, o.To)
	case OpWrite:
		return fmt.Sprintf("%s %s %d+%d", o.Kind, o.Name, o.Offset, o.Length)
	case OpTruncate:
		return fmt.Sprintf("%s %s %d", o.Kind, o.Name, o.Offset)
	}
	return fmt.Sprintf("%s %s", o.Kind, o.Name)
}

// Ops is the number of operations so far: the last point at which Image can simulate a power
// failure.
func (c *CrashFS) Ops() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.ops)
}

// History lists the operations from number from on.
func (c *CrashFS) History(from int) []Op {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]Op, 0, len(c.ops)-from)
	for _, o := range c.ops[from:] {
		out = append(out, o.Op)
	}
	return out
}

// Inject sets a function that is called before each operation. If f returns an error, the operation
// fails with it and changes nothing, with two exceptions. A failed write has written half of its
// bytes. A failed sync loses the bytes that it should have flushed: programs still read them, but
// no later sync puts them on the disk (Linux does the same, as it marks the pages clean). A nil f
// ends the injection. f must not call the file system.
func (c *CrashFS) Inject(f func(Op) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inject = f
}

// SetClock makes changes set a file's modification time. In an Image, a file has the time of the last
// change that its size reflects. The Image itself has no clock.
func (c *CrashFS) SetClock(now func() time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock = now
}

// FailAt makes operation number k, counted as Op.Index, and all later ones fail with err.
func FailAt(k int, err error) func(Op) error {
	return func(o Op) error {
		if o.Index >= k {
			return err
		}
		return nil
	}
}

// do records and applies one operation. The caller holds mu.
func (c *CrashFS) do(o change) error {
	o.Index = len(c.ops)
	if c.clock != nil {
		o.at = c.clock()
	}
	if c.inject != nil {
		if err := c.inject(o.Op); err != nil {
			o.Failed = true
			if o.Kind == OpWrite {
				o.data = o.data[:len(o.data)/2]
				o.Length = len(o.data)
				c.now.apply(&o)
			}
			if o.Kind == OpWrite || o.Kind == OpSync {
				c.ops = append(c.ops, o)
			}
			return &fs.PathError{Op: o.Kind.String(), Path: o.Name, Err: err}
		}
	}
	c.now.apply(&o)
	c.ops = append(c.ops, o)
	return nil
}

func abs(name string) string {
	if name = filepath.ToSlash(name); !path.IsAbs(name) {
		name = "/" + name
	}
	return path.Clean(name) // it does not allocate for a clean path
}

func (c *CrashFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fail := func(err error) (vfs.File, error) { return nil, &fs.PathError{Op: "open", Path: name, Err: err} }
	if flag&^vfs.OpenFlags != 0 {
		return fail(vfs.ErrFlag)
	}
	dir, base, err := c.now.parent(abs(name))
	if err != nil {
		return fail(err)
	}
	id, exists := c.now.lookup(dir, base)
	switch {
	case !exists && flag&os.O_CREATE == 0:
		return fail(fs.ErrNotExist)
	case exists && flag&(os.O_CREATE|os.O_EXCL) == os.O_CREATE|os.O_EXCL:
		return fail(fs.ErrExist)
	case exists && c.now.nodes[id].dir:
		return fail(syscall.EISDIR)
	}
	if !exists {
		id = c.now.next
		if err := c.do(change{Op: Op{Kind: OpCreate, Name: name}, dir: dir, base: base, node: id}); err != nil {
			return nil, err
		}
	} else if flag&os.O_TRUNC != 0 && len(c.now.nodes[id].data) > 0 {
		if err := c.do(change{Op: Op{Kind: OpTruncate, Name: name}, node: id}); err != nil {
			return nil, err
		}
	}
	access := flag & (os.O_WRONLY | os.O_RDWR)
	c.now.nodes[id].opens++
	f := &crashFile{c: c, name: name, node: id, end: int64(len(c.now.nodes[id].data)),
		reads: access != os.O_WRONLY, writes: access != os.O_RDONLY}
	f.checked.Observer = (*crashPages)(f)
	return f, nil
}

func (c *CrashFS) Rename(from, to string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	fail := func(err error) error { return &os.LinkError{Op: "rename", Old: from, New: to, Err: err} }
	fromDir, fromBase, err := c.now.parent(abs(from))
	if err != nil {
		return fail(err)
	}
	toDir, toBase, err := c.now.parent(abs(to))
	if err != nil {
		return fail(err)
	}
	id, ok := c.now.lookup(fromDir, fromBase)
	if !ok {
		return fail(fs.ErrNotExist)
	}
	if err := c.now.mayReplace(id, toDir, toBase); err != nil {
		return fail(err)
	}
	if fromDir == toDir && fromBase == toBase {
		return nil
	}
	return c.do(change{Op: Op{Kind: OpRename, Name: from, To: to}, dir: fromDir, base: fromBase, node: id, toDir: toDir, toBase: toBase})
}

func (c *CrashFS) Remove(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	dir, base, err := c.now.parent(abs(name))
	if err != nil {
		return &fs.PathError{Op: "remove", Path: name, Err: err}
	}
	id, ok := c.now.lookup(dir, base)
	if !ok {
		return &fs.PathError{Op: "remove", Path: name, Err: fs.ErrNotExist}
	}
	if len(c.now.nodes[id].entries) > 0 {
		return &fs.PathError{Op: "remove", Path: name, Err: syscall.ENOTEMPTY}
	}
	return c.do(change{Op: Op{Kind: OpRemove, Name: name}, dir: dir, base: base, node: id})
}

func (c *CrashFS) RemoveAll(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	dir, base, err := c.now.parent(abs(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return &fs.PathError{Op: "RemoveAll", Path: name, Err: err}
	}
	id, ok := c.now.lookup(dir, base)
	if !ok {
		return nil
	}
	return c.removeTree(name, dir, base, id)
}

func (c *CrashFS) removeTree(name string, dir int, base string, id int) error {
	n := c.now.nodes[id]
	for _, child := range n.names() {
		if err := c.removeTree(path.Join(name, child), id, child, n.entries[child]); err != nil {
			return err
		}
	}
	return c.do(change{Op: Op{Kind: OpRemove, Name: name}, dir: dir, base: base, node: id})
}

func (c *CrashFS) MkdirAll(name string, perm fs.FileMode) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, walked := rootNode, "/"
	for _, part := range split(abs(name)) {
		walked = path.Join(walked, part)
		id, ok := c.now.lookup(at, part)
		if !ok {
			id = c.now.next
			if err := c.do(change{Op: Op{Kind: OpMkdir, Name: walked}, dir: at, base: part, node: id}); err != nil {
				return err
			}
		}
		if !c.now.nodes[id].dir {
			return &fs.PathError{Op: "mkdir", Path: walked, Err: syscall.ENOTDIR}
		}
		at = id
	}
	return nil
}

func (c *CrashFS) ReadDir(name string) ([]fs.DirEntry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, err := c.now.find(abs(name))
	if err == nil && !c.now.nodes[id].dir {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	var out []fs.DirEntry
	n := c.now.nodes[id]
	for _, child := range n.names() {
		out = append(out, fs.FileInfoToDirEntry(c.now.info(child, n.entries[child])))
	}
	return out, nil
}

func (c *CrashFS) Stat(name string) (fs.FileInfo, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, err := c.now.find(abs(name))
	if err != nil {
		return nil, &fs.PathError{Op: "stat", Path: name, Err: err}
	}
	return c.now.info(path.Base(abs(name)), id), nil
}

// SetModified changes nothing without a clock. It is no operation of its own: the time reaches the disk
// with the file's last change, and so must not be set while Image runs.
func (c *CrashFS) SetModified(name string, at time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, err := c.now.find(abs(name))
	if err != nil {
		return &fs.PathError{Op: "chtimes", Path: name, Err: err}
	}
	if c.clock == nil {
		return nil
	}
	c.now.nodes[id].modified = at
	for i, o := range slices.Backward(c.ops) {
		if o.node == id && (o.Kind == OpCreate || o.Kind == OpWrite || o.Kind == OpTruncate) {
			c.ops[i].at = at
			return nil
		}
	}
	if n := c.base.nodes[id]; n != nil {
		n.modified = at
	}
	return nil
}

func (c *CrashFS) SyncDir(dir string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, err := c.now.find(abs(dir))
	if err == nil && !c.now.nodes[id].dir {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return &fs.PathError{Op: "sync", Path: dir, Err: err}
	}
	return c.do(change{Op: Op{Kind: OpSyncDir, Name: dir}, node: id})
}

func (c *CrashFS) Lock(name string) (vfs.Lock, error) {
	f, err := c.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.locks[abs(name)] {
		return nil, fmt.Errorf("%s: %w", name, vfs.ErrLocked)
	}
	c.locks[abs(name)] = true
	return &crashLock{c: c, name: abs(name), f: f}, nil
}

type crashLock struct {
	c    *CrashFS
	name string
	f    vfs.File
}

// Identity implements Lock: a simulated disk has no file identities.
func (l *crashLock) Identity() string { return "" }

func (l *crashLock) Close() error {
	if err := l.f.Close(); err != nil {
		return err
	}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	delete(l.c.locks, l.name)
	return nil
}

// Space always reports plenty of space. Use Inject to simulate a full disk.
func (c *CrashFS) Space(dir string) (total, usable int64, err error) {
	if _, err := c.Stat(dir); err != nil {
		return 0, 0, err
	}
	return 1 << 40, 1 << 40, nil
}

// fixedModTime is the modification time of a file that was never changed under a clock.
var fixedModTime = time.Unix(1_700_000_000, 0)
